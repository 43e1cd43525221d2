package placement_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// splitCoarse carries out the splits of PlanShares until there are none.
func splitCoarse(t *testing.T, m *placement.Map) *placement.Map {
	t.Helper()
	for {
		splits := placement.PlanShares(m, placement.SplitLimits{})
		if len(splits) == 0 {
			return m
		}
		for _, split := range splits {
			m = apply(t, m, placement.Change{SplitShard: &split})
			m = apply(t, m, placement.Change{FinishSplit: &placement.FinishSplit{Shard: m.NextShard - 1}})
		}
	}
}

// busiestShare returns what the busiest node must lead of a map's equal shards, as a multiple of the mean.
func busiestShare(m *placement.Map) float64 {
	shards, nodes := len(m.Shards)-1, m.ActiveNodes()
	most := (shards + nodes - 1) / nodes
	return float64(most*nodes) / float64(shards)
}

func withNewNode(t *testing.T, m *placement.Map) *placement.Map {
	t.Helper()
	return apply(t, m, placement.Change{AddNode: &placement.AddNode{Token: fmt.Sprint(m.NextNode)}})
}

// withoutLastNode drains and removes the last node, and splits shards whenever the controller would.
func withoutLastNode(t *testing.T, m *placement.Map) *placement.Map {
	t.Helper()
	last := m.Nodes[len(m.Nodes)-1].ID
	m = splitCoarse(t, apply(t, m, setState(last, placement.NodeDraining)))
	m = placement.After(m, placement.Plan(m))
	return splitCoarse(t, apply(t, m, placement.Change{RemoveNode: &placement.RemoveNode{ID: last}}))
}

// TestSharesAreFair lets a cluster grow from three nodes, and counts the slots that each node leads. Shrinking it again
// then needs no split.
func TestSharesAreFair(t *testing.T) {
	m, rng := newMap(t, 3, placement.DefaultShards(3), 3), rand.New(rand.NewPCG(1, 9))
	for nodes := 4; nodes <= 20; nodes++ {
		m, _ = settle(t, rng, splitCoarse(t, withNewNode(t, m)))
		m = settleLeaders(t, m)
		led, least, most := map[katakv.NodeID]int{}, katakv.SlotCount, 0
		for i := range m.Shards {
			if s := &m.Shards[i]; s.Slots != nil {
				led[s.Leader] += s.Slots.Len()
				least, most = min(least, s.Slots.Len()), max(most, s.Slots.Len())
			}
		}
		if most > least+1 {
			t.Errorf("%d nodes: shards have from %d to %d slots", nodes, least, most)
		}
		for id, slots := range led {
			if share := float64(slots*nodes) / katakv.SlotCount; share > 1.25 {
				t.Errorf("%d nodes and %d shards: %v leads %.2f of its share", nodes, len(m.Shards)-1, id, share)
			}
		}
	}
	for shards := len(m.Shards); len(m.Nodes) > 3; {
		if m = withoutLastNode(t, m); len(m.Shards) != shards {
			t.Fatalf("shrinking to %d nodes: %d shards became %d", len(m.Nodes), shards-1, len(m.Shards)-1)
		}
	}
}

func TestShrinkingANewClusterSplitsNothing(t *testing.T) {
	for nodes := 4; nodes <= 16; nodes++ {
		m := newMap(t, nodes, placement.DefaultShards(nodes), 3)
		for len(m.Nodes) > 3 {
			m = withoutLastNode(t, m)
		}
		if got, want := len(m.Shards)-1, placement.DefaultShards(nodes); got != want {
			t.Errorf("%d nodes shrink to 3: %d shards became %d", nodes, want, got)
		}
	}
}

// TestEverySplitPays lets any number of nodes join at once.
func TestEverySplitPays(t *testing.T) {
	for _, shards := range []int{1, 5, 12, 16, 20, 24, 36} {
		m := apply(t, newMap(t, 3, shards, 3), placement.Change{SetAutoSplit: &placement.SetAutoSplit{AutoSplit: true}})
		for len(m.Nodes) < 70 {
			m = withNewNode(t, m)
			split := placement.AfterSplits(m, nil, false).Map
			before, after := busiestShare(m), busiestShare(split)
			pays := before > 1.1*after && len(split.Shards)-1 < 8*len(m.Nodes)
			if after > 1.25 || split != m && !pays {
				t.Errorf("%d nodes: %d shards became %d, and the busiest node's share of %.2f became %.2f",
					len(m.Nodes), shards, len(split.Shards)-1, before, after)
			}
		}
	}
}

// Twelve shards suit six nodes, and are too coarse for five.
func TestAbsentNodesCauseNoSplit(t *testing.T) {
	for _, state := range []placement.NodeState{placement.NodeDraining, placement.NodeDead} {
		m := apply(t, newMap(t, 6, 12, 3), setState(6, state))
		m = placement.After(m, placement.Plan(m))
		if got := len(splitCoarse(t, m).Shards) - 1; got != 12 {
			t.Errorf("a node is %v: got %d shards, want 12", state, got)
		}
		if got := len(splitCoarse(t, withNewNode(t, m)).Shards) - 1; got != 12 {
			t.Errorf("a node that is %v is replaced: got %d shards, want 12", state, got)
		}
		removed := apply(t, m, placement.Change{RemoveNode: &placement.RemoveNode{ID: 6}})
		if got := len(splitCoarse(t, removed).Shards) - 1; got != 24 {
			t.Errorf("a node that was %v is removed: got %d shards, want 24", state, got)
		}
	}
}
