package controller

import (
	"cmp"
	"time"

	"github.com/katakv/katakv/internal/placement"
)

// Audit schedules the periodic comparison of replicas' checksums: it adds the shard that is due, if any, to [Effects].
// wall is the time since 1970. The audit period of the settings is divided into one interval for each shard, and a
// shard is due when its interval begins. Intervals are counted from 1970, so another controller continues where this
// one stopped. If the clock is changed, an audit may be skipped or repeated.
func (c *Controller) Audit(wall time.Duration) {
	if c.m == nil {
		return
	}
	every := cmp.Or(c.m.Settings.AuditEvery, placement.DefaultAuditEvery)
	shards := int64(len(c.m.Shards))
	interval := int64(wall) / max(int64(every)/shards, 1)
	if c.auditInterval != 0 && interval != c.auditInterval {
		c.out.Audit = append(c.out.Audit, c.m.Shards[interval%shards].ID)
	}
	c.auditInterval = interval
}

// replaceQuarantined begins the moves that replace quarantined replicas, before all other moves.
func (c *Controller) replaceQuarantined(d *pendingChanges) {
	if !d.m.Settings.Hold {
		c.beginMoves(d, placement.PlanRebuilds(d.m, c.currentMeasurements(d.m)))
	}
}
