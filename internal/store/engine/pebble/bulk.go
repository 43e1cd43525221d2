package pebble

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/katakv/katakv/internal/store/engine"
)

// A compaction of level 0 rewrites all of the level below, however little level 0 holds. It is done for readers, who
// look into each layer of level 0. So while much is written and the files are hardly read, compactions wait until level
// 0 is deep: the same data is then rewritten a few times instead of a dozen.

const (
	// bulkPeriod is for how long commits and reads are counted. A short pause does not end a bulk load.
	bulkPeriod = time.Second

	// bulkBytes is how much must be committed in a second, and bulkBytesPerRead how much for each read of Pebble: a
	// read through a deep level 0 costs as much as is saved on about a quarter of that.
	bulkBytes, bulkBytesPerRead = 1 << 20, 4 << 10

	// mapReadShare is how many reads of the map of tables count as one of Pebble: they only ask each layer's filter.
	mapReadShare = 8

	// bulkWaste limits the bytes in level 0 that overwrite or delete records to a multiple of all others.
	bulkWaste = 2

	// sampleBytes says how many keys of a memtable are looked up to find out whether they are new: one for so many
	// bytes of keys and values, or about ten of a full one. Each lookup passes all layers of level 0.
	sampleBytes = 2 << 20

	// bulkLayers is how deep level 0 may get by waiting: about 1.8 GB with memtables of the default size.
	bulkLayers = 80

	// bulkFreeBytes is how much of the disk must be free: more than level 0 and its compactions then take.
	bulkFreeBytes = 4 << 30
)

// bulk detects bulk loads (many writes, few reads from files) and decides whether compactions are postponed during
// them.
type bulk struct {
	usage   *usage
	loading periods[bool]
	mayGrow atomic.Bool // level 0 may grow

	mu       sync.Mutex
	newBytes int64 // about how much of level 0 has keys that no older table has
}

// sizes are those of Pebble's levels and of the disk.
type sizes struct {
	layers      int   // of level 0
	level0Bytes int64 // with what Pebble has not flushed yet
	belowBytes  int64 // of the other levels
	freeBytes   int64
}

// updateMayGrow decides whether level 0 may keep growing during a bulk load, instead of being compacted. It may
// unless it is too deep, the disk is short of space, or too much of it overwrites or deletes older records, whose
// space only a compaction frees.
func (b *bulk) updateMayGrow(s sizes) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.newBytes = min(b.newBytes, s.level0Bytes) // the rest was compacted
	wastesLittle := s.level0Bytes-b.newBytes <= bulkWaste*(s.belowBytes+b.newBytes)
	b.mayGrow.Store(wastesLittle && s.layers < bulkLayers && s.freeBytes >= bulkFreeBytes)
}

// postponesCompactions reports whether compactions should wait because a bulk load is running and level 0 may still
// grow. Compacting later rewrites the same data less often, and a bulk load has few reads that a deep level 0 could
// slow.
func (b *bulk) postponesCompactions() bool {
	loading := b.loading.conclude(b.usage, bulkPeriod, func(r rates) bool {
		reads := r.fileReads + r.mapReads/mapReadShare
		return r.committed >= bulkBytes && r.committed >= reads*bulkBytesPerRead
	})
	return loading && b.mayGrow.Load()
}

// keySample estimates how many bytes of a memtable have keys that are new to Pebble, by looking up a sample of the
// keys as they are written. The remaining bytes overwrite older records; see bulkWaste.
type keySample struct {
	db       pebble.Reader
	bytes    int   // since the last lookup
	newBytes int64 // of the records up to each key that was new
}

// add counts a record that is being flushed, to estimate how much of the flush is new data and not overwrites.
// Lookups are expensive, so it looks up only one key for every sampleBytes. If Pebble lacks that key, all bytes since
// the previous lookup count as new. A failed lookup does not count as new.
func (s *keySample) add(key, value []byte) {
	if s.bytes += len(key) + len(value); s.bytes < sampleBytes {
		return
	}
	if _, err := getCopy(s.db, key, func([]byte) []byte { return nil }); errors.Is(err, engine.ErrNotFound) {
		s.newBytes += int64(s.bytes)
	}
	s.bytes = 0
}

// addSample adds the estimated new bytes of a memtable that was just written to Pebble.
func (b *bulk) addSample(s *keySample) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.newBytes += s.newBytes
}
