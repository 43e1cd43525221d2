package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/sim"
)

// The checker proves little unless searches succeed while all kinds of jobs run and are interrupted.
func TestSearchesMeetJobsCrashesAndSplits(t *testing.T) {
	p := quiet(1)
	p.Moves = sim.Moves{Every: time.Second, Splits: 2}
	p.Search()
	p.Options.Nodes, p.Options.Shards, p.Safety = 4, 2, 20*time.Second
	p.Options.Search = sim.Search{MemoryBytes: 512 << 10, Speed: 4, MaxDelay: time.Millisecond, Keys: 200, Think: 100 * time.Millisecond}
	p.Faults = []sim.Fault{{Name: "crash-in-indexer", Mean: 500 * time.Millisecond}}
	r := sim.Run(p)
	must(t, r.Err)
	if got := r.Search; got.Searches < 100 || got.Crashes == 0 || got.Chunks == 0 || slices.Min(got.Jobs[:]) == 0 || r.Split == 0 || r.Moved == 0 {
		t.Errorf("got %+v with %d splits and %d moves, want some of each", got, r.Split, r.Moved)
	}
}

// The last moves end in an idle cluster, where no other change carries the news that their indexes are ready.
func TestReadyIndexesAreGossipedInAnIdleCluster(t *testing.T) {
	for seed := uint64(4); seed < 8; seed++ {
		p := quiet(seed)
		p.Moves = sim.Moves{Every: 200 * time.Millisecond}
		p.Search()
		p.Options.Nodes, p.Options.Shards, p.Options.Replicas, p.Options.Controlled = 3, 2, 1, true
		p.Faults, p.Safety = nil, 4*time.Second
		if r := sim.Run(p); r.Err != nil || r.Moved == 0 {
			t.Errorf("seed %d: %d moves, %v", seed, r.Moved, r.Err)
		}
	}
}

// In this plan a link stays cut between a shard's leader, which lacks a definition, and the leader of the definitions.
func TestLeaderThatCannotReadDefinitionsHandsOver(t *testing.T) {
	p := sim.Draw(267060089860665)
	p.Search()
	if p.Severed != sim.SeveredLink {
		t.Fatalf("the plan has %v, want a cut link", p.Severed)
	}
	must(t, sim.Run(p).Err)
}
