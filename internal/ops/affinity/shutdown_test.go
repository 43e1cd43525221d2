package affinity_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

type ids = []katakv.NodeID

// TestShutdown steps nodes in lockstep, which is when their claims collide. Every node has a replica of each shard.
func TestShutdown(t *testing.T) {
	const restart, teardown, delay = affinity.IntentRestart, affinity.IntentTeardown, 5 * time.Second
	for _, test := range []struct {
		name                        string
		nodes, steps                int
		leaving, down, behind, want ids
		intent                      affinity.Intent
		delay                       time.Duration
		repair                      int // the step at which the nodes that are down return
	}{
		{name: "healthy", nodes: 3, steps: 1, leaving: ids{3}, want: ids{3}},
		{name: "a peer is down", nodes: 3, steps: 100, leaving: ids{3}, down: ids{1}},
		{name: "a peer is behind", nodes: 3, steps: 100, leaving: ids{3}, behind: ids{1}},
		{name: "two of three", nodes: 3, steps: 100, leaving: ids{2, 3}, want: ids{2}},
		{name: "four of five", nodes: 5, steps: 100, leaving: ids{2, 3, 4, 5}, delay: delay, want: ids{2, 3}},
		{name: "all nodes", nodes: 3, steps: 1, leaving: ids{1, 2, 3}, want: ids{1, 2, 3}},
		{name: "all nodes restart", nodes: 3, steps: 100, leaving: ids{1, 2, 3}, intent: restart, want: ids{1}},
		{name: "all running nodes", nodes: 3, steps: 100, leaving: ids{2, 3}, down: ids{1}},
		{name: "all nodes, one long ago", nodes: 3, steps: 100, leaving: ids{1, 2, 3}, down: ids{1}},
		{name: "rollback", nodes: 3, steps: 100, leaving: ids{2, 3}, down: ids{1}, intent: restart},
		{name: "rollback and repair", nodes: 3, steps: 100, leaving: ids{2, 3}, down: ids{1}, intent: restart, repair: 50, want: ids{2}},
		{name: "teardown", nodes: 3, leaving: ids{2, 3}, down: ids{1}, intent: teardown, delay: delay, want: ids{2, 3}},
		{name: "orphaned pods stay", nodes: 3, steps: 100, leaving: ids{3}, down: ids{1}, intent: teardown},
		{name: "brief partition", nodes: 3, steps: 30, leaving: ids{3}, down: ids{1, 2}},
		{name: "no quorum is left", nodes: 3, steps: 31, leaving: ids{3}, down: ids{1, 2}, intent: restart, want: ids{3}},
		{name: "no fault tolerance", nodes: 2, leaving: ids{2}, want: ids{2}},
		{name: "delay without fault tolerance", nodes: 2, steps: 4, leaving: ids{2}, delay: delay},
		{name: "during the delay", nodes: 3, steps: 4, leaving: ids{3}, delay: delay},
		{name: "during the second delay", nodes: 3, steps: 54, leaving: ids{3}, down: ids{1}, repair: 50, delay: delay},
		{name: "after the second delay", nodes: 3, steps: 55, leaving: ids{3}, down: ids{1}, repair: 50, delay: delay, want: ids{3}},
	} {
		m, reports := replicatedEverywhere(t, test.nodes, test.down)
		shutdowns := make([]affinity.Shutdown, test.nodes)
		for i, n := range m.Nodes {
			reports[i].Leaving = slices.Contains(test.leaving, n.ID)
			shutdowns[i] = affinity.Shutdown{Self: n.ID, Delay: test.delay, Intent: test.intent}
		}
		var stopped ids
		for step := range test.steps + 1 {
			for _, id := range test.down {
				reports[id-1].Heard = test.repair > 0 && step >= test.repair
			}
			gossiped, now := slices.Clone(reports), time.Duration(step)*affinity.ShutdownInterval
			for i, r := range gossiped {
				if r.Heard && r.Leaving && shutdowns[i].Step(now, m, gossiped, test.behind) {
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

func replicatedEverywhere(t *testing.T, nodes int, down ids) (*placement.Map, []affinity.Report) {
	t.Helper()
	m, err := placement.Bootstrap(1, make([]placement.Node, nodes), 1, placement.Settings{Replicas: nodes})
	if err != nil {
		t.Fatal(err)
	}
	reports := make([]affinity.Report, nodes)
	for i, n := range m.Nodes {
		reports[i] = affinity.Report{Node: n.ID, Active: true, Heard: !slices.Contains(down, n.ID)}
	}
	return m, reports
}
