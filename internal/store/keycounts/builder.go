package keycounts

import "slices"

// builder makes a table from cached cells and from records, in key order.
type builder struct {
	table
	now      int64
	previous []byte // the start of the last record's key, if that record has filled its cell
	bigKeys  int    // in all cells but the last
	read     int64
}

// open appends a cell. The cell before it is then complete, and joins its predecessor if both fit into one.
func (b *builder) open(next cell) {
	if n := len(b.cells); n > 0 {
		b.bigKeys += len(b.cells[n-1].big)
		if n > 1 && b.cells[n-2].records+b.cells[n-1].records <= b.cellKeys {
			b.cells = append(b.cells[:n-2], b.joined(b.cells[n-2], b.cells[n-1]))
		}
	}
	if len(b.cells) == maxCells {
		for i := range maxCells / 2 {
			b.cells[i] = b.joined(b.cells[2*i], b.cells[2*i+1])
		}
		b.cells, b.cellKeys = b.cells[:maxCells/2], 2*b.cellKeys
	}
	b.cells = append(b.cells, next)
}

func (b *builder) joined(c, next cell) cell {
	c.records, c.keys, c.expires = c.records+next.records, c.keys+next.keys, c.expires+next.expires
	c.expireAtSum += next.expireAtSum
	c.validFrom, c.validUntil = max(c.validFrom, next.validFrom), min(c.validUntil, next.validUntil)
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

// add counts the next record.
func (b *builder) add(r *Record) {
	b.read++
	bound := r.Key[:min(len(r.Key), maxBoundBytes)]
	if b.cells[len(b.cells)-1].records >= b.cellKeys && string(bound) > string(b.previous) {
		b.open(newCell(separator(b.previous, bound)))
	}
	c := &b.cells[len(b.cells)-1]
	if c.records++; c.records >= b.cellKeys {
		b.previous = append(b.previous[:0], bound...)
	}
	if r.Absent {
		c.validFrom = b.now
		return
	}
	c.keys++
	if r.ExpireAt != 0 {
		c.expires++
		c.expireAtSum += float64(r.ExpireAt)
	}
	if r.RecheckAt != 0 {
		c.validUntil = min(c.validUntil, r.RecheckAt)
	}
	if r.Weight() >= MinBigElements*bytesPerElement {
		c.big = withBig(c.big, BigKey{Name: ShortName(r.Name), Size: r.Size}, b.bigLimit())
	}
}

// separator returns the shortest prefix of high that is greater than low.
func separator(low, high []byte) string {
	n := 0
	for n < len(low) && low[n] == high[n] {
		n++
	}
	return string(high[:n+1])
}

func (b *builder) result() Result {
	r := Result{Read: b.read}
	for i := range b.cells {
		c := &b.cells[i]
		r.Add(Totals{Keys: c.keys, Expires: c.expires, TTL: c.expireAtSum - float64(c.expires)*float64(b.now)})
		for _, key := range c.big {
			r.Big = withBig(r.Big, key, MaxBigKeys)
		}
	}
	return r
}
