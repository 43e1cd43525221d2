package tablemap

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
	"github.com/katakv/katakv/internal/store/engine/valuecache"
)

// worthLookups is after how many lookups the map opens tables. A node that makes fewer spends no memory on it.
const worthLookups = 256

// Map finds keys in the tables of one database.
type Map struct {
	// values caches blocks, and gives up the memory that the open tables take.
	values *valuecache.Cache
	// These two are nil before Start.
	blocks    *blockCache
	unflushed *unflushed

	usable  atomic.Pointer[layers] // nil: Pebble may have tables that the map does not know
	flushed atomic.Uint64          // the latest sequence number that is in a table
	lookups atomic.Int32           // it stops at worthLookups
	bytes   atomic.Int64

	wake, stop chan struct{}
	following  sync.WaitGroup

	// refreshing is held while the tables are arranged. No reader waits for it.
	refreshing sync.Mutex
	tables     openTables
	failed     bool // a change has left Pebble's state unknown
}

// New returns a map that answers nothing before Start. Pebble's events may be passed to it already.
func New(limits Limits, values *valuecache.Cache) *Map {
	return &Map{
		values: values, wake: make(chan struct{}, 1), stop: make(chan struct{}),
		tables: openTables{limits: limits, latest: &layers{}},
	}
}

// Start starts the background goroutine that refreshes the map whenever Pebble's set of tables changes. The database
// must have been opened in dir with these options, and must have nothing in its memtables.
func (m *Map) Start(db *pebble.DB, dir string, options *pebble.Options) {
	m.attach(db, dir, options)
	m.following.Go(func() {
		for {
			select {
			case <-m.wake:
				m.refresh(tablesAtOnce)
			case <-m.stop:
				return
			}
		}
	})
}

func (m *Map) attach(db *pebble.DB, dir string, options *pebble.Options) {
	m.tables.db, m.tables.dir, m.tables.options = db, dir, options
	m.blocks, m.unflushed = &blockCache{values: m.values}, &unflushed{}
}

// Close closes all tables. Call it before the database is closed.
func (m *Map) Close() {
	close(m.stop)
	m.following.Wait()
	m.usable.Store(nil)
	m.tables.close()
}

// Get looks up a key directly in the SSTables, which is faster than Pebble's Get. If the state is Unknown, the caller
// must read from Pebble. A value is copied with clone, because it lies in a pooled buffer.
func (m *Map) Get(key []byte, clone func([]byte) []byte) ([]byte, memtable.State) {
	l := m.beginLookup(key)
	if l == nil {
		return nil, memtable.Unknown
	}
	defer l.reading.RUnlock()
	r := m.newReader()
	defer readers.Put(r)
	value, state := r.begin(l, key).get(key, r)
	if state != memtable.Present {
		return nil, state
	}
	return clone(value), state
}

// Lacks reports whether the filters and indexes prove that Pebble does not have a key. It reads no block.
func (m *Map) Lacks(key []byte) bool {
	l := m.beginLookup(key)
	if l == nil {
		return false
	}
	defer l.reading.RUnlock()
	return l.newestFirst.lacks(key)
}

// NewIterator returns an iterator over Pebble's present keys in a span of one collection, or nil if the caller must use
// one of Pebble's. It is quick enough to run under a lock. Call [Iterator.Open] next.
func (m *Map) NewIterator(span engine.Span) *Iterator {
	collection := span.Collection()
	if collection == nil {
		return nil
	}
	l := m.beginLookup(collection)
	if l == nil {
		return nil
	}
	return &Iterator{layers: l, reader: m.newReader(), bounds: span}
}

func (m *Map) newReader() *reader {
	r, _ := readers.Get().(*reader)
	r.cache = m.blocks
	return r
}

// beginLookup counts a lookup and returns the tables to search, read-locked, or nil if the caller must read the key
// from Pebble. Once there were enough lookups to pay for opening tables, it wakes the background goroutine.
func (m *Map) beginLookup(key []byte) *layers {
	if m.lookups.Load() < worthLookups && m.lookups.Add(1) == worthLookups {
		m.TablesChanged()
	}
	for {
		l := m.usable.Load()
		if l == nil || m.unflushed.lastChange(key) > l.flushed {
			return nil
		}
		// The lock fails only if these layers were retired, and so have been replaced.
		if l.reading.TryRLock() {
			return l
		}
	}
}

// The map must hear of every write to Pebble, through one of the next three methods. The first two are for the records
// of a memtable, which hides their keys from readers until the call has returned.

// Applied tells the map of a batch that Pebble has applied, given its representation and the sequence number of its
// last record. The map leaves the batch's keys to Pebble until they are flushed.
func (m *Map) Applied(batch []byte, last pebble.SeqNum) {
	if m.unflushed != nil {
		m.unflushed.add(batch, last)
	}
}

// Ingested tells the map that Pebble has ingested so many tables. It opens them at once, if it is in use.
func (m *Map) Ingested(tables int) { m.refresh(tables) }

// Change runs a function that adds tables to Pebble, and answers no lookup until it has seen them.
func (m *Map) Change(change func() error) error {
	m.refreshing.Lock()
	defer m.refreshing.Unlock()
	m.usable.Store(nil)
	err := change()
	m.failed = m.failed || err != nil
	m.TablesChanged()
	return err
}

// Flushed handles Pebble's event at the end of a flush. It records the highest sequence number that is now in an
// SSTable. Pebble reports one flush at a time.
func (m *Map) Flushed(info pebble.FlushInfo) {
	if info.Err != nil {
		return
	}
	for i := range info.Output {
		m.flushed.Store(max(m.flushed.Load(), uint64(info.Output[i].LargestSeqNum)))
	}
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

// refresh rebuilds the map from Pebble's current SSTables, and closes obsolete ones. It opens up to mayOpen new tables,
// and schedules another refresh for the rest. It does nothing until there were enough lookups.
func (m *Map) refresh(mayOpen int) {
	m.refreshing.Lock()
	defer m.refreshing.Unlock()
	if m.lookups.Load() < worthLookups || m.tables.db == nil {
		return
	}
	// A flush that ends after this line may or may not be among the tables.
	next, err := m.tables.arrange(pebble.SeqNum(m.flushed.Load()), mayOpen)
	if err != nil { // a table was deleted meanwhile, so refresh is called again
		m.usable.Store(nil)
		return
	}
	if !m.failed {
		m.usable.Store(next.layers)
	}
	m.tables.replace(next)
	if m.bytes.Swap(next.bytes) != next.bytes {
		m.values.Reserve(next.bytes)
	}
	if !next.allOpen {
		m.TablesChanged()
	}
}
