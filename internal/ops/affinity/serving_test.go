package affinity_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

// viewOf returns the view of n1, of five nodes. Each word of shards lists a shard's voters by digit, and after a plus
// sign its learners. The first is the meta shard. down lists the unreachable nodes.
func viewOf(shards, down string, edits ...func(*affinity.View)) *affinity.View {
	v := &affinity.View{Self: 1, Map: new(placement.Map)}
	for _, digit := range "12345" {
		id := katakv.NodeID(digit - '0')
		v.Map.Nodes = append(v.Map.Nodes, placement.Node{ID: id})
		v.Reports = append(v.Reports, affinity.Report{Node: id, Heard: !strings.ContainsRune(down, digit)})
	}
	for i, word := range strings.Fields(shards) {
		shard := placement.Shard{ID: katakv.ShardID(i)}
		voters, learners, _ := strings.Cut(word, "+")
		for j, digit := range voters + learners {
			shard.Replicas = append(shard.Replicas,
				placement.Replica{Node: katakv.NodeID(digit - '0'), Learner: j >= len(voters)})
		}
		v.Map.Shards = append(v.Map.Shards, shard)
	}
	for _, edit := range edits {
		edit(v)
	}
	return v
}

func electing(v *affinity.View)     { v.Leaderless = []katakv.ShardID{0, 1} }
func shuttingDown(v *affinity.View) { v.Reports[0].Leaving = true }

func TestServing(t *testing.T) {
	type phase struct {
		view  *affinity.View
		steps int
		want  affinity.Refusal // at each of them
	}
	const three, five, long = "123 123", "123 123 345 124", 1000
	healthy, alone, election := phase{viewOf(three, ""), 1, ""}, viewOf(three, "23"), viewOf(three, "3", electing)
	for name, phases := range map[string][]phase{
		"start": {
			{new(affinity.View), long, affinity.NoCluster},
			{alone, long, affinity.NoQuorum},
			{election, 5, affinity.NoLeader},
			healthy,
		},
		"failover":         {healthy, {election, 50, ""}, {viewOf(three, "3"), long, ""}},
		"brief suspicions": {healthy, {alone, 3, ""}, healthy, {alone, 3, ""}},
		"lost majority": {
			healthy, {alone, 3, ""}, {alone, long, affinity.NoQuorum}, {election, 5, affinity.NoLeader}, healthy,
		},
		"partition from the leader": {healthy, {election, 100, ""}, {election, long, affinity.NoLeader}, healthy},
		"new peers are down":        {{viewOf("1+23 1+23", "2345"), long, ""}, {viewOf("123 1+23", "2345"), long, ""}},
		"the only voter is down":    {{viewOf("123 2+13", "2"), long, affinity.NoQuorum}},
		"majority of five":          {{viewOf(five, "45"), long, ""}},
		"minority of five":          {{viewOf(five, "345"), long, affinity.NoQuorum}},
		"shutdown": {
			{viewOf(three, "", shuttingDown), 1, affinity.Stopping},
			{viewOf(three, "3", shuttingDown, func(v *affinity.View) { v.Reports[0].Postponed = true }), 1, ""},
		},
		"drained": {{
			viewOf("2 2", "", func(v *affinity.View) { v.Map.Nodes[0].State = placement.NodeDraining }),
			1, affinity.Drained,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			var s affinity.Serving
			for i, p := range phases {
				for step := range p.steps {
					if got := s.Step(p.view); got != p.want {
						t.Fatalf("phase %d, step %d: got %q, want %q", i, step, got, p.want)
					}
				}
			}
		})
	}
}

func TestTolerance(t *testing.T) {
	const three, long = "123 123", 100
	lag := func(v *affinity.View) { v.Lagging = []katakv.NodeID{3} }
	move := func(v *affinity.View) { v.Map.Shards[1].Move = new(placement.Move) }
	can, cannot := []bool{true}, []bool{false}
	var tolerance affinity.Tolerance
	for _, phase := range []struct {
		name  string
		view  *affinity.View
		steps int
		want  []bool
	}{
		{"joining", new(affinity.View), long, nil},
		{"copying", viewOf("123 1+23", "", move), 3, cannot},
		{"promoting", viewOf(three, "", move), long, nil},
		{"one copy of the map", viewOf("1 123", ""), long, nil},
		{"grown", viewOf(three, "45"), long, can},
		{"false suspicion", viewOf(three, "3"), 2, nil},
		{"election", viewOf(three, "", electing), 8, nil},
		{"burst", viewOf(three, "", lag), 8, nil},
		{"rebalancing", viewOf(three, "", move), long, nil},
		{"failure", viewOf(three, "3"), 3, cannot},
		{"lag is not reported yet", viewOf(three, ""), 2, nil},
		{"catching up", viewOf(three, "", lag), long, nil},
		{"caught up", viewOf(three, ""), 3, can},
		{"lasting lag", viewOf(three, "", lag), long, cannot},
		{"four of five voters", viewOf("12345 12345", "5"), 3, can},
		{"own shutdown", viewOf(three, "", shuttingDown), long, nil},
	} {
		var got []bool
		for range phase.steps {
			if tolerance.Step(phase.view) {
				got = append(got, tolerance.Survives)
			}
		}
		if !slices.Equal(got, phase.want) {
			t.Errorf("%s: got the verdicts %v, want %v", phase.name, got, phase.want)
		}
	}
}
