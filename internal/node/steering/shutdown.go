package steering

import (
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/affinity"
)

// AwaitDispensable waits, after Leave, until the node can stop without costing a shard its quorum, but no longer than
// limit. It returns early with an error from failed.
func (d *Director) AwaitDispensable(limit time.Duration, failed <-chan error) error {
	defer d.postponed.Store(false)
	shutdown, logged := affinity.Shutdown{Self: d.cfg.Topology().Self}, false
	for start, claim := clock.Monotonic(), d.cfg.Machine.Announce(); clock.Monotonic()-start < limit; {
		select {
		case <-clock.After(affinity.ShutdownInterval):
		case err := <-failed:
			return err
		}
		// Confirmations are read before the reports, which then include the claim of any peer that has missed ours.
		behind := d.cfg.Machine.Unconfirmed(claim)
		for _, l := range d.cfg.Machine.Health().Lagging {
			behind = append(behind, l.Node)
		}
		if m, reports := d.Members(); shutdown.Step(m, reports, behind) {
			return nil
		}
		if d.postponed.Swap(shutdown.Postponed) != shutdown.Postponed {
			claim = d.cfg.Machine.Announce()
		}
		if !logged {
			logged = true
			d.cfg.Logger.Warn("shutdown is postponed because a quorum depends on this node: "+
				"run katakv status, and restore the nodes that are down", "limit", limit)
		}
	}
	d.cfg.Logger.Error("shutdown-quorum-wait has expired: shards may be unavailable until nodes return")
	return nil
}
