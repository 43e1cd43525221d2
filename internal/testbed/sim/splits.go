package sim

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// replicaSplitOff follows a new replica that a split has created.
func (w *witness) replicaSplitOff(meta *inventory.ShardMeta) {
	m, at := simcheck.Member{Shard: meta.Shard, Replica: meta.Replica}, positionOf(&meta.Meta)
	if w.hasState[m.Shard] {
		w.report(w.durability.Synced(m, simcheck.Update{Snapshot: &at, HardState: true, Term: at.Term}))
		w.report(w.progress.DurableState(m, at.Index))
	} else {
		w.bootstrapped([]inventory.ShardMeta{*meta})
	}
	w.report(w.logs.Restart(m, at, nil))
}

// splitShard splits a random shard at a random slot.
func (m *mover) splitShard(n *Node) {
	var shards []*placement.Shard
	for i := range n.savedMap.Shards {
		if s := &n.savedMap.Shards[i]; s.Slots != nil && s.Slots.Len() > 1 {
			shards = append(shards, s)
		}
	}
	s := shards[m.rng.IntN(len(shards))]
	m.change(n, placement.Change{SplitShard: &placement.SplitShard{
		Shard: s.ID, Configured: s.Configured, At: s.Slots.First + 1 + katakv.Slot(m.rng.IntN(s.Slots.Len()-1)),
	}}, func() {})
	m.split++
}

// finishSplit marks a split as finished once the new shard has a leader.
func (m *mover) finishSplit(n *Node, s *placement.Shard) {
	b := &router.Batch{Calls: []router.Call{{Operation: internode.AskShardStatus(s.ID)}}}
	n.Execute(b, func() {
		if status, err := internode.DecodeShardStatus(&b.Calls[0].Reply); err == nil &&
			status.Configured == s.Configured {
			m.change(n, placement.Change{FinishSplit: &placement.FinishSplit{Shard: s.ID}}, func() {})
		}
	})
}

// newest returns the newest map of any node.
func (c *Cluster) newest() *placement.Map {
	return slices.MaxFunc(c.nodes, func(a, b *Node) int {
		return int(a.savedMap.Epoch) - int(b.savedMap.Epoch)
	}).savedMap
}

// splits returns how many shards have been split off from others.
func (c *Cluster) splits() int {
	done := 0
	for _, s := range c.newest().Shards {
		if s.Parent != 0 && !s.Splitting {
			done++
		}
	}
	return done
}
