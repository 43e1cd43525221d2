package memtable

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/prefetch"
	"github.com/katakv/katakv/internal/store/engine"
)

// Tables are the tables in front of one underlying engine.
type Tables struct {
	// commits is held for reading during a commit, and for writing by callers that must not see half a commit.
	commits sync.RWMutex
	// all lists the tables that the underlying engine lacks, the newest first; only the newest takes commits. The slice
	// is never changed, only replaced.
	all atomic.Pointer[[]*table]

	// longGap is how many deleted keys in a row make a gap that is hidden; see LongGap.
	longGap int
	// runningChanges is how many calls of ChangeUnderlying run, and underlyingChanges counts their starts and ends.
	// Guarded by commits.
	underlyingChanges, runningChanges int

	// version counts changes of the newest table. lastView caches the layers of the last full view and the version that
	// they show; guarded by commits.
	version  atomic.Uint64
	lastView struct {
		layers  []layer // nil: nothing cached
		version uint64
	}
}

// New returns Tables with one empty table. longGap is LongGap outside tests.
func New(longGap int) *Tables {
	t := &Tables{longGap: longGap}
	t.all.Store(&[]*table{{}})
	return t
}

// Writer receives the records of a table.
type Writer interface {
	Set(key, value []byte)
	Delete(key []byte)
	DeleteRange(span engine.Span)
}

// Commit applies a batch to the newest memtable, which takes ownership of the batch's keys and values. A concurrent
// Get may see some of the changes before the others; a [View] shows all or none.
func (t *Tables) Commit(b *Batch) {
	// The lock is shared, so commits run in parallel. Views and Seal take it exclusively, to never see half a commit.
	t.commits.RLock()
	defer t.commits.RUnlock()
	newest, growth, hidden := (*t.all.Load())[0], 0, false
	for group := range slices.Chunk(b.changes, prefetch.Group) {
		hashes := newest.prefetch(group)
		for i := range group {
			switch c := &group[i]; c.kind {
			case changeSet, changeDelete:
				growth += newest.put(c, hashes[i])
			case changeDeleteRange:
				if !hidden { // all at once, because the set of hidden ranges is copied
					newest.hideRanges(b.changes)
					hidden = true
				}
				newest.deleteRange(engine.Span{Start: c.key(), End: c.value()})
			}
		}
	}
	newest.bytes.Add(int64(growth))
	newest.committed.Add(int64(b.bytes))
	t.version.Add(1) // invalidates the cached view
}

// State is what tables know about a key.
type State uint8

// The states.
const (
	Unknown State = iota // the tables have no record: ask the underlying engine
	Deleted
	Present
)

// Get looks up a key in the memtables, newest first, and returns the first value or deletion that it finds. Unknown
// means that the caller must ask the underlying engine. The caller must not change the value.
func (t *Tables) Get(key []byte) ([]byte, State) {
	hash := hashOf(key)
	for _, table := range *t.all.Load() {
		if value, state := table.get(key, hash); state != Unknown {
			return value, state
		}
	}
	return nil, Unknown
}

func (c *cell) result() ([]byte, State) {
	if c.deleted {
		return nil, Deleted
	}
	return c.value(), Present
}

// Fill is how full a table is.
type Fill struct {
	// Bytes is the memory that the table's records take. Committed is the size of all commits to the table, including
	// records that were overwritten since.
	Bytes, Committed int64
	// Ranges is how many range deletions the table holds.
	Ranges int
}

// Newest returns how full the newest table is.
func (t *Tables) Newest() Fill {
	newest := (*t.all.Load())[0]
	return Fill{newest.bytes.Load(), newest.committed.Load(), int(newest.rangeDeletions.Load())}
}

// Bytes returns the memory that all tables take.
func (t *Tables) Bytes() (bytes int64) {
	for _, table := range *t.all.Load() {
		bytes += table.bytes.Load()
	}
	return bytes
}

// DeletesMoreThan reports whether a range deletion in the batch covers more than limit records of the newest table.
// Commit would remove them one by one; if the table is sealed first, the new table only hides the range.
func (t *Tables) DeletesMoreThan(b *Batch, limit int) bool {
	newest := (*t.all.Load())[0]
	for i := range b.changes {
		if c := &b.changes[i]; c.kind == changeDeleteRange &&
			newest.holdsMoreThan(engine.Span{Start: c.key(), End: c.value()}, limit) {
			return true
		}
	}
	return false
}

// Seal makes the newest memtable immutable, so that it can be written to the underlying engine, and starts an empty
// one for the next commits. It returns false and does nothing if the newest memtable is empty or has received less
// than minBytes of commits. The list of memtables is copied, because Get reads it without a lock.
func (t *Tables) Seal(minBytes int64) bool {
	t.commits.Lock()
	defer t.commits.Unlock()
	all := *t.all.Load()
	if all[0].committed.Load() < max(minBytes, 1) {
		return false
	}
	t.setTables(slices.Insert(slices.Clone(all), 0, &table{}))
	return true
}

// WriteOldest passes the oldest sealed memtable to write, which stores it in the underlying engine. Only then does it
// drop the memtable, so readers always find the records in one of the two. It returns false if no memtable is sealed.
// One goroutine at a time may call it. A [Run] is written with the table before it.
func (t *Tables) WriteOldest(write func(Sealed) error) (bool, error) {
	all := *t.all.Load()
	if len(all) == 1 {
		return false, nil
	}
	oldest := all[len(all)-1:]
	if all[len(all)-2].run != nil {
		oldest = all[len(all)-2:]
	}
	for _, table := range slices.Backward(oldest) {
		if table.committed.Load() == 0 {
			continue
		}
		err := write(Sealed{table})
		if err != nil {
			return false, err
		}
	}
	t.commits.Lock()
	defer t.commits.Unlock()
	all = *t.all.Load() // commits continued during the write, and Seal may have added a table
	t.setTables(slices.Clone(all[:len(all)-len(oldest)]))
	return true, nil
}

// setTables replaces the list of tables. The caller holds commits for writing.
func (t *Tables) setTables(all []*table) {
	t.all.Store(&all)
	t.lastView.layers = nil
}
