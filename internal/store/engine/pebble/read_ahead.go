package pebble

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/prefetch"
)

const (
	// usualReaders is how many goroutines read ahead, callers and their helpers together: enough to keep a fast SSD
	// busy. A caller gets its share by the number of callers at that moment, and at most readersPerCall. Those who came
	// first keep a larger share, so there may be up to maxHelpers.
	usualReaders, readersPerCall, maxHelpers = 128, 32, 4 * usualReaders

	// maxAheadBytes is how much one call reads at most, so that the cache of values still has it when it is used.
	maxAheadBytes = 1 << 20

	// Reading ahead and loading pay only if reads wait for the disk. Each one that does earns waitCredit, up to
	// maxAheadCredit. A key or an empty call costs 1, and asking the tables lookupCost. So both go on while one read in
	// about a hundred waits, and a core meets no more waits than that.
	waitCredit, maxAheadCredit, lookupCost = 256, 16 * waitCredit, 2
)

// aheadCredit decides whether keys are read ahead. Goroutines use it without a lock, so it may be off by a few reads.
type aheadCredit struct{ atomic.Int64 }

// earn is called when a read is about to wait for the disk.
func (c *aheadCredit) earn() {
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

// WaitsForDisk implements engine.Loader. It also says whether [Engine.ReadAhead] is worth calling.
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
		value, _ := e.values.Peek(key)
		return value != nil
	})}
	// Concurrent calls divide the readers among them. The caller is one of its own readers, hence one helper fewer.
	share := usualReaders / int(e.aheadCallers.Add(1))
	defer e.aheadCallers.Add(-1)
	for range min(len(call.keys), share, readersPerCall) - 1 {
		call.helping.Add(1)
		e.helpers.Go(func() {
			defer call.helping.Done()
			call.work()
		})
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
		value, _ := c.engine.Loading().GetShared(c.keys[next]) // the real read will meet an error too
		c.bytes.Add(int64(len(c.keys[next]) + len(value)))
	}
}
