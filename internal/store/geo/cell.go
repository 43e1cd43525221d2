package geo

// maxCuts is the highest geohash precision, in bits for each axis. The number of a cell of that precision is a score.
const maxCuts = 26

// cell is a geohash cell: a rectangle of the grid that results from halving the map a number of times in each
// direction.
type cell struct {
	column, row uint32
	cuts        int
}

// cellOf returns the cell that contains the position, on a map from latitude -end to end.
func cellOf(p Position, cuts int, end float64) cell {
	share := func(at, end float64) uint32 { return uint32((at + end) / (2 * end) * float64(uint64(1)<<cuts)) }
	return cell{column: share(p.Longitude, MaxLongitude), row: share(p.Latitude, end), cuts: cuts}
}

func (c cell) bounds() (west, south, east, north float64) {
	at := func(n uint32, end float64) float64 {
		return float64(float64(n)/float64(uint64(1)<<c.cuts)*(2*end)) - end
	}
	return at(c.column, MaxLongitude), at(c.row, MaxLatitude), at(c.column+1, MaxLongitude), at(c.row+1, MaxLatitude)
}

// neighbor returns the cell that is the given number of columns to the east and rows to the north. It wraps around the
// map.
func (c cell) neighbor(columns, rows int) cell {
	last := uint32(1)<<c.cuts - 1
	if columns != 0 {
		c.column = (c.column + uint32(columns)) & last
	}
	if rows != 0 {
		c.row = (c.row + uint32(rows)) & last
	}
	return c
}

// number returns the number of the cell among the cells of the same size.
func (c cell) number() uint64 { return spread(c.row) | spread(c.column)<<1 }

// scores returns the lowest score of a position in the cell, and the lowest score after the cell.
func (c cell) scores() (from, to float64) {
	small := 2 * (maxCuts - c.cuts)
	return float64(c.number() << small), float64((c.number() + 1) << small)
}

// spread inserts a zero bit before each bit of n.
func spread(n uint32) uint64 {
	wide := uint64(0)
	for bit := range 32 {
		wide |= uint64(n>>bit&1) << (2 * bit)
	}
	return wide
}

// everyOther reverses spread: it returns every second bit of wide.
func everyOther(wide uint64) uint32 {
	n := uint32(0)
	for bit := range 32 {
		n |= uint32(wide>>(2*bit)&1) << bit
	}
	return n
}
