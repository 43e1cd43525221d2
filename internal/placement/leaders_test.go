package placement_test

import (
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv"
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
