package readahead

import (
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// readersPerCall is how many goroutines read ahead for one batch at most, so that the next batch finds some.
const readersPerCall = 32

// Source is the engine from which records are read ahead.
type Source interface {
	engine.Loader
	// Uncached returns the keys whose values are not cached. It overwrites the slice.
	Uncached(keys [][]byte) [][]byte
	// EndReadAhead reports how many keys a batch had, cached or not.
	EndReadAhead(keys int)
}

// ReadAhead loads the values of keys in parallel, so that the commands of a batch need not wait for one after the
// other. It stops where Charge would refuse or wait, and may omit any key. The values count toward the loader's bytes
// until Repay, so that other loads do not displace them before they are used. It overwrites the slice.
//
// The caller reads too, and waits only for helpers that have begun. So a goroutine of the loader may call it.
func (l *Loan) ReadAhead(from Source, keys [][]byte) {
	defer from.EndReadAhead(len(keys))
	keys = from.Uncached(keys)
	if len(keys) == 0 {
		return
	}
	node := l.of.loader
	call := &aheadCall{loader: node, from: from, keys: keys, maxBytes: int64(node.maxBytes - l.spent())}
	share := maxReaders / int(node.aheadCalls.Add(1))
	defer node.aheadCalls.Add(-1)
	for range min(len(keys), share, readersPerCall) - 1 {
		node.Go(call.help)
	}
	call.work()
	call.open.Lock() // for good, which turns away the helpers that are still queued
	l.lent += int(call.lent.Load())
}

// aheadCall is a call of ReadAhead. The caller and its helpers each take the next key.
type aheadCall struct {
	loader *Loader
	from   Source
	keys   [][]byte
	// maxBytes is what is left of the allowance.
	maxBytes           int64
	taken, bytes, lent atomic.Int64
	// refused is set once the loader has had no bytes to lend.
	refused atomic.Bool
	// open is held for reading by each helper that works.
	open sync.RWMutex
}

func (c *aheadCall) help() {
	if !c.open.TryRLock() {
		return
	}
	defer c.open.RUnlock()
	c.work()
}

// work loads keys until none is left, the budget is spent, or reads no longer wait for the disk.
func (c *aheadCall) work() {
	for c.hasBudget() && c.from.WaitsForDisk() {
		next := c.taken.Add(1) - 1
		if next >= int64(len(c.keys)) {
			return
		}
		value, _ := c.from.Loading().GetShared(c.keys[next]) // the real read will meet an error too
		c.charge(len(c.keys[next]) + len(value))
	}
}

func (c *aheadCall) hasBudget() bool { return c.bytes.Load() < c.maxBytes && !c.refused.Load() }

// charge borrows the bytes of a record, unless the call is still small.
func (c *aheadCall) charge(bytes int) {
	total := c.bytes.Add(int64(bytes))
	if total <= kv.LargeLoadBytes {
		return
	}
	granted := c.loader.tryLend(bytes)
	if !granted {
		c.refused.Store(true)
		return
	}
	c.lent.Add(int64(bytes))
}
