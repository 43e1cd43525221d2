package pebble

import (
	"errors"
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

	// bulkGrowth limits the memtables that level 0 holds to a multiple of the size of the other levels, unless they
	// bring new keys. So overwritten records take about twice the space of the others at most.
	bulkGrowth = 3

	// sampleBytes says how many keys of a memtable are looked up to find out whether they are new: one for so many
	// bytes of keys and values, or about fifty of a full one.
	sampleBytes = 512 << 10

	// bulkLayers is how deep level 0 may get by waiting: about 1.8 GB with memtables of the default size.
	bulkLayers = 80

	// bulkFreeBytes is how much of the disk must be free: more than level 0 and its compactions then take.
	bulkFreeBytes = 4 << 30
)

// bulk recognizes bulk loads, and says when compactions wait for them.
type bulk struct {
	usage   *usage
	loading periods[bool]
	newKeys atomic.Bool // most keys of the last memtable were new
	hasRoom atomic.Bool // level 0 may grow
}

// noteRoom takes the number of layers in level 0, and the sizes of the other levels, a memtable and the free disk.
func (b *bulk) noteRoom(layers int, belowBytes, tableBytes, freeBytes int64) {
	wastesLittle := b.newKeys.Load() || int64(layers) < bulkGrowth*belowBytes/tableBytes
	b.hasRoom.Store(wastesLittle && layers < bulkLayers && freeBytes >= bulkFreeBytes)
}

// postponesCompactions reports whether compactions should wait.
func (b *bulk) postponesCompactions() bool {
	loading := b.loading.conclude(b.usage, bulkPeriod, func(r rates) bool {
		return r.committed >= bulkBytes && r.committed >= r.fileReads*bulkBytesPerRead
	})
	return loading && b.hasRoom.Load()
}

// keySample looks up some of the keys that are about to be written to Pebble.
type keySample struct {
	db           pebble.Reader
	bytes        int // since the last lookup
	asked, found int
}

// add takes the next record. A key that cannot be looked up counts as found.
func (s *keySample) add(key, value []byte) {
	if s.bytes += len(key) + len(value); s.bytes < sampleBytes {
		return
	}
	s.bytes = 0
	s.asked++
	if _, err := getCopy(s.db, key, func([]byte) []byte { return nil }); !errors.Is(err, engine.ErrNotFound) {
		s.found++
	}
}

// noteSample records whether Pebble had fewer than half of the keys. A memtable that was too small for a lookup changes
// nothing.
func (b *bulk) noteSample(s *keySample) {
	if s.asked > 0 {
		b.newKeys.Store(2*s.found < s.asked)
	}
}
