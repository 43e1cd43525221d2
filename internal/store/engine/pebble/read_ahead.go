package pebble

import (
	"slices"
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/prefetch"
)

const (
	// Reading ahead and loading pay only if reads wait for the disk. Each one that does earns waitCredit, up to
	// maxAheadCredit. A key or an empty call costs 1, and asking the tables lookupCost. So both go on while one read in
	// about a hundred waits, and a core meets no more waits than that.
	waitCredit, maxAheadCredit, lookupCost = 256, 16 * waitCredit, 2
)

// aheadCredit decides whether keys are read ahead. Goroutines use it without a lock, so it may be off by a few reads.
type aheadCredit struct{ atomic.Int64 }

// earn is called for each read that waits for the disk.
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

// WaitsForDisk implements engine.Loader. It also says whether [Engine.Uncached] is worth calling.
func (e *Engine) WaitsForDisk() bool { return e.reads.ahead.Load() > 0 }

// Uncached returns those of a batch's keys that the cache of values lacks. It overwrites the slice.
func (e *Engine) Uncached(keys [][]byte) [][]byte {
	return slices.DeleteFunc(keys, func(key []byte) bool {
		value, _ := e.values.Peek(key)
		return value != nil
	})
}

// EndReadAhead must follow the read-ahead of so many keys. They use up credit and waits for the disk earn it, so
// read-ahead turns itself off when the data is in memory. Charged beforehand, a large batch would turn off its own. It
// pays for at most one wait, because its own waits have earned nothing beyond maxAheadCredit.
func (e *Engine) EndReadAhead(keys int) { e.reads.ahead.spend(min(max(keys, 1), waitCredit)) }

// Prefetch makes GetShared faster for those of the keys whose values are cached.
func (e *Engine) Prefetch(keys [][]byte) {
	for group := range slices.Chunk(keys, prefetch.Group) {
		e.values.Prefetch(group)
	}
}
