package pebble

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/prefetch"
	"github.com/katakv/katakv/internal/store/engine/memtable"
)

const (
	// usualReaders is how many goroutines read ahead, callers and their helpers together: enough to keep a fast SSD
	// busy. A caller gets its share by the number of callers at that moment, and at most readersPerCall. Those who came
	// first keep a larger share, so there may be up to four times as many helpers.
	usualReaders, readersPerCall = 128, 32

	// maxAheadBytes is how much one call reads at most, so that the cache of values still has it when it is used.
	maxAheadBytes = 1 << 20

	// Reading ahead pays only if reads wait for the disk. Each one that does earns waitCredit, up to maxAheadCredit. A
	// key or an empty call costs 1, and asking the tables lookupCost. So keys in memory or absent waste little time.
	waitCredit, maxAheadCredit, lookupCost = 256, 16 * waitCredit, 32
)

// aheadCredit decides whether keys are read ahead. Goroutines use it without a lock, so it may be off by a few reads.
type aheadCredit struct{ atomic.Int64 }

// recordWait is called when a read is about to wait for the disk.
func (c *aheadCredit) recordWait() {
	if c.Load() < maxAheadCredit {
		c.Add(waitCredit)
	}
}

// spend takes credit, but leaves no debt.
func (c *aheadCredit) spend(cost int) {
	if c.Add(-int64(cost)) < 0 {
		c.Store(0)
	}
}

// WaitsForDisk reports whether reads have lately waited for the disk, so that [Engine.ReadAhead] is worth calling.
func (e *Engine) WaitsForDisk() bool { return e.reads.ahead.Load() > 0 }

// ReadAhead brings the values of keys into the cache, so that GetShared need not wait for the disk. It reads many of
// them at a time, and may leave out any. Errors are left to GetShared. It changes the slice.
func (e *Engine) ReadAhead(keys [][]byte) {
	defer e.reads.ahead.spend(max(len(keys), 1))
	if len(keys) == 0 {
		return
	}
	call := &aheadCall{engine: e, keys: slices.DeleteFunc(keys, func(key []byte) bool {
		_, lacks := e.values.Lacks(key)
		return !lacks
	})}
	share := usualReaders / int(e.helpers.callers.Add(1))
	defer e.helpers.callers.Add(-1)
	for range min(len(call.keys), share, readersPerCall) - 1 {
		e.helpers.recruit(call)
	}
	call.work()
	call.helping.Wait()
}

// Prefetch makes GetShared faster for those of the keys whose values are cached.
func (e *Engine) Prefetch(keys [][]byte) {
	for group := range slices.Chunk(keys, prefetch.Group) {
		e.values.Prefetch(group)
	}
}

// aheadCall is a call of ReadAhead. The caller and its helpers each take the next key.
type aheadCall struct {
	engine       *Engine
	keys         [][]byte
	taken, bytes atomic.Int64
	helping      sync.WaitGroup
}

// work reads keys until none is left, or no more are worth reading.
func (c *aheadCall) work() {
	for c.bytes.Load() < maxAheadBytes && c.engine.WaitsForDisk() {
		next := c.taken.Add(1) - 1
		if next >= int64(len(c.keys)) {
			return
		}
		c.read(c.keys[next])
	}
}

func (c *aheadCall) read(key []byte) {
	e := c.engine
	place, lacks := e.values.Lacks(key)
	if !lacks {
		return
	}
	if _, state := e.memtables.Get(key); state != memtable.Unknown {
		return
	}
	_, _ = e.getToCache(key, func(value []byte) []byte {
		e.values.AddAhead(place, key, value)
		c.bytes.Add(int64(len(key) + len(value)))
		return nil
	})
	e.reads.ahead.spend(lookupCost)
}

// helpers are the goroutines that read ahead. They start when they are needed and stay until the engine is closed,
// because a new goroutine would have to grow its stack for each read of Pebble.
type helpers struct {
	calls   chan *aheadCall // unbuffered: a send succeeds only if a helper is idle
	callers atomic.Int32    // of ReadAhead
	running sync.WaitGroup
}

// recruit lets an idle helper work on a call, or else a new one.
func (h *helpers) recruit(call *aheadCall) {
	call.helping.Add(1)
	select {
	case h.calls <- call:
	default:
		h.running.Go(func() {
			for next := call; next != nil; next = <-h.calls {
				next.work()
				next.helping.Done()
			}
		})
	}
}

// stop ends the helpers. No call may be under way, or follow.
func (h *helpers) stop() {
	close(h.calls)
	h.running.Wait()
}
