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

// limitLoadSplits keeps the controller from splitting busy shards when more shards would not help. It applies while
// every node holds all data (see [placement.Map.SplitsOnDemand]), where a split adds no capacity and makes multi-slot
// commands slower. Unless this node's recent load would gain from a split, it clears HalfLoad in replicas: the
// controller splits a busy shard only at that slot.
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
