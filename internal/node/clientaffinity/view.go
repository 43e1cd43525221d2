package clientaffinity

import (
	"slices"

	"github.com/katakv/katakv/internal/base/doze"
	"github.com/katakv/katakv/internal/ops/affinity"
)

// View returns what this node knows about the nodes and shards of its cluster.
func (d *Director) View() *affinity.View {
	health := d.cfg.Reactor.Health()
	v := &affinity.View{Self: d.cfg.Topology().Self, Map: health.Map, Leaderless: health.Leaderless}
	if v.Map != nil {
		v.Reports = d.cfg.Reactor.Liveness(v.Map).Reports
	}
	for _, l := range health.Lagging {
		if !slices.Contains(v.Lagging, l.Node) {
			v.Lagging = append(v.Lagging, l.Node)
		}
	}
	return v
}

// LogTolerance starts a goroutine that logs when the cluster can survive the failure of a node, and when it no longer
// can.
func (d *Director) LogTolerance(pace *doze.Gate) {
	d.cfg.Group.Start(func() {
		var tolerance affinity.Tolerance
		for pace.Sleep(d.ctx.Done(), affinity.ToleranceInterval) {
			switch v := d.View(); {
			case !tolerance.Step(v):
			case tolerance.Survives:
				d.cfg.Logger.Info("the cluster can survive the failure of a node")
			default:
				d.cfg.Logger.Warn("the cluster cannot survive the failure of a node: run katakv status",
					"nodes", len(v.Reports), "unreachable", v.Unreachable())
			}
		}
	})
}
