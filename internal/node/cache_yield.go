package node

import (
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/engine/pebble"
)

// The caches yield once less than yieldBelow times their size is free in the account, and return above resumeAbove
// times. The margin is for the garbage between two collections.
const yieldBelow, resumeAbove = 2.0, 2.25

// cacheYield shrinks the engine's caches while requests and connections need their memory. The account's total is all
// that the kernel allows, so it includes the caches.
type cacheYield struct {
	memory     *account.Account
	engine     *pebble.Engine
	cacheBytes int64

	mu     sync.Mutex
	yields bool
}

// adjust is called regularly, and before a very large request runs.
func (c *cacheYield) adjust() {
	c.mu.Lock()
	defer c.mu.Unlock()
	free := float64(c.memory.Free()) / float64(c.cacheBytes)
	isShort := c.memory.Used() > int(c.cacheBytes/2) && (free < yieldBelow || c.yields && free < resumeAbove)
	// The measurement includes the caches, so they return only once there is room for all of them.
	unused := int64(c.memory.Unused())
	isShort = isShort || unused < 0 || c.yields && unused < c.cacheBytes
	if isShort != c.yields {
		c.yields = isShort
		c.engine.YieldCaches(isShort)
	}
}

// ObserveMemory is [account.Account.Observe], and makes the caches yield at once if memory is short.
func (n *Node) ObserveMemory(usedBytes int) {
	n.Memory.Observe(usedBytes)
	m := n.backend.Load()
	if m != nil && n.Memory.Unused() < 0 {
		m.caches.adjust()
	}
}

// A very large request waits up to maxFlushWait for the memtables of the last one, and checks them every flushPoll.
const maxFlushWait, flushPoll = 5 * time.Second, 5 * time.Millisecond

// makeRoom is called once a very large request has its reservation. If memory is short, the caches yield. The engine
// then finishes its work for the last such request, which no reservation covers.
func (n *Node) makeRoom() {
	m := n.backend.Load()
	if m == nil {
		return
	}
	m.caches.adjust()
	began := clock.Monotonic()
	m.engine.Hurry(func() bool {
		<-clock.After(flushPoll)
		return clock.Monotonic()-began < maxFlushWait
	})
}
