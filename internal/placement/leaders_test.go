package placement_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestLeadersFollowWeights(t *testing.T) {
	for _, seed := range require.Seeds(t, 400) {
		rng := rand.New(rand.NewPCG(seed, 5))
		nodes := make([]placement.Node, 1+rng.IntN(12))
		for i := range nodes {
			nodes[i].Weight = 1 + rng.IntN(9)
		}
		m, err := placement.Bootstrap(1, nodes, 1+rng.IntN(80), placement.Settings{Replicas: 1 + rng.IntN(min(5, len(nodes)))})
		if err != nil {
			t.Fatal(err)
		}
		if m.Settings.Replicas > 1 { // a single replica leads, whoever has it
			checkLeaders(t, m)
		}
	}
}

// Nodes that drain lead nothing as soon as somebody else can, long before their replicas have left.
func TestLeadersLeaveFirst(t *testing.T) {
	m := newMap(t, 4, 48, 3)
	m = apply(t, m, setState(2, placement.NodeDraining))
	plan := placement.PlanLeaders(m)
	m = settleLeaders(t, m)
	for _, s := range m.Shards {
		if s.Leader == 2 {
			t.Errorf("%v is still led by the node that drains", s.ID)
		}
	}
	if led := (48 + 1) / 4; len(plan) > 2*led {
		t.Errorf("%d leaders change, and only %d have to: %v", len(plan), led, plan)
	}
	checkLeads(t, m, []katakv.NodeID{1, 3, 4})
}

// checkLeads expects that the nodes lead equally many shards.
func checkLeads(t *testing.T, m *placement.Map, nodes []katakv.NodeID) {
	t.Helper()
	leads := map[katakv.NodeID]int{}
	for i := range m.Shards {
		leads[m.Shards[i].Leader]++
	}
	for _, n := range nodes {
		if fair := len(m.Shards) / len(nodes); leads[n] < fair || leads[n] > fair+1 {
			t.Errorf("leaders per node: %v", leads)
		}
	}
}

func pin(shard katakv.ShardID, node katakv.NodeID) placement.Change {
	return placement.Change{SetLeader: &placement.SetLeader{Shard: shard, Node: node, Pin: true}}
}

func TestPinnedLeader(t *testing.T) {
	m := newMap(t, 4, 12, 3)
	node := m.Shard(1).Replicas[slices.IndexFunc(m.Shard(1).Replicas,
		func(r placement.Replica) bool { return r.Node != m.Shard(1).Leader })].Node
	m.FeatureLevel = feature.PinnedLeaders - 1
	if _, err := m.Apply(pin(1, node)); err == nil || !strings.Contains(err.Error(), "feature level") {
		t.Errorf("below the feature level: got %v", err)
	}
	for i := range m.Nodes {
		m.Nodes[i].FeatureLevel = feature.PinnedLeaders
	}
	m.FeatureLevel = feature.PinnedLeaders
	other := m.Shard(1).Leader
	m = settleLeaders(t, apply(t, m, pin(1, node)))
	checkLeads(t, m, []katakv.NodeID{1, 2, 3, 4})
	leads := func(m *placement.Map) bool { return m.LeaderOf(m.Shard(1)) == node }

	if !leads(apply(t, m, placement.Change{SetPreferred: &placement.SetPreferred{Node: other}})) {
		t.Error("the preferred node overrides the pin")
	}
	if !leads(apply(t, m, placement.Change{SetLeader: &placement.SetLeader{Shard: 1, Node: other}})) {
		t.Error("a late change of the controller overrides the pin")
	}
	draining := settleLeaders(t, apply(t, m, setState(node, placement.NodeDraining)))
	if leads(draining) {
		t.Error("a draining node leads")
	}
	if _, err := draining.Apply(pin(1, node)); err == nil {
		t.Error("a leader was pinned to a draining node")
	}
	if !leads(apply(t, draining, setState(node, placement.NodeActive))) {
		t.Error("the pin has not survived a cancelled drain")
	}
	drained, _ := settle(t, rand.New(rand.NewPCG(1, 1)), draining)
	if got := drained.Shard(1).Pinned; got != 0 {
		t.Errorf("after its replica has moved, the leader is pinned to %v", got)
	}
	if got := apply(t, m, pin(1, 0)).Shard(1); got.Pinned != 0 || got.Leader != node {
		t.Errorf("after the release: got %+v", got)
	}
}

// spreadByLoad gives the shards steady Zipf-distributed load, and makes the exchanges that follow. After each, the
// numbers of leaders must be balanced.
func spreadByLoad(t testing.TB, rng *rand.Rand, m *placement.Map) *placement.Map {
	t.Helper()
	facts := zipfLoad(rng, m)
	for range 100 {
		plan := placement.PlanLeadersByLoad(m, facts)
		if len(plan) == 0 {
			return m
		}
		for _, exchange := range plan {
			for _, l := range exchange {
				m = apply(t, m, placement.Change{SetLeader: &l})
			}
			if undo := placement.PlanLeaders(m); len(undo) > 0 {
				t.Fatalf("after %v, balancing by number plans %v", exchange, undo)
			}
		}
	}
	t.Fatal("the leaders do not come to rest")
	return nil
}

func zipfLoad(rng *rand.Rand, m *placement.Map) placement.LeaderFacts {
	usage := map[katakv.ShardID]placement.Usage{}
	for rank, at := range rng.Perm(len(m.Shards) - 1) {
		usage[m.Shards[1+at].ID] = placement.Usage{ReadsPerSecond: 1e6 / float64(rank+1)}
	}
	facts := placement.LeaderFacts{History: &placement.LoadHistory{}}
	for range 120 {
		facts.History.Record(m, usage)
	}
	return facts
}

func TestNumbersNeverUndoLoad(t *testing.T) {
	changed := 0
	for _, seed := range require.Seeds(t, 300) {
		rng := rand.New(rand.NewPCG(seed, 6))
		m := settleLeaders(t, drawMap(t, rng, 10, 40))
		if spreadByLoad(t, rng, m) != m {
			changed++
		}
	}
	if changed == 0 {
		t.Error("no leader has moved for its load")
	}
}

func BenchmarkPlanLeadersByLoad(b *testing.B) {
	m := newMap(b, 200, 10_000, 3)
	facts := zipfLoad(rand.New(rand.NewPCG(1, 6)), m)
	for b.Loop() {
		placement.PlanLeadersByLoad(m, facts)
	}
}
