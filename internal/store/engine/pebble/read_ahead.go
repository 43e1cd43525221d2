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

// ReadAhead loads the values of keys into the value cache before a batch of commands runs, so that GetShared need not
// wait for the disk for one key after the other. It reads in parallel, with helper goroutines, and returns when they
// are done. It is best effort: it may omit any key, and leaves errors for GetShared to report. It overwrites the
// slice.
func (e *Engine) ReadAhead(keys [][]byte) {
	// Calls use up credit and waits for the disk earn it, so read-ahead turns itself off when the data is in memory.
	defer e.reads.ahead.spend(max(len(keys), 1))
	if len(keys) == 0 {
		return
	}
	call := &aheadCall{engine: e, keys: slices.DeleteFunc(keys, func(key []byte) bool {
		_, lacks := e.values.Lacks(key)
		return !lacks
	})}
	// Concurrent calls divide the readers among them. The caller is one of its own readers, hence one helper fewer.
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

// work is the loop that the caller of ReadAhead and each of its helper goroutines run: claim the next key and load it
// into the value cache. It stops early after maxAheadBytes, since more might be evicted before it is used, or when
// reads no longer wait for the disk.
func (c *aheadCall) work() {
	for c.bytes.Load() < maxAheadBytes && c.engine.WaitsForDisk() {
		next := c.taken.Add(1) - 1
		if next >= int64(len(c.keys)) {
			return
		}
		c.read(c.keys[next])
	}
}

// read loads the value of one key from disk into the value cache, for ReadAhead. It skips a key that is cached or in
// a memtable: reading it needs no disk, and the memtable's record is newer than the one on disk. Errors are ignored,
// because the real read will meet and report them.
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
	// Lookups use up credit and waits for the disk earn it, so read-ahead stops if the lookups do not have to wait.
	e.reads.ahead.spend(lookupCost)
}

// helpers are the goroutines that read ahead. They start when they are needed and stay until the engine is closed,
// because a new goroutine would have to grow its stack for each read of Pebble.
type helpers struct {
	calls   chan *aheadCall // unbuffered: a send succeeds only if a helper is idle
	callers atomic.Int32    // of ReadAhead
	running sync.WaitGroup
}

// recruit adds one helper goroutine to a call of ReadAhead, so that more of its keys are read in parallel. The
// channel is unbuffered, so the send succeeds only if a helper is idle. Otherwise a new helper starts, which stays
// for later calls until the channel is closed.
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
