package keycounts

import (
	"math"
	"sort"
	"sync/atomic"
)

const (
	// minCellKeys makes reading a cell cost about as much as seeking to it.
	minCellKeys = 128
	// maxCells bounds a table to about 1.5 MiB. In a larger shard the cells are larger.
	maxCells = 1 << 14
	// Once a table holds manyBigKeys, each further cell keeps only its fewBigKeys biggest, to bound memory.
	manyBigKeys, fewBigKeys = 4096, 2
)

// Record is a stored key as of the time of a count.
type Record struct {
	// Key orders the records. Name is the key that clients know.
	Key, Name []byte
	Size
	// Absent is set if clients cannot see the key, for example because it has expired.
	Absent bool
	// ExpireAt is the key's expiry time, and RecheckAt the time from which it may be absent without a write. Both are
	// in milliseconds; zero means never.
	ExpireAt, RecheckAt int64
}

// Scan visits the records from start up to but excluding end, in order. An empty bound is open. A record is valid only
// during the call. Scan returns false if it has failed.
type Scan func(start, end string, visit func(*Record)) bool

// cell has the totals of the records from start up to the next cell.
type cell struct {
	start                  string
	records, keys, expires int64
	expireAtSum            float64
	// Without writes, the totals hold at the times in [validFrom, validUntil).
	validFrom, validUntil int64
	big                   []BigKey
}

func newCell(start string) cell { return cell{start: start, validUntil: math.MaxInt64} }

// table is an immutable count, as of the end of its journal. Its first cell starts at "".
type table struct {
	cells    []cell
	cellKeys int64 // the number of records at which a cell is full
	journal  journal
}

// View counts one state of the keys. The zero value reads all of them, and caches nothing.
type View struct {
	latest  *atomic.Pointer[table]
	journal journal
}

// Count counts the keys at a time in milliseconds. It reuses the cached totals of the key ranges (cells) that have not
// changed, reads the others with scan, and caches the result for the next count. scan must show the state in which the
// view was made. Count returns false if scan has failed.
func (v *View) Count(now int64, scan Scan) (Result, bool) {
	base, stale := v.base(now)
	b := builder{now: now, table: table{
		cells: make([]cell, 0, len(base.cells)), cellKeys: base.cellKeys, journal: v.journal,
	}}
	for i := 0; i < len(base.cells); {
		if !stale[i] {
			b.open(base.cells[i])
			i++
			continue
		}
		// One scan reads a whole run of stale cells.
		start, end := base.cells[i].start, ""
		for i < len(stale) && stale[i] {
			i++
		}
		if i < len(stale) {
			end = base.cells[i].start
		}
		if b.open(newCell(start)); !scan(start, end, b.add) {
			return Result{}, false
		}
	}
	if v.latest != nil {
		// Views are counted concurrently. The table of an older view must not replace that of a newer one.
		if old := v.latest.Load(); old == nil || old.journal.end() <= v.journal.end() {
			v.latest.CompareAndSwap(old, &b.table)
		}
	}
	return b.result(), true
}

// base returns the cached count to start from, and which of its cells (key ranges) are stale. A cell is stale if one of
// its keys was written between that count and this view, or if its totals do not hold at the time now because of
// expiry. Without a usable cached count, base returns a single stale cell that covers all keys.
func (v *View) base(now int64) (t *table, stale []bool) {
	var written []byte
	known := false
	if v.latest != nil {
		t = v.latest.Load()
	}
	if t != nil {
		if written, known = v.journal.since(t.journal.end()); !known { // a later view was counted first
			written, known = t.journal.since(v.journal.end())
		}
	}
	if !known {
		return &table{cells: []cell{{}}, cellKeys: minCellKeys}, []bool{true}
	}
	stale = make([]bool, len(t.cells))
	for i := range t.cells {
		stale[i] = now < t.cells[i].validFrom || now >= t.cells[i].validUntil
	}
	for len(written) > 0 {
		// Each key in the journal follows its length in one byte.
		key := written[1 : 1+int(written[0])]
		stale[sort.Search(len(t.cells), func(i int) bool { return t.cells[i].start > string(key) })-1] = true
		written = written[1+len(key):]
	}
	return t, stale
}
