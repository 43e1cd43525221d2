package simcheck

import (
	"fmt"
	"sort"
	"time"
)

// Caches checks what clients read from their own caches. The keys are counters that only grow: once an increment is
// acknowledged, and the time is over in which caches must hear of it, none may have a lower count. The zero value is
// ready to use.
type Caches struct {
	// counts has, for each key, the highest count that was acknowledged up to a time, by time.
	counts map[string][]acknowledged
}

type acknowledged struct {
	at    time.Duration
	count int64
}

// Acknowledged records that an increment was answered. Times never decrease.
func (c *Caches) Acknowledged(key string, count int64, at time.Duration) {
	if c.counts == nil {
		c.counts = make(map[string][]acknowledged)
	}
	known := c.counts[key]
	if n := len(known); n == 0 || known[n-1].count < count {
		c.counts[key] = append(known, acknowledged{at, count})
	}
}

// Read checks a count from a cache that must have heard of all that was acknowledged before a time.
func (c *Caches) Read(key string, count int64, heard time.Duration) error {
	known := c.counts[key]
	later := sort.Search(len(known), func(i int) bool { return known[i].at >= heard })
	if later > 0 && known[later-1].count > count {
		return fmt.Errorf("a cache has %d for %s, although %d was acknowledged at %v, long ago",
			count, key, known[later-1].count, known[later-1].at)
	}
	return nil
}
