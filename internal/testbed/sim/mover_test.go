package sim_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/internal/testbed/sim"
)

// moving is a plan without faults in which replicas move all the time.
func moving(seed uint64) sim.Plan {
	p := quiet(seed)
	p.Options.Nodes, p.Options.Replicas = 5, 3
	p.Moves = sim.Moves{Every: time.Second, Joins: 1, Drains: 1}
	p.Safety = 20 * time.Second
	return p
}

func TestReplicasMoveUnderLoad(t *testing.T) {
	require.Integration(t) // many simulated runs
	for seed := uint64(1); seed <= 3; seed++ {
		moveUnderLoad(t, moving(seed))
	}
}

// TestControllerUnderLoad is the same with the real controller, which also puts everything where placement has it.
func TestControllerUnderLoad(t *testing.T) {
	require.Integration(t) // many simulated runs
	for seed := uint64(1); seed <= 3; seed++ {
		p := moving(seed)
		p.Options.Controlled = true
		moveUnderLoad(t, p)
	}
}

// moveUnderLoad carries out a plan whose clients must not notice that replicas move. Only who asks a node in the moment in
// which it is removed never gets an answer; a read is then not applied, a write unknown.
func moveUnderLoad(t *testing.T, p sim.Plan) {
	t.Helper()
	r := carryOut(t, p)
	if r.Moved < 5 || r.Acknowledged < 1000 || r.NotApplied+r.Unknown > p.Moves.Drains {
		t.Errorf("seed %d: %d moves, %d commands acknowledged, %d not applied, %d unknown",
			p.Options.Seed, r.Moved, r.Acknowledged, r.NotApplied, r.Unknown)
	}
}

func TestShardsSplitUnderLoad(t *testing.T) {
	require.Integration(t) // many simulated runs
	for seed := uint64(1); seed <= 3; seed++ {
		p := quiet(seed)
		p.Options.Shards = 1
		p.Moves = sim.Moves{Every: 300 * time.Millisecond, Splits: 8}
		r := carryOut(t, p)
		if r.Split < 4 || r.Acknowledged < 1000 || r.NotApplied+r.Unknown > 0 {
			t.Errorf("seed %d: %d splits, %d commands acknowledged, %d not applied, %d unknown",
				seed, r.Split, r.Acknowledged, r.NotApplied, r.Unknown)
		}
	}
}

// TestControllerSplits lets the real controller find out by itself what to split, and where.
func TestControllerSplits(t *testing.T) {
	require.Integration(t) // many simulated runs
	for seed := uint64(1); seed <= 3; seed++ {
		p := quiet(seed)
		p.Options.Shards, p.Options.Controlled, p.Safety = 1, true, 45*time.Second
		p.Options.Splits = placement.SplitLimits{Bytes: 100, Operations: 1, Shards: 2}
		r := carryOut(t, p)
		if r.Split != 5 || r.Acknowledged < 1000 || r.NotApplied+r.Unknown > 0 { // up to two a node
			t.Errorf("seed %d: %d splits, %d commands acknowledged, %d not applied, %d unknown",
				seed, r.Split, r.Acknowledged, r.NotApplied, r.Unknown)
		}
	}
}
