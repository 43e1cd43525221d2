package sim_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/sim"
)

// TestGrowthFromOneNode runs without faults. The simulator checks where the voters are, and that no write is lost.
func TestGrowthFromOneNode(t *testing.T) {
	const shards = 2
	for name, test := range map[string]struct {
		steps []sim.GrowthStep
		moves int
	}{
		"the second node is discarded": {[]sim.GrowthStep{sim.Join, sim.Discard}, 0},
		"a third node joins":           {[]sim.GrowthStep{sim.Join, sim.Join}, shards + 1},
		"a wiped node rejoins":         {[]sim.GrowthStep{sim.Join, sim.Discard, sim.Rejoin, sim.Join}, shards + 1},
	} {
		p := quiet(1)
		o := &p.Options
		o.Nodes, o.Replicas, o.Shards, o.Controlled, o.Growth = 1, 1, shards, true, test.steps
		p.Safety = 20 * time.Second
		if r := carryOut(t, p); r.Moved != test.moves || r.Acknowledged < 1000 {
			t.Errorf("%s: got %d moves and %d acknowledged commands, want %d and at least 1000",
				name, r.Moved, r.Acknowledged, test.moves)
		}
	}
}
