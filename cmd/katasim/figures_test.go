package main

import (
	"context"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

// TestMain lets the test binary be the worker that its tests start.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "run" && os.Args[2] == "--worker" {
		os.Exit(run(context.Background(), os.Args[1:], os.Stdout, os.Stderr))
	}
	os.Exit(m.Run())
}

// What the simulation must show at its full size.
const (
	fullSeeds   = 2000
	fullRepeats = 20
)

func newSearch(t *testing.T, seeds int) *search {
	t.Helper()
	s := &search{from: require.Seed(t), seeds: seeds, workers: runtime.NumCPU()}
	s.severed = true
	return s
}

// TestSeeds goes through seeds in several processes.
func TestSeeds(t *testing.T) {
	full(t)
	sum := passSeeds(t, newSearch(t, fullSeeds))
	rate := float64(sum.acknowledged) / sum.simulated().Seconds()
	memory, pebble := sum.memory.speed(), sum.pebble.speed()
	require.Figure(t, "operations acknowledged in a simulated second", rounded(rate), "")
	require.Figure(t, "snapshots installed", float64(sum.installs), "")
	require.Figure(t, "times real time on a core, memory", rounded(memory), "")
	require.Figure(t, "times real time on a core, Pebble", rounded(pebble), "")
	if rate < minOperations {
		t.Errorf("only %.1f operations were acknowledged per simulated second", rate)
	}
}

// TestSimulatedMoves is TestSeeds for plans in each of which replicas move, and in most of which nodes join and leave.
func TestSimulatedMoves(t *testing.T) {
	full(t)
	s := newSearch(t, fullSeeds)
	s.moves = "yes"
	sum := passSeeds(t, s)
	require.Figure(t, "replicas moved", float64(sum.moved), "")
	if sum.moved < sum.passed {
		t.Errorf("%d replicas moved in %d seeds", sum.moved, sum.passed)
	}
}

// full skips what .ci/run does with the command itself, unless figures are measured.
func full(t *testing.T) {
	t.Helper()
	if !require.Full() {
		t.Skip(".ci/run does it, with katasim")
	}
	require.Integration(t)
}

// passSeeds goes through seeds and wants them to pass.
func passSeeds(t *testing.T, s *search) *tally {
	t.Helper()
	sum := &tally{}
	err := s.runAll(t.Context(), func(r *seedResult) bool {
		sum.add(r)
		if r.Error != "" {
			t.Errorf("seed %d: %s\n%s\nrepeat it with: katasim replay %d%s", r.Seed, r.Error, r.Plan, r.Seed, s.flags())
		}
		return true
	})
	require.Figure(t, "seeds passed", float64(sum.passed), "")
	require.Figure(t, "seeds failed", float64(sum.failed), "")
	require.Figure(t, "simulated time", rounded(sum.simulated().Hours()), "h")
	require.Figure(t, "faults", float64(sum.strikes), "")
	if err != nil || sum.passed+sum.failed != s.seeds {
		t.Fatalf("%d seeds passed, %d failed, of %d: %v", sum.passed, sum.failed, s.seeds, err)
	}
	return sum
}

func rounded(v float64) float64 { return float64(int(v*10+0.5)) / 10 }

// TestRepeatsInAnotherProcess carries seeds out in two processes with different numbers of processors.
func TestRepeatsInAnotherProcess(t *testing.T) {
	full(t)
	s := newSearch(t, fullRepeats)
	first, err := s.traceHashes(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	second, err := s.traceHashes(t.Context(), otherProcessors)
	if err != nil {
		t.Fatal(err)
	}
	if len(first) != fullRepeats {
		t.Fatalf("%d of %d seeds were answered for", len(first), fullRepeats)
	}
	for seed := range first {
		if !repeats(first, second, seed) {
			t.Errorf("seed %d: traces %016x and %016x", seed, first[seed], second[seed])
		}
	}
	require.Figure(t, "seeds with equal traces", float64(fullRepeats), "")
}

// TestMutants plants all bugs and wants them found.
func TestMutants(t *testing.T) {
	full(t)
	root, all, err := readMutants()
	if err != nil {
		t.Fatal(err)
	}
	huntAll(t, root, all)
}

// TestCollectionMutants plants those of lists, ranks, scripts and blocked clients.
func TestCollectionMutants(t *testing.T) {
	full(t)
	root, all, err := readMutants()
	if err != nil {
		t.Fatal(err)
	}
	huntAll(t, root, slices.DeleteFunc(all, func(m mutant) bool {
		kind, _, _ := strings.Cut(m.name, "-")
		return !slices.Contains([]string{"list", "rank", "script", "wait"}, kind)
	}))
}

// huntAll looks for mutants, and reports how many were found.
func huntAll(t *testing.T, root string, all []mutant) {
	t.Helper()
	h := hunt{from: require.Seed(t), seeds: mutantSeeds, finds: 1, workers: runtime.NumCPU()}
	h.severed = true
	if err := h.prepare(root, t.TempDir(), all); err != nil {
		t.Fatal(err)
	}
	finds, byTests := 0, 0
	if _, err := h.run(t.Context(), all, func(f *finding) {
		if f.verdict != found {
			t.Error(f.line())
			return
		}
		t.Log(f.line())
		finds++
		if f.test != "" {
			byTests++
		}
	}); err != nil {
		t.Fatal(err)
	}
	require.Figure(t, "mutants planted", float64(len(all)), "")
	require.Figure(t, "mutants found", float64(finds), "")
	require.Figure(t, "found by a Go test instead of a seed", float64(byTests), "")
}
