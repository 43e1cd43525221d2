package keycounts

import (
	"math"
	"sync/atomic"
)

const (
	// minCellKeys makes reading a cell cost about as much as seeking to it.
	minCellKeys = 128
	// maxCells bounds a table to about 7 MiB. In a shard with more than eight million keys, the cells are larger.
	maxCells = 1 << 16
	// Once a table holds manyBigKeys, each further cell keeps only its fewBigKeys biggest, to bound memory.
	manyBigKeys, fewBigKeys = 4096, 2
)

// cell has the totals of the records from start up to the next cell.
type cell struct {
	start                  string
	records, keys, expires int64
	expireAtSum            float64
	// Without writes, the totals hold at the times in [validFrom, validUntil).
	validFrom, validUntil int64
	big                   []BigKey
	keysBefore            int64 // in the cells before this one
}

func newCell(start string) cell { return cell{start: start, validUntil: math.MaxInt64} }

// count adds a record to the totals.
func (c *cell) count(r *Record) {
	c.records++
	if r.Absent {
		return
	}
	c.keys++
	if r.ExpireAt != 0 {
		c.expires++
		c.expireAtSum += float64(r.ExpireAt)
	}
}

// add adds the totals of another cell. The sums are valid only while those of both are.
func (c *cell) add(other *cell) {
	c.records, c.keys, c.expires = c.records+other.records, c.keys+other.keys, c.expires+other.expires
	c.expireAtSum += other.expireAtSum
	c.validFrom, c.validUntil = max(c.validFrom, other.validFrom), min(c.validUntil, other.validUntil)
}

func (c *cell) validAt(now int64) bool { return c.validFrom <= now && now < c.validUntil }

// at returns the totals at a time. A cell sums absolute expiry times, which stay valid as time passes.
func (c *cell) at(now int64) Totals {
	return Totals{Keys: c.keys, Expires: c.expires, TTL: c.expireAtSum - float64(c.expires)*float64(now)}
}

// table is an immutable count, as of the end of its journal. Its first cell starts at "".
type table struct {
	cells    []cell
	totals   cell  // of all cells
	cellKeys int64 // the number of records at which a cell is full
	journal  journal
	// unsavedReads are the records that counts have read since the saved table. encoded waits for [Index.SaveTable].
	unsavedReads int64
	encoded      atomic.Pointer[[]byte]
}

// sum completes a table whose cells are final.
func (t *table) sum() {
	t.totals = newCell("")
	for i := range t.cells {
		c := &t.cells[i]
		c.keysBefore = t.totals.keys
		t.totals.add(c)
		for _, key := range c.big {
			t.totals.big = withBig(t.totals.big, key, MaxBigKeys)
		}
	}
}

// end returns the bound after a cell, which is empty for the last one.
func (t *table) end(cell int) string {
	if cell+1 == len(t.cells) {
		return ""
	}
	return t.cells[cell+1].start
}

func (t *table) result(now, read int64) Result {
	return Result{Totals: t.totals.at(now), Big: t.totals.big, Read: read}
}
