package core

import (
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/quota"
)

// NeedsUsages reports whether the core needs [Core.SetUsages]: all databases share a limit.
func (c *Core) NeedsUsages() bool {
	return c.clusterMap != nil && c.clusterMap.Settings.Limits[placement.AllDatabases].MaxBytes > 0
}

// SetUsages sets what the shards of the cluster hold. It keeps the slice, which must not change afterwards.
func (c *Core) SetUsages(all []quota.Usage) {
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
