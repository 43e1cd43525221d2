package geo

import "math"

// Area is a circle, a box with two sides that point north, or a [Polygon].
type Area struct {
	Center Position
	Radius float64 // in metres, of a circle
	// Width and Height are those of a box, in metres.
	Width, Height float64
	Box           bool
	Vertices      []Position // of a polygon
}

// ScoreRange is a range of scores, without To.
type ScoreRange struct{ From, To float64 }

// ScoreRanges returns the ranges of sorted-set scores that a search of the area must scan. They contain all positions
// in the area and some around it, so filter the members with [Area.Contains]. The ranges do not overlap, and are in the
// order in which Redis searches.
func (a *Area) ScoreRanges() []ScoreRange {
	cells := a.cells()
	ranges := make([]ScoreRange, len(cells))
	for i, c := range cells {
		ranges[i].From, ranges[i].To = c.scores()
	}
	return ranges
}

// Contains reports whether the position is within the area, and returns its distance from the centre.
func (a *Area) Contains(p Position) (metres float64, within bool) {
	if a.Vertices != nil {
		return Distance(a.Center, p), a.encloses(p)
	}
	if a.Box && (Distance(p, Position{a.Center.Longitude, p.Latitude}) > a.Width/2 ||
		Distance(p, Position{p.Longitude, a.Center.Latitude}) > a.Height/2) {
		return 0, false
	}
	metres = Distance(a.Center, p)
	return metres, a.Box || metres <= a.Radius
}

// bounds returns the bounding box of a circle or box, in degrees of longitude and latitude.
func (a *Area) bounds() (west, south, east, north float64) {
	width, height, reach := a.Radius, a.Radius, a.Center.Latitude
	if a.Box {
		width, height = a.Width/2, a.Height/2
	}
	rows := height / earthRadius / radian
	if reach < 0 { // the edge that is nearer to the pole spans more degrees
		reach -= rows
	} else {
		reach += rows
	}
	columns := width / earthRadius / math.Cos(reach*radian) / radian
	return a.Center.Longitude - columns, a.Center.Latitude - rows, a.Center.Longitude + columns,
		a.Center.Latitude + rows
}

// cuts returns the geohash precision for a search of the area, as Redis estimates it: how often the map is halved in
// each direction, so that a block of 3 by 3 cells covers the area in most cases.
func (a *Area) cuts() int {
	reach := a.Radius
	if a.Box {
		reach = math.Sqrt(a.Width/2*(a.Width/2) + a.Height/2*(a.Height/2))
	}
	if reach == 0 {
		return maxCuts
	}
	n := -1
	for ; reach < halfEquator; reach *= 2 {
		n++
	}
	if north := math.Abs(a.Center.Latitude); north > 80 { // cells are narrow near the poles, so use larger ones
		n -= 2
	} else if north > 66 {
		n--
	}
	return min(max(n, 1), maxCuts)
}

// cells returns the geohash cells that a search of the area must scan. For a circle or box, they are the cell with the
// centre and then those of its eight neighbours that overlap the bounding box. The order is that of Redis, because
// clients see it in unsorted results.
func (a *Area) cells() []cell {
	if a.Vertices != nil {
		return a.polygonCells()
	}
	west, south, east, north := a.bounds()
	cuts := a.cuts()
	middle := cellOf(a.Center, cuts, MaxLatitude)
	_, _, _, top := middle.neighbor(0, 1).bounds()
	_, bottom, _, _ := middle.neighbor(0, -1).bounds()
	_, _, right, _ := middle.neighbor(1, 0).bounds()
	left, _, _, _ := middle.neighbor(-1, 0).bounds()
	// The precision is only an estimate. If the 3 by 3 block does not cover the bounding box, use cells of twice the
	// size.
	if cuts > 1 && (top < north || bottom > south || right < east || left > west) {
		cuts--
		middle = cellOf(a.Center, cuts, MaxLatitude)
	}
	left, bottom, right, top = middle.bounds()
	cells := []cell{middle}
	for _, to := range [][2]int{{0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}} {
		columns, rows := to[0], to[1]
		// A neighbour is not needed if the middle cell already extends past the bounding box on that side.
		beyond := rows > 0 && top > north || rows < 0 && bottom < south ||
			columns > 0 && right > east || columns < 0 && left < west
		if cuts > 1 && beyond {
			continue
		}
		next := middle.neighbor(columns, rows)
		if len(cells) == 1 || next != cells[len(cells)-1] { // on a map of few cells the same one may lie on both sides
			cells = append(cells, next)
		}
	}
	return cells
}
