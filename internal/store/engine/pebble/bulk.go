package pebble

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// A compaction of level 0 rewrites all of the level below, however little level 0 holds. It is done for readers, who
// look into each layer of level 0. So while much is written and the files are hardly read, compactions wait until level
// 0 is deep: the same data is then rewritten a few times instead of a dozen.

const (
	// bulkPeriod is for how long commits and reads are counted. A short pause does not end a bulk load.
	bulkPeriod = time.Second

	// bulkBytes is how much must be committed in that time, and bulkBytesPerRead how much for each read of Pebble: a
	// read through a deep level 0 costs as much as is saved on about a quarter of that.
	bulkBytes, bulkBytesPerRead = 1 << 20, 4 << 10

	// bulkGrowth limits the memtables that level 0 holds to a multiple of the size of the other levels, since they may
	// all be overwritten records. On disk that is about twice the size.
	bulkGrowth = 3

	// bulkLayers is how deep level 0 may get by waiting: about 900 MB with memtables of the default size.
	bulkLayers = 40

	// bulkFreeBytes is how much of the disk must be free: several times what level 0 and its compactions then take.
	bulkFreeBytes = 4 << 30
)

// bulk recognizes bulk loads, and says when compactions wait for them.
type bulk struct {
	committed *atomic.Int64 // bytes of all commits
	reads     atomic.Int64  // of keys and spans in Pebble
	hasRoom   atomic.Bool   // level 0 may grow

	mu sync.Mutex // guards the fields below
	// began is when the current period began, with the counts of that time. loading is the result of the last period.
	began                        time.Time
	committedBefore, readsBefore int64
	loading                      bool
}

// noteRoom takes the number of layers in level 0, and the sizes of the other levels, a memtable and the free disk.
func (b *bulk) noteRoom(layers int, belowBytes, tableBytes, freeBytes int64) {
	b.hasRoom.Store(int64(layers) < min(bulkGrowth*belowBytes/tableBytes, bulkLayers) && freeBytes >= bulkFreeBytes)
}

// postponesCompactions reports whether compactions should wait.
func (b *bulk) postponesCompactions() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := clock.Wall()
	if length := now.Sub(b.began); length >= bulkPeriod {
		committed, reads := b.committed.Load(), b.reads.Load()
		bytes := committed - b.committedBefore
		b.loading = float64(bytes) >= bulkBytes*length.Seconds() && bytes >= (reads-b.readsBefore)*bulkBytesPerRead
		b.began, b.committedBefore, b.readsBefore = now, committed, reads
	}
	return b.loading && b.hasRoom.Load()
}
