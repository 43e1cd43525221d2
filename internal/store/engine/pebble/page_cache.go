package pebble

import (
	"sync/atomic"
	"time"
)

const (
	// fullCredit is how many misses the page cache is allowed in each creditPeriod. So it still fills, and gets all
	// reads back once it has what they want.
	fullCredit, creditPeriod = 32, 100 * time.Millisecond

	// hitCredit is how many more misses a hit pays for: a page cache that answers over a sixth of the reads gets all.
	hitCredit = 5
)

// pageCache decides whether a read of a table goes through the kernel's page cache. With far more data than memory that
// cache answers few reads, and to fill and empty it takes a third of their processor time.
//
// Goroutines use it without a lock, so the credit may be off by a few reads.
type pageCache struct {
	machineBytes int64        // see Options.MachineBytes
	tableBytes   atomic.Int64 // of the open tables
	credit       atomic.Int64 // misses that are still allowed
	renewAt      atomic.Int64 // a time.Duration
}

// worthAsking reports whether the next read should go through the page cache. Tables that fit into memory are always
// read that way, so that the cache fills quickly after a start of the machine.
func (c *pageCache) worthAsking(now time.Duration) bool {
	if c.credit.Load() > 0 || c.machineBytes == 0 || c.tableBytes.Load() <= c.machineBytes {
		return true
	}
	if int64(now) < c.renewAt.Load() {
		return false
	}
	c.renewAt.Store(int64(now + creditPeriod))
	c.credit.Store(fullCredit)
	return true
}

// recordMiss takes credit, but leaves no debt.
func (c *pageCache) recordMiss() {
	if c.credit.Load() > 0 {
		c.credit.Add(-1)
	}
}

// recordHit adds credit. Once it is full, readers no longer write to memory that they share.
func (c *pageCache) recordHit() {
	if c.credit.Load() < fullCredit {
		c.credit.Add(hitCredit)
	}
}
