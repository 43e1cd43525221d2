package tablemap

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine/memtable"
)

const (
	// worthLookups is how many lookups there must be before further tables are opened. In Pebble they take about as
	// long as it takes to open one.
	worthLookups = 256

	// tablesAtOnce is how many tables are opened before lookups may use them: that takes about a tenth of a second.
	tablesAtOnce = 32
)

// Limits bound the open tables. The newest tables come first, because a lookup passes them on its way to older ones.
type Limits struct {
	Tables int
	// Bytes is for their filters and indexes. The last table may exceed it.
	Bytes int64
	// OnBytes is called with the memory that the open tables take, whenever that changes.
	OnBytes func(int64)
}

// Map finds keys in the tables of one database.
type Map struct {
	limits  Limits
	db      *pebble.DB
	dir     string
	options *pebble.Options

	usable  atomic.Pointer[layers] // nil unless the mapped tables hold all of Pebble's records
	lookups atomic.Int32           // since tables were last opened; it stops at worthLookups
	allOpen atomic.Bool            // no further table can be opened
	bytes   atomic.Int64

	wake, stop chan struct{}
	following  sync.WaitGroup
	// open and latest belong to the background goroutine. A table that could not be opened is nil, and stays so.
	open   map[pebble.TableNum]*table
	latest *layers

	mu struct {
		sync.Mutex
		changes, running int           // calls of Change: all so far, and those under way
		written, flushed pebble.SeqNum // the latest record that Pebble has, and the latest that is in a table
	}
}

// New returns a map that answers nothing before Start. Pebble's events may be passed to it already.
func New(limits Limits) *Map {
	return &Map{limits: limits, wake: make(chan struct{}, 1), stop: make(chan struct{}), latest: &layers{}}
}

// Start starts the background goroutine that refreshes the map whenever Pebble's set of tables changes. The database
// must have been opened in dir with these options, and must have nothing in its memtables.
func (m *Map) Start(db *pebble.DB, dir string, options *pebble.Options) {
	m.db, m.dir, m.options = db, dir, options
	m.following.Go(func() {
		for {
			select {
			case <-m.wake:
				m.refresh()
			case <-m.stop:
				return
			}
		}
	})
}

// Close closes all tables. Call it before the database is closed.
func (m *Map) Close() {
	close(m.stop)
	m.following.Wait()
	m.replace(&layers{}, nil)
}

// Get looks up a key directly in the SSTables, which is faster than Pebble's Get. If the state is Unknown, the caller
// must read from Pebble. A value is copied with clone, because it lies in a pooled buffer.
func (m *Map) Get(key []byte, clone func([]byte) []byte) ([]byte, memtable.State) {
	l := m.beginLookup()
	if l == nil {
		return nil, memtable.Unknown
	}
	r, _ := blockReaders.Get().(*blockReader)
	defer blockReaders.Put(r)
	value, state := l.get(key, r)
	if state != memtable.Present {
		return nil, state
	}
	return clone(value), state
}

// Lacks reports whether the filters and indexes prove that Pebble does not have a key. It reads no block.
func (m *Map) Lacks(key []byte) bool {
	l := m.beginLookup()
	return l != nil && l.lacks(key)
}

// beginLookup counts a lookup and returns the tables to search, or nil if the caller must read from Pebble. Once there
// were enough lookups to pay for opening more tables, it wakes the background goroutine.
func (m *Map) beginLookup() *layers {
	if m.lookups.Load() < worthLookups && m.lookups.Add(1) >= worthLookups && !m.allOpen.Load() {
		m.TablesChanged()
	}
	return m.usable.Load()
}

// Change must wrap every write to Pebble. It disables the map until a refresh finds the written records in SSTables:
// the map cannot see Pebble's memtables, and would return stale values. change performs the write, and returns the
// sequence number of the last record that it has left in Pebble's memtables, or 0.
func (m *Map) Change(change func() (pebble.SeqNum, error)) error {
	m.mu.Lock()
	m.mu.changes++
	m.mu.running++
	m.usable.Store(nil)
	m.mu.Unlock()

	written, err := change()
	if err != nil { // Pebble's state is unknown: running stays above zero, which disables the map for good
		return err
	}

	m.mu.Lock()
	m.mu.running--
	m.mu.written = max(m.mu.written, written)
	m.mu.Unlock()
	m.TablesChanged()
	return nil
}

// Flushed handles Pebble's event at the end of a flush. It records the highest sequence number that is now in an
// SSTable, from which refresh learns whether the tables hold all writes.
func (m *Map) Flushed(info pebble.FlushInfo) {
	if info.Err != nil {
		return
	}
	m.mu.Lock()
	for i := range info.Output {
		m.mu.flushed = max(m.mu.flushed, info.Output[i].LargestSeqNum)
	}
	m.mu.Unlock()
	m.TablesChanged()
}

// TablesChanged schedules a refresh of the map, without blocking. Call it when Pebble deletes a table: the file takes
// disk space for as long as the map keeps it open.
func (m *Map) TablesChanged() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Bytes returns how much memory the open tables take.
func (m *Map) Bytes() int64 { return m.bytes.Load() }

// refresh rebuilds the map from Pebble's current SSTables, on the background goroutine, and closes obsolete ones. It
// opens new tables only if there were enough lookups. It publishes the result for lookups only if the tables hold all
// of Pebble's records.
func (m *Map) refresh() {
	m.allOpen.Store(false)
	wanted := m.lookups.Load() >= worthLookups
	if !wanted && len(m.open) == 0 && m.usable.Load() == nil {
		return
	}
	m.mu.Lock()
	changes, allInTables := m.mu.changes, m.mu.running == 0 && m.mu.flushed >= m.mu.written
	m.mu.Unlock()
	levels, err := m.db.SSTables()
	if err != nil { // a table was deleted meanwhile, so refresh is called again
		return
	}
	slices.Reverse(levels[0]) // Pebble lists the oldest first
	mayOpen := 0
	if wanted {
		mayOpen = tablesAtOnce
	}
	next, open, allOpen := m.mapTables(slices.Concat(levels...), mayOpen)

	m.mu.Lock()
	// A write that began after the check above may be missing from the listed tables.
	if allInTables && changes == m.mu.changes {
		m.usable.Store(next)
	}
	m.mu.Unlock()
	m.replace(next, open)
	m.allOpen.Store(allOpen)
	if wanted {
		m.lookups.Store(0)
	}
}

// mapTables arranges tables, which are listed newest first, into layers, and also returns the open ones. It reuses
// tables that are open already, and opens at most mayOpen more, within the limits. A table that is not open still gets
// its key range in the layers, so that lookups there fall back to Pebble. The last result is false if mayOpen was too
// low.
func (m *Map) mapTables(
	tables []pebble.SSTableInfo, mayOpen int,
) (next *layers, open map[pebble.TableNum]*table, allOpen bool) {
	next, open, allOpen = &layers{}, map[pebble.TableNum]*table{}, true
	bytes := int64(0)
	for i := range tables {
		info := &tables[i]
		t, tried := m.open[info.FileNum]
		switch {
		case info.Virtual || len(open) >= m.limits.Tables || bytes >= m.limits.Bytes:
			t = nil
		case tried:
			open[info.FileNum] = t
		case mayOpen == 0:
			allOpen = false
		default:
			t, _ = m.openFile(info) // it may be deleted already; any other error is left to Pebble
			open[info.FileNum] = t
			mayOpen--
		}
		bytes += t.bytes()
		next.add(placeOf(info, t))
	}
	return next, open, allOpen
}

// openFile opens one of Pebble's SSTables for direct lookups, and loads its Bloom filter, index and range deletions.
func (m *Map) openFile(info *pebble.SSTableInfo) (*table, error) {
	fs := m.options.FS
	file, err := fs.Open(fs.PathJoin(m.dir, fmt.Sprintf("%s.sst", info.BackingSSTNum)), vfs.RandomReadsOption)
	if err != nil {
		return nil, err
	}
	return openTable(file, m.options)
}

// replace makes next and open the current layers and open tables, closes the tables that are no longer among them, and
// reports the new memory usage.
func (m *Map) replace(next *layers, open map[pebble.TableNum]*table) {
	// Lookups in the old layers must finish before their files are closed.
	m.latest.retire()
	for number, t := range m.open {
		if t != nil && open[number] == nil {
			_ = t.file.Close() // it was only read
		}
	}
	m.latest, m.open = next, open
	bytes := int64(0)
	for _, t := range open {
		bytes += t.bytes()
	}
	if m.bytes.Swap(bytes) != bytes {
		m.limits.OnBytes(bytes)
	}
}
