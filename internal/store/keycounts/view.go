package keycounts

import (
	"sort"
	"sync/atomic"
)

// Record is a stored key as of the time of a count.
type Record struct {
	// Key orders the records. Name is the key that clients know.
	Key, Name []byte
	// Position is the share of the key space that lies before the record, from 0 up to 1.
	Position float64
	Size
	// Absent is set if clients cannot see the key, for example because it has expired.
	Absent bool
	// ExpireAt is the key's expiry time, and RecheckAt the time from which it may be absent without a write. Both are
	// in milliseconds; zero means never.
	ExpireAt, RecheckAt int64
}

// Scan visits the records from start up to but excluding end, in order, until visit returns false. An empty bound is
// open. A record is valid only during the call. Scan returns false if it has failed.
type Scan func(start, end string, visit func(*Record) bool) bool

// View counts one state of the keys. The zero value reads all of them, and caches nothing.
type View struct {
	latest  *atomic.Pointer[table]
	journal journal
}

// Count counts the keys at a time in milliseconds. It reuses the cached totals of the key ranges (cells) that have not
// changed, reads the others with scan, and caches the result for the next count. scan must show the state in which the
// view was made. Count returns false if scan has failed.
func (v *View) Count(now int64, scan Scan) (Result, bool) {
	cached, written := v.cached()
	t, read, ok := planCount(cached, written, now).run(v.journal, now, scan)
	if !ok {
		return Result{}, false
	}
	v.publish(t)
	return t.result(now, read), true
}

// publish caches a table. Views are counted concurrently, and that of an older view must not replace a newer one.
func (v *View) publish(t *table) {
	if v.latest == nil {
		return
	}
	if old := v.latest.Load(); old == nil || old.journal.end() <= t.journal.end() {
		v.latest.CompareAndSwap(old, t)
	}
}

// latestTable returns the latest count, however many writes it has missed, or nil.
func (v *View) latestTable() *table {
	if v.latest == nil {
		return nil
	}
	return v.latest.Load()
}

// cached returns the cached table and the keys that were written between it and the view, or nil.
func (v *View) cached() (t *table, written []byte) {
	t = v.latestTable()
	if t == nil {
		return nil, nil
	}
	written, known := v.journal.since(t.journal.end())
	if !known { // a later view was counted first
		written, known = t.journal.since(v.journal.end())
	}
	if !known {
		return nil, nil
	}
	return t, written
}

// plan is the table from which a count starts, and which of its cells it must read. stale is nil if there are none.
type plan struct {
	base  *table
	stale []bool
}

// planCount finds the stale cells: those with a written key, and those whose totals do not hold at the time now because
// of expiry. Without a cached table, a single stale cell covers all keys.
func planCount(t *table, written []byte, now int64) plan {
	if t == nil {
		return plan{&table{cells: []cell{{}}, cellKeys: minCellKeys}, []bool{true}}
	}
	if len(written) == 0 && t.totals.validAt(now) {
		return plan{base: t}
	}
	stale := make([]bool, len(t.cells))
	for i := range t.cells {
		stale[i] = !t.cells[i].validAt(now)
	}
	for len(written) > 0 {
		// Each key in the journal follows its length in one byte.
		key := written[1 : 1+int(written[0])]
		stale[sort.Search(len(t.cells), func(i int) bool { return t.cells[i].start > string(key) })-1] = true
		written = written[1+len(key):]
	}
	return plan{t, stale}
}

// staleRecords returns how many records the stale cells had when they were counted.
func (p plan) staleRecords() (records int64) {
	for i, stale := range p.stale {
		if stale {
			records += p.base.cells[i].records
		}
	}
	return records
}

// run returns the table as of the end of a journal, and how many records it has read for that.
func (p plan) run(j journal, now int64, scan Scan) (t *table, read int64, ok bool) {
	base, stale := p.base, p.stale
	if stale == nil {
		return base, 0, true
	}
	t = &table{cells: make([]cell, 0, len(base.cells)), cellKeys: base.cellKeys, journal: j}
	b := builder{table: t, now: now}
	for i := 0; i < len(base.cells); i++ {
		if !stale[i] {
			b.open(base.cells[i])
			continue
		}
		// One scan reads a whole run of stale cells.
		start := base.cells[i].start
		for i+1 < len(stale) && stale[i+1] {
			i++
		}
		b.open(newCell(start))
		if !scan(start, base.end(i), b.add) {
			return nil, 0, false
		}
	}
	t.sum()
	t.encodeIfDue(base, b.read)
	return t, b.read, true
}
