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
	p.Faults = []sim.Fault{{Name: "crash-in-indexer", Mean: 3 * time.Second}}
	r := sim.Run(p)
	must(t, r.Err)
	if got := r.Search; got.Searches < 100 || got.Crashes == 0 || got.Chunks == 0 || slices.Min(got.Jobs[:]) == 0 || r.Split == 0 || r.Moved == 0 {
		t.Errorf("got %+v with %d splits and %d moves, want some of each", got, r.Split, r.Moved)
	}
}

// In this plan the last move ends in an idle cluster, where no other change carries the news that its index is ready.
func TestReadyIndexIsGossipedInAnIdleCluster(t *testing.T) {
	p := sim.Draw(1060)
	p.Search()
	p.Safety = 20 * time.Second
	r := sim.Run(p)
	if must(t, r.Err); r.Moved == 0 {
		t.Error("no replica has moved")
	}
}
