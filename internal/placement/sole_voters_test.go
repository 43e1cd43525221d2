package placement_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// grownMap returns the map of a cluster with one data shard, after nodes have joined its first.
func grownMap(t *testing.T, joining ...string) *placement.Map {
	t.Helper()
	m := newMap(t, 1, 1, 1)
	m.Growth.Replicas = 3
	for _, token := range joining {
		m = apply(t, m, join(token))
	}
	return m
}

func TestPlanWaitsForThreeNodes(t *testing.T) {
	m := grownMap(t, "a")
	if plan := placement.Plan(m); len(plan) > 0 || placement.Summarize(m, plan, nil).Minimum > 0 {
		t.Errorf("two nodes: got %v and %+v, want no moves", plan, placement.Summarize(m, plan, nil))
	}
	// 'katakv status --wait' relies on this plan until the controller has raised the replication factor.
	m = grownMap(t, "a", "b")
	want := []placement.BeginMove{
		{Shard: 0, Target: 2, SecondTarget: 3, Reason: placement.ReasonMissingReplica},
		{Shard: 1, Target: 2, SecondTarget: 3, Reason: placement.ReasonMissingReplica},
	}
	if got := placement.PairAdditions(m, placement.Plan(m)); !slices.Equal(got, want) {
		t.Errorf("three nodes: got %+v, want %+v", got, want)
	}
}

func TestSecondVoterOnlyIfBothNodesAreNeeded(t *testing.T) {
	m := grownMap(t, "a", "b")
	m = apply(t, m, placement.Change{SetReplicas: placement.PlanReplicas(m)})
	m = apply(t, m, setState(3, placement.NodeDead))
	if plan := placement.Plan(m); len(plan) > 0 {
		t.Errorf("all data on one node: got %v, want no moves", plan)
	}
	m = carryOut(t, m, placement.BeginMove{Shard: 1, Source: 1, Target: 2})
	if plan := placement.Plan(m); len(plan) != len(m.Shards) {
		t.Errorf("data on both nodes: got %v, want a second voter for each shard", plan)
	}
}

func TestMoveWithTwoTargets(t *testing.T) {
	pair := func(source, target, second katakv.NodeID) placement.Change {
		return placement.Change{BeginMove: &placement.BeginMove{Shard: 1, Source: source, Target: target, SecondTarget: second}}
	}
	m := grownMap(t, "a", "b")
	refuse(t, m, pair(1, 2, 3), "no source")
	refuse(t, m, pair(0, 2, 2), "two different nodes")
	refuse(t, m, pair(0, 2, 1), "already on n1")
	refuse(t, m, pair(0, 2, 4), "not in the map")

	m = apply(t, m, pair(0, 2, 3))
	for want, step := range map[int]func(*placement.Shard) placement.Change{1: cancel, 3: promote} {
		next := apply(t, m, step(m.Shard(1)))
		if s := apply(t, next, finish(next.Shard(1))).Shard(1); len(s.Replicas) != want || len(s.Voters()) != want {
			t.Errorf("got %+v, want %d voters", s.Replicas, want)
		}
	}
	if got := placement.PlanCancels(apply(t, m, setState(3, placement.NodeDead))); len(got) != 1 {
		t.Errorf("the second target is dead: got %v, want one cancellation", got)
	}
	m.Shard(1).Replicas[2].Learner = false
	if err := m.Validate(); err == nil {
		t.Error("a map is valid in which only one of the two targets votes")
	}
}
