package placement_test

import (
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestAfterIsWhereThePlanLeads(t *testing.T) {
	for _, seed := range require.Seeds(t, 300) {
		rng := rand.New(rand.NewPCG(seed, 4))
		m := drawMap(t, rng, 9, 12)
		if m.ActiveNodes() == 0 {
			continue
		}
		plan := placement.Plan(m)
		// Some of the moves are under way.
		for _, b := range plan[:rng.IntN(len(plan)+1)] {
			if next, err := m.Apply(placement.Change{BeginMove: &b}); err == nil {
				m = next
			}
		}
		plan = placement.Plan(m)
		after := placement.After(m, plan)
		if err := after.Validate(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		checkPlaced(t, after)
		if left, leaders := placement.Plan(after), placement.PlanLeaders(after); len(left)+len(leaders) > 0 {
			t.Fatalf("seed %d: still to do: %v, %v", seed, left, leaders)
		}
		checkSummary(t, placement.Summarize(m, plan, nil))
	}
}

func checkSummary(t *testing.T, s placement.Summary) {
	t.Helper()
	if s.Minimum > s.Moves {
		t.Fatalf("%d moves, and no plan can do with less than %d", s.Moves, s.Minimum)
	}
	for _, n := range s.Nodes {
		if n.Before.Replicas+n.Arrive-n.Leave != n.After.Replicas {
			t.Fatalf("the numbers of a node do not fit: %+v", n)
		}
	}
}

func TestSummary(t *testing.T) {
	m := newMap(t, 3, 47, 3)
	m = apply(t, m, join("d"))
	s := placement.Summarize(m, placement.Plan(m), nil)
	if s.Moves != 36 || s.Minimum != 36 {
		t.Errorf("got %+v, want 36 moves", s)
	}
	want := placement.NodeChange{ID: 4, Arrive: 36, After: placement.Load{Replicas: 36, Leads: 12}}
	if s.Nodes[3] != want {
		t.Errorf("got %+v, want %+v", s.Nodes[3], want)
	}
	if s.Nodes[0].Before != (placement.Load{Replicas: 48, Leads: 17}) || s.Nodes[0].Leave != 12 {
		t.Errorf("got %+v", s.Nodes[0])
	}
}
