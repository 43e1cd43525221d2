package affinity_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

// TestShutdown steps nodes in lockstep, which is when their claims collide. Every node has a replica of each shard.
func TestShutdown(t *testing.T) {
	type ids = []katakv.NodeID
	for _, test := range []struct {
		name                        string
		nodes, steps                int
		leaving, down, behind, want ids
	}{
		{name: "healthy", nodes: 3, steps: 1, leaving: ids{3}, want: ids{3}},
		{name: "a peer is down", nodes: 3, steps: 100, leaving: ids{3}, down: ids{1}},
		{name: "a peer is behind", nodes: 3, steps: 100, leaving: ids{3}, behind: ids{1}},
		{name: "two of three", nodes: 3, steps: 100, leaving: ids{2, 3}, want: ids{2}},
		{name: "four of five", nodes: 5, steps: 100, leaving: ids{2, 3, 4, 5}, want: ids{2, 3}},
		{name: "all nodes", nodes: 3, steps: 1, leaving: ids{1, 2, 3}, want: ids{1, 2, 3}},
		{name: "all running nodes", nodes: 3, steps: 31, leaving: ids{2, 3}, down: ids{1}, want: ids{2, 3}},
		{name: "brief partition", nodes: 3, steps: 30, leaving: ids{3}, down: ids{1, 2}},
		{name: "no fault tolerance", nodes: 2, steps: 1, leaving: ids{2}, want: ids{2}},
	} {
		m, err := placement.Bootstrap(1, make([]placement.Node, test.nodes), 1, placement.Settings{Replicas: test.nodes})
		if err != nil {
			t.Fatal(err)
		}
		reports, shutdowns := make([]affinity.Report, test.nodes), make([]affinity.Shutdown, test.nodes)
		for i, n := range m.Nodes {
			reports[i] = affinity.Report{Node: n.ID, Heard: !slices.Contains(test.down, n.ID)}
			reports[i].Leaving, shutdowns[i].Self = slices.Contains(test.leaving, n.ID), n.ID
		}
		var stopped ids
		for range test.steps {
			gossiped := slices.Clone(reports)
			for i, r := range gossiped {
				if r.Heard && r.Leaving && shutdowns[i].Step(m, gossiped, test.behind) {
					stopped, reports[i].Heard = append(stopped, r.Node), false
				}
				reports[i].Postponed = shutdowns[i].Postponed
			}
		}
		if !slices.Equal(stopped, test.want) {
			t.Errorf("%s: %v have stopped, want %v", test.name, stopped, test.want)
		}
	}
}
