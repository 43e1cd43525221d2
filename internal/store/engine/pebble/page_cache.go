package pebble

import (
	"sync/atomic"
	"time"
)

const (
	// fullCredit is how many misses the page cache is allowed in each creditPeriod. These let the cache fill, so that
	// all reads return to it once it holds the data that they need.
	fullCredit, creditPeriod = 32, 100 * time.Millisecond

	// hitCredit is how many more misses a hit pays for: a page cache that answers over a sixth of a table's reads
	// gets all of them.
	hitCredit = 5
)

// pageCache decides whether a read of a table goes through the kernel's page cache or uses direct I/O. With far more
// data than memory that cache answers few reads, and filling and evicting it takes a third of their CPU time. The
// decision follows a credit, which hits raise and misses lower.
//
// Each table earns its own. A command on a collection reads a record, of which there are few, and then an element. With
// one credit, the hits of the records would send all reads of elements through the cache, where they miss.
//
// Goroutines use it without a lock, so the credit may be off by a few reads.
type pageCache struct {
	machineBytes int64        // see Options.MachineBytes
	tableBytes   atomic.Int64 // of the open tables
	credit       missCredit   // for tables that have none
	renewAt      atomic.Int64 // a time.Duration
}

// missCredit is how many misses of the page cache are still allowed.
type missCredit struct{ atomic.Int64 }

// shouldUse reports whether the next read of a table should go through the kernel's page cache instead of using
// direct I/O. It should while there is credit, which cache hits earn and misses use up. Tables that fit into memory
// are always read through the cache, so that it fills quickly after a reboot.
func (c *pageCache) shouldUse(table *missCredit, now time.Duration) bool {
	hasCredit := table.Load() > 0 || c.credit.Load() > 0
	if hasCredit || c.machineBytes == 0 || c.tableBytes.Load() <= c.machineBytes {
		return true
	}
	if int64(now) < c.renewAt.Load() {
		return false
	}
	// Renew the credit periodically. Without some reads, the cache could never fill and earn credit by hits.
	c.renewAt.Store(int64(now + creditPeriod))
	c.credit.Store(fullCredit)
	return true
}

// recordMiss takes credit from the table, or else from the common credit. It leaves no debt.
func (c *pageCache) recordMiss(table *missCredit) {
	switch {
	case table.Load() > 0:
		table.Add(-1)
	case c.credit.Load() > 0:
		c.credit.Add(-1)
	}
}

// recordHit adds to a table's credit unless that is full. A hit then writes nothing, which avoids contention between
// CPUs.
func (c *missCredit) recordHit() {
	if c.Load() < fullCredit {
		c.Add(hitCredit)
	}
}
