package core

import (
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/quota"
)

// NeedsUsages reports whether the core needs [Core.SetUsages]: all databases share one memory limit.
func (c *Core) NeedsUsages() bool {
	return c.clusterMap != nil && c.clusterMap.Settings.Limits[placement.AllDatabases].MaxBytes > 0
}

// SetUsages passes the sizes of all shards of the cluster to the replicas. Leaders decide by them whether to evict keys
// for a memory limit that all databases share. The core keeps the slice, which must not change afterwards.
func (c *Core) SetUsages(all []quota.Usage) {
	// The slices are immutable, so the same slice means that nothing has changed.
	if len(all) == len(c.usages) && (len(all) == 0 || &all[0] == &c.usages[0]) {
		return
	}
	c.usages = all
	for _, m := range c.ordered {
		if m.SetUsages(all); !m.dirty && m.HasWork() {
			c.markDirty(m)
		}
	}
}
