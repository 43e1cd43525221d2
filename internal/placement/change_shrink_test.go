package placement_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

func shrink(keep katakv.NodeID) placement.Change {
	return placement.Change{Shrink: &placement.Shrink{Keep: keep}}
}

func TestShrinkLeavesOneNodeThatGrowsAgain(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		m := apply(t, apply(t, newMap(t, nodes, 6, 3), setState(3, placement.NodeDead)), shrink(2))
		if _, err := m.Apply(shrink(2)); !errors.Is(err, placement.ErrNoChange) {
			t.Errorf("a repetition: got %v, want no change", err)
		}
		refuse(t, m, shrink(1), "it is draining")
		m, _ = settle(t, rand.New(rand.NewPCG(1, 1)), m)
		for _, n := range m.Nodes {
			if n.ID != 2 {
				m = apply(t, m, placement.Change{RemoveNode: &placement.RemoveNode{ID: n.ID}})
			}
		}
		for _, token := range []string{"a", "b"} {
			m = apply(t, m, join(token))
		}
		if due := placement.PlanReplicas(m); due == nil || due.Replicas != 3 {
			t.Errorf("from %d nodes: got %v, want 3 replicas", nodes, due)
		}
	}
}

func TestShrinkRefusals(t *testing.T) {
	for want, prepare := range map[string]func(*placement.Map){
		"on hold":   func(m *placement.Map) { m.Settings.Hold = true },
		"s1 differ": func(m *placement.Map) { m.Shards[1].Replicas[0].Quarantined = true },
		"s2 differ": func(m *placement.Map) { m.Shards[2].Undecided = true },
	} {
		m := newMap(t, 3, 6, 3)
		prepare(m)
		refuse(t, m, shrink(m.Shards[1].Replicas[0].Node), want)
	}
	refuse(t, newMap(t, 3, 6, 3), shrink(4), "not in the map")
}
