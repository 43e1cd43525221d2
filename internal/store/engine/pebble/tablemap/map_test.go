package tablemap

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/memtable"
	"github.com/katakv/katakv/internal/store/engine/valuecache"
	"github.com/katakv/katakv/internal/testbed/require"
)

// The first half of the keys are in collections of collectionKeys each.
const testKeys, collectionKeys = 800, 50

// keyOf returns a key. The second of each two is the lowest key above the first.
func keyOf(i int) []byte {
	key := fmt.Appendf(nil, "k%03d", i/2)
	if i < testKeys/2 {
		key = fmt.Appendf(nil, "c%010d%03d", i/collectionKeys, i/2)
	}
	return append(key, make([]byte, i%2)...)
}

// mapped is a database with a map that is refreshed by the test, not by a goroutine.
type mapped struct {
	*Map
	t       *testing.T
	db      *pebble.DB
	options *pebble.Options
	reads   atomic.Int64 // of the files that the map has open
	random  *rand.Rand
}

// silent drops Pebble's messages.
type silent struct{ pebble.Logger }

func (silent) Infof(string, ...any) {}

func newMapped(t *testing.T, seed uint64, limits Limits) *mapped {
	t.Helper()
	m := &mapped{Map: New(limits, valuecache.New(1<<20)), t: t, random: rand.New(rand.NewPCG(seed, 1))}
	m.options = &pebble.Options{
		FS: &countingFS{FS: vfs.NewMem(), reads: &m.reads}, DisableWAL: true, DisableAutomaticCompactions: true, L0StopWritesThreshold: 1 << 20,
		FormatMajorVersion: pebble.FormatTableFormatV6, Logger: silent{pebble.DefaultLogger},
		EventListener: &pebble.EventListener{FlushEnd: m.Flushed},
	}
	for i := range m.options.Levels { // many blocks, indexes of two levels, and many tables
		m.options.Levels[i].BlockSize, m.options.Levels[i].IndexBlockSize = 256, 128
		m.options.TargetFileSizes[i] = 4 << 10
		switch seed % 4 {
		case 0, 2:
			m.options.Levels[i].FilterPolicy = NewFilterPolicy()
			if i == 0 {
				m.options.Levels[i].FilterPolicy = NewPreciseFilterPolicy()
			}
			m.options.BlockPropertyCollectors = []func() pebble.BlockPropertyCollector{NewFilterMark}
		case 1: // as in earlier releases
			m.options.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		}
	}
	m.options.EnsureDefaults()
	var err error
	m.db, err = pebble.Open(testDir, m.options)
	m.must(err)
	m.attach(m.db, testDir, m.options)
	t.Cleanup(func() {
		m.Close()
		m.must(m.db.Close())
	})
	return m
}

const testDir = "state"

var noLimits = Limits{Tables: 1 << 20, Bytes: 1 << 30, ComfortBytes: 1 << 30}

// countingFS counts the reads of files that are opened for random access.
type countingFS struct {
	vfs.FS
	reads *atomic.Int64
}

func (fs *countingFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, options...)
	if err != nil || len(options) == 0 {
		return f, err
	}
	return countingFile{f, fs.reads}, nil
}

type countingFile struct {
	vfs.File
	reads *atomic.Int64
}

func (f countingFile) ReadAt(p []byte, offset int64) (int, error) {
	f.reads.Add(1)
	return f.File.ReadAt(p, offset)
}

func (m *mapped) must(err error) {
	if m.t.Helper(); err != nil {
		m.t.Fatal(err)
	}
}

// value returns an empty value, one that can be compressed, or a random one.
func (m *mapped) value() []byte {
	value := make([]byte, m.random.IntN(4)*m.random.IntN(100))
	for i := range len(value) * m.random.IntN(2) {
		value[i] = byte(m.random.Uint32())
	}
	return value
}

func (m *mapped) span() (from, to int) {
	from = m.random.IntN(testKeys)
	return from, from + 1 + m.random.IntN(testKeys/8)
}

// write sets and deletes random keys, in Pebble's memtable.
func (m *mapped) write() {
	b := m.db.NewBatch()
	for range 1 + m.random.IntN(testKeys/2) {
		switch key, draw := keyOf(m.random.IntN(testKeys)), m.random.IntN(100); {
		case draw == 0:
			from, to := m.span()
			m.must(b.DeleteRange(keyOf(from), keyOf(to), nil))
		case draw < 15:
			m.must(b.Delete(key, nil))
		default:
			m.must(b.Set(key, m.value(), nil))
		}
	}
	m.apply(b)
}

func (m *mapped) apply(b *pebble.Batch) {
	m.must(b.Commit(pebble.NoSync))
	m.Applied(b.Repr(), b.SeqNum()+pebble.SeqNum(b.Count())-1)
}

// ingest replaces a span, as the engine does it.
func (m *mapped) ingest() {
	m.ingestTable(func(w *sstable.Writer) {
		from, to := m.span()
		for i := from; i < to; i += 1 + m.random.IntN(5) {
			m.must(w.Set(keyOf(i), m.value()))
		}
		m.must(w.DeleteRange(keyOf(from), keyOf(to)))
	})
}

func (m *mapped) ingestTable(fill func(*sstable.Writer)) {
	m.must(m.db.Flush())
	file, err := m.options.FS.Create("staged", vfs.WriteCategoryUnspecified)
	m.must(err)
	w := sstable.NewWriter(objstorageprovider.NewFileWritable(file), m.options.MakeWriterOptions(0, m.db.TableFormat()))
	fill(w)
	m.must(w.Close())
	m.must(m.Change(func() error { return m.db.Ingest(m.t.Context(), []string{"staged"}) }))
}

// compare looks up all keys, and returns for how many the map had an answer.
func (m *mapped) compare() (answered int) {
	m.t.Helper()
	for i := range testKeys {
		got, state := m.Get(keyOf(i), bytes.Clone)
		if state == memtable.Unknown {
			continue
		}
		answered++
		want, closer, err := m.db.Get(keyOf(i))
		if (state == memtable.Present) != (err == nil) || !bytes.Equal(got, want) {
			m.t.Fatalf("%q: the map has %q (state %d), and Pebble %q (%v)", keyOf(i), got, state, want, err)
		}
		if err == nil {
			m.must(closer.Close())
		}
	}
	return answered
}

// openAll opens as many tables as the limits allow.
func (m *mapped) openAll() {
	m.lookups.Store(worthLookups)
	for more := true; more; {
		m.refresh(tablesAtOnce)
		more = m.refreshIsDue()
	}
}

func (m *mapped) refreshIsDue() bool {
	select {
	case <-m.wake:
		return true
	default:
		return false
	}
}

// TestSameAsPebble: the map may be refreshed at any time or never, and answers as Pebble does or not at all.
func TestSameAsPebble(t *testing.T) {
	seeds, steps := 8, 100
	if testing.Short() { // the race detector makes Pebble many times slower
		seeds, steps = 1, 30
	}
	for _, seed := range require.Seeds(t, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newMapped(t, seed, noLimits)
			for range steps {
				switch m.random.IntN(10) {
				case 0, 1, 2:
					m.write()
				case 3:
					snapshot := m.db.NewSnapshot() // keeps older versions of keys in the tables
					defer func() { m.must(snapshot.Close()) }()
				case 4:
					m.ingest()
				case 5:
					from, to := m.span()
					m.must(m.db.Compact(t.Context(), keyOf(from), keyOf(to), false))
				case 6, 7:
					m.refresh(tablesAtOnce)
				default:
					m.must(m.db.Flush())
					if m.openAll(); m.compare() != testKeys {
						t.Fatal("everything is in tables, but the map does not answer for all keys")
					}
				}
				m.compare()
				m.compareScans()
			}
		})
	}
}

// fill leaves all keys in the last level, and some of them in a newer table.
func (m *mapped) fill() {
	for range 10 {
		m.write()
	}
	m.must(m.db.Compact(m.t.Context(), keyOf(0), keyOf(testKeys), false))
	m.write()
	m.must(m.db.Flush())
}

func TestTablesAreOpenedOnlyForManyLookups(t *testing.T) {
	m := newMapped(t, 0, noLimits)
	m.fill()
	for range worthLookups {
		if m.refresh(tablesAtOnce); m.Bytes() != 0 {
			t.Fatalf("%d bytes after %d lookups", m.Bytes(), m.lookups.Load())
		}
		m.Get(keyOf(0), bytes.Clone)
	}
	if m.refresh(tablesAtOnce); m.Bytes() == 0 || m.compare() != testKeys {
		t.Errorf("%d bytes, and answers for %d of %d keys", m.Bytes(), m.compare(), testKeys)
	}
}

func TestLimits(t *testing.T) {
	for _, limits := range []Limits{{Tables: 1, Bytes: noLimits.Bytes}, {Tables: noLimits.Tables, Bytes: 1}} {
		m := newMapped(t, 0, limits)
		m.fill()
		if m.openAll(); len(m.tables.open) != 1 || m.compare() == 0 || m.compare() == testKeys {
			t.Errorf("%+v: %d tables are open, and answer for %d of %d keys", limits, len(m.tables.open), m.compare(), testKeys)
		}
	}
}

// TestTablesThatCannotBeOpened are not tried again and again, which would keep a processor busy.
func TestTablesThatCannotBeOpened(t *testing.T) {
	m := newMapped(t, 0, noLimits)
	for range tablesAtOnce + 1 {
		m.must(errors.Join(m.db.Set(keyOf(0), nil, pebble.NoSync), m.db.Flush()))
	}
	m.tables.dir = "elsewhere"
	m.openAll()
	if _, state := m.Get(keyOf(0), bytes.Clone); state != memtable.Unknown {
		t.Errorf("the state of their key is %d", state)
	}
}

// TestDeletedTablesAreClosed also if nobody looks up keys any more.
func TestDeletedTablesAreClosed(t *testing.T) {
	m := newMapped(t, 0, noLimits)
	m.fill()
	m.openAll()
	m.must(m.db.DeleteRange(keyOf(0), []byte("z"), pebble.NoSync))
	m.must(m.db.Compact(t.Context(), keyOf(0), []byte("z"), false))
	if m.refresh(tablesAtOnce); len(m.tables.open) != 0 || m.Bytes() != 0 {
		t.Errorf("%d tables are open, with %d bytes", len(m.tables.open), m.Bytes())
	}
}

// TestDamagedBlock: the map must not take the key for absent, or answer from an older table.
func TestDamagedBlock(t *testing.T) {
	m := newMapped(t, 0, noLimits)
	for _, value := range []string{"old", "new"} {
		m.must(errors.Join(m.db.Set(keyOf(0), []byte(value), pebble.NoSync), m.db.Flush()))
	}
	levels, err := m.db.SSTables()
	m.must(err)
	name := m.options.FS.PathJoin(testDir, fmt.Sprintf("%s.sst", levels[0][1].BackingSSTNum))
	file, err := m.options.FS.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	m.must(err)
	_, err = file.WriteAt([]byte("damage"), 10)
	m.must(errors.Join(err, file.Close()))
	m.openAll()
	if value, state := m.Get(keyOf(0), bytes.Clone); len(m.tables.open) != 2 || state != memtable.Unknown {
		t.Errorf("%d tables are open; got %q (state %d)", len(m.tables.open), value, state)
	}
	it := m.NewIterator(engine.Span{Start: keyOf(0), End: keyOf(2)})
	found := it.Open() && it.First()
	m.must(it.Close())
	if found || !errors.Is(it.Error(), ErrRead) {
		t.Errorf("a scan found a key: %t, and has the error %v", found, it.Error())
	}
}

func TestUnflushedBatchesHideOnlyTheirKeys(t *testing.T) {
	m := newMapped(t, 0, noLimits)
	m.fill()
	m.openAll()
	b := m.db.NewBatch()
	collection := engine.CollectionOf(keyOf(0))
	m.must(errors.Join(
		b.DeleteRange(collection, engine.AppendPrefixEnd(nil, collection), nil), b.Set(keyOf(testKeys-1), nil, nil),
	))
	m.apply(b)
	if got, want := m.compare(), testKeys-collectionKeys-1; got != want {
		t.Errorf("the map answers for %d keys, want %d", got, want)
	}
}

func TestLastLevelLosesItsFiltersFirst(t *testing.T) {
	m := newMapped(t, 0, noLimits)
	m.fill()
	m.openAll()
	withFilters := m.Bytes()

	m = newMapped(t, 0, Limits{Tables: noLimits.Tables, Bytes: withFilters * 9 / 10, ComfortBytes: 1})
	m.fill()
	m.openAll()
	if answered := m.compare(); answered != testKeys || m.Bytes() >= withFilters*9/10 {
		t.Errorf("answers for %d of %d keys, in %d of %d bytes", answered, testKeys, m.Bytes(), withFilters)
	}
}
