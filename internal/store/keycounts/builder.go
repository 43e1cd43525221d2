package keycounts

import "slices"

// builder makes a table from cached cells and from records, in key order.
type builder struct {
	*table
	now      int64
	previous []byte // the start of the last record's key, if that record has filled its cell
	bigKeys  int    // in all cells but the last
	read     int64
}

// open appends a cell, the totals of the next key range, to the table that is being built. The cell before it is then
// complete, and is merged with its predecessor if both fit into one, so that deletions do not leave many tiny cells.
func (b *builder) open(next cell) {
	if n := len(b.cells); n > 0 {
		b.bigKeys += len(b.cells[n-1].big)
		if n > 1 && b.cells[n-2].records+b.cells[n-1].records <= b.cellKeys {
			b.cells = append(b.cells[:n-2], b.joined(b.cells[n-2], b.cells[n-1]))
		}
	}
	// To bound memory, a full table merges its cells in pairs and doubles the cell size.
	if len(b.cells) == maxCells {
		for i := range maxCells / 2 {
			b.cells[i] = b.joined(b.cells[2*i], b.cells[2*i+1])
		}
		b.cells, b.cellKeys = b.cells[:maxCells/2], 2*b.cellKeys
	}
	b.cells = append(b.cells, next)
}

// joined returns the cell (the cached totals of a key range) that covers two adjacent cells, with the biggest keys of
// both. Its totals are valid only while those of both are.
func (b *builder) joined(c, next cell) cell {
	c.add(&next)
	c.big = slices.Clone(c.big) // older tables share it
	for _, key := range next.big {
		c.big = withBig(c.big, key, b.bigLimit())
	}
	return c
}

func (b *builder) bigLimit() int {
	if b.bigKeys >= manyBigKeys {
		return fewBigKeys
	}
	return MaxBigKeys
}

// add adds the next record, in key order, to the totals of the last cell. If that cell is full, it first starts a new
// one. It also narrows the time during which the cell's cached totals are valid. It returns true.
func (b *builder) add(r *Record) bool {
	b.read++
	// The journal of written keys keeps only this prefix of a key. Keys that share it must stay in one cell, or a write
	// could invalidate the wrong cell.
	bound := r.Key[:min(len(r.Key), maxBoundBytes)]
	if b.cells[len(b.cells)-1].records >= b.cellKeys && string(bound) > string(b.previous) {
		b.open(newCell(separator(b.previous, bound)))
	}
	c := &b.cells[len(b.cells)-1]
	c.count(r)
	if c.records >= b.cellKeys {
		b.previous = append(b.previous[:0], bound...)
	}
	if r.Absent {
		// The key may have expired just now, so a count for an earlier time must read the cell again.
		c.validFrom = b.now
		return true
	}
	if r.RecheckAt != 0 {
		c.validUntil = min(c.validUntil, r.RecheckAt)
	}
	if r.Weight() >= MinBigElements*bytesPerElement {
		c.big = withBig(c.big, BigKey{Name: ShortName(r.Name), Size: r.Size}, b.bigLimit())
	}
	return true
}

// separator returns the shortest prefix of high that is greater than low.
func separator(low, high []byte) string {
	n := 0
	for n < len(low) && low[n] == high[n] {
		n++
	}
	return string(high[:n+1])
}
