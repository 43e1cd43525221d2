package node

import (
	"runtime"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/usage"
)

// demand measures whether more shards would help this node's load.
type demand struct {
	meter usage.DemandMeter
	last  usage.Demand
}

// limitLoadSplits removes the split points for load from a node's measurements, if the cluster has shards on demand and
// there is no demand. The controller splits a busy shard only at such a point.
func (n *Node) limitLoadSplits(d *demand, replicas []usage.Replica) {
	m := n.Topology().Map
	if !m.SplitsOnDemand() {
		*d = demand{}
		return
	}
	activity := usage.Activity{
		At: clock.Monotonic(), CPU: clock.CPU(),
		Operations: n.survey.total(), MultiSlot: n.survey.multiSlot.Load(), Redirected: n.traffic.redirected.Load(),
	}
	for _, l := range n.backend.Load().loops {
		activity.Cores = append(activity.Cores, time.Duration(l.passes.sum.Load()))
	}
	now := d.meter.Step(activity, usage.Resources{
		Nodes: min(m.ActiveNodes(), m.Settings.Replicas), CPUs: runtime.GOMAXPROCS(0), Shards: len(m.Shards) - 1,
	})
	if now != d.last && now != usage.NoDemand && m.Settings.AutoSplit {
		n.cfg.Logger.Info("more shards would help this load: a shard is split if it is busy enough", "reason", now)
	}
	if d.last = now; now == usage.NoDemand {
		for i := range replicas {
			replicas[i].HalfLoad = 0
		}
	}
}
