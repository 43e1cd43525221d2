package controller_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

// loadedModel is a model whose shards have load, which real meters measure.
type loadedModel struct {
	*model
	rates map[katakv.ShardID]float64 // operations per second
	// noise is the standard deviation of the logarithm of a shard's rate in each interval.
	noise   float64
	reports []affinity.Report
	// actual has the shards that are not led by the node that the map names.
	actual map[katakv.ShardID]katakv.NodeID

	meter  usage.Meter
	counts map[katakv.ShardID]uint64
}

func newLoadedModel(t *testing.T, nodes, shards int) *loadedModel {
	t.Helper()
	return &loadedModel{
		model: newModel(t, nodes, shards, 3), rates: map[katakv.ShardID]float64{}, counts: map[katakv.ShardID]uint64{},
	}
}

// ledBy returns the data shards that a node should lead.
func (w *loadedModel) ledBy(node katakv.NodeID) []katakv.ShardID {
	return slices.DeleteFunc(w.m.DataShards(), func(id katakv.ShardID) bool { return w.m.Shard(id).Leader != node })
}

// heat gives the first shards of a node the rates, and returns those shards.
func (w *loadedModel) heat(node katakv.NodeID, rates ...float64) []katakv.ShardID {
	shards := w.ledBy(node)[:len(rates)]
	for i, id := range shards {
		w.rates[id] = rates[i]
	}
	return shards
}

// serve lets time pass under load, and returns how many changes the controller has made.
func (w *loadedModel) serve(d time.Duration) int {
	w.t.Helper()
	steps := len(w.steps)
	for end := w.now + d; w.now < end; {
		w.now += usage.Interval
		w.c.SetUsage(w.readMeter())
		for w.propose() {
			w.c.SetMap(w.m)
		}
	}
	return len(w.steps) - steps
}

func (w *loadedModel) readMeter() map[katakv.ShardID]placement.Usage {
	var replicas []usage.Replica
	for _, id := range w.m.DataShards() {
		w.counts[id] += uint64(w.rates[id] * usage.Interval.Seconds() * math.Exp(w.noise*w.rng.NormFloat64()))
		replicas = append(replicas, usage.Replica{Shard: id, Count: usage.Count{Reads: w.counts[id]}})
	}
	shards := map[katakv.ShardID]placement.Usage{}
	for _, row := range w.meter.Step(replicas) {
		shards[row.Shard] = placement.Usage{ReadsPerSecond: float64(row.Reads) / usage.Window.Seconds()}
	}
	return shards
}

// propose applies what the controller wants now, and reports whether there was anything.
func (w *loadedModel) propose() bool {
	w.t.Helper()
	sight := w.sight()
	sight.Reports = w.reports
	for i := range w.m.Shards {
		leader, differs := w.actual[w.m.Shards[i].ID]
		if !differs {
			leader = w.m.LeaderOf(&w.m.Shards[i])
		}
		sight.Leaders = append(sight.Leaders, leader)
	}
	w.c.SetMap(w.m)
	w.c.Tick(w.now, sight)
	changes := w.c.Effects().Propose
	for _, change := range changes {
		w.change(change)
		w.steps = append(w.steps, fmt.Sprint(w.now, ": ", change))
	}
	if len(changes) > 0 {
		w.c.Proposed(len(changes))
	}
	return len(changes) > 0
}

// peak returns the load of the busiest node.
func (w *loadedModel) peak() (most float64) {
	loads := map[katakv.NodeID]float64{}
	for id, rate := range w.rates {
		leader := w.m.Shard(id).Leader
		loads[leader] += rate
		most = max(most, loads[leader])
	}
	return most
}

func (w *loadedModel) wantPeak(when string, want float64) {
	w.t.Helper()
	if got := w.peak(); got > want {
		w.t.Errorf("%s: the busiest node has %.0f ops/s, want at most %.0f; steps: %q", when, got, want, w.steps)
	}
}

func (w *loadedModel) wantRest(when string, d time.Duration) {
	w.t.Helper()
	if n := w.serve(d); n > 0 {
		w.t.Errorf("%s: %d changes, the last ones %q", when, n, w.steps[len(w.steps)-min(n, 6):])
	}
}

func TestHistoryMatchesTheMeter(t *testing.T) {
	if got := placement.ReadingsPerWindow * usage.Interval; got != usage.Window {
		t.Errorf("the history assumes a window of %v, but it is %v", got, usage.Window)
	}
}

func TestBusyLeadersSpread(t *testing.T) {
	for _, size := range []struct{ nodes, shards int }{{3, 12}, {4, 16}, {5, 24}, {9, 36}, {30, 120}} {
		w := newLoadedModel(t, size.nodes, size.shards)
		w.wantRest("idle", time.Minute)
		w.heat(2, 1000, 1000, 1000)
		w.serve(45 * time.Second)
		w.wantPeak(fmt.Sprint(size), 1000)
		w.restart()
		w.wantRest("with a new controller", 15*time.Minute)
		clear(w.rates)
		w.wantRest("idle again", time.Minute)
		w.restart()
		w.wantRest("idle with a new controller", time.Minute)
	}
}

// No single exchange gains much here.
func TestManyWarmLeadersSpread(t *testing.T) {
	w := newLoadedModel(t, 3, 150)
	w.heat(1, slices.Repeat([]float64{100}, 50)...)
	w.serve(time.Minute)
	w.wantPeak("after a minute", 1.3*5000/3)
	w.serve(15 * time.Minute)
	w.wantPeak("in the end", 1.15*5000/3)
}

func TestLoadThatMovesNoLeader(t *testing.T) {
	for name, load := range map[string]func(w *loadedModel){
		"even": func(w *loadedModel) {
			for _, id := range w.m.DataShards() {
				w.rates[id] = 5000
			}
		},
		"light":         func(w *loadedModel) { w.heat(1, 100, 100, 100) },
		"one hot shard": func(w *loadedModel) { w.heat(1, 50_000, 1000, 1000) },
		"a burst": func(w *loadedModel) {
			w.heat(1, 50_000, 50_000, 50_000)
			w.serve(usage.Interval)
			clear(w.rates)
		},
		"on hold": func(w *loadedModel) {
			w.heat(1, 1000, 1000, 1000)
			w.change(placement.Change{SetHold: &placement.SetHold{Hold: true}})
		},
	} {
		w := newLoadedModel(t, 5, 16)
		w.serve(time.Minute)
		load(w)
		w.wantRest(name, 20*time.Minute)
	}
}

func TestLeadersRestForADay(t *testing.T) {
	zipf := func(w *loadedModel) {
		for rank, at := range w.rng.Perm(len(w.m.Shards) - 1) {
			w.rates[w.m.Shards[1+at].ID] = 10_000 / float64(rank+1)
		}
	}
	even := func(w *loadedModel) {
		for _, id := range w.m.DataShards() {
			w.rates[id] = 1000
		}
	}
	for _, seed := range require.Seeds(t, 1) {
		for _, test := range []struct {
			name  string
			nodes int
			noise float64
			load  func(*loadedModel)
		}{
			{"steady Zipf", 4, 0, zipf},
			{"noisy Zipf", 3, 0.3, zipf},
			{"even, on shards that do not divide evenly", 5, 0.5, even},
			{"four hot shards for three nodes", 3, 0.5, func(w *loadedModel) { w.heat(1, 1000, 1000, 1000, 1000) }},
		} {
			w := newLoadedModel(t, test.nodes, 12)
			w.rng, w.noise = rand.New(rand.NewPCG(seed, 3)), test.noise
			test.load(w)
			w.serve(time.Hour)
			w.wantRest(fmt.Sprintf("seed %d, %s", seed, test.name), 24*time.Hour)
		}
	}
}

func TestLoadDoesNotFightAvoidedNodes(t *testing.T) {
	for name, avoid := range map[string]func(w *loadedModel){
		"slow":        func(w *loadedModel) { w.reports = []affinity.Report{{Node: 3, Slow: true}} },
		"nearly full": func(w *loadedModel) { w.reports = []affinity.Report{{Node: 3, DiskNearlyFull: true}} },
		"down":        func(w *loadedModel) { w.down[3] = true },
	} {
		w := newLoadedModel(t, 3, 12)
		avoid(w)
		before := w.ledBy(3)
		// n2 leads a busy shard in place of n3, so it can take only one of n1's three.
		w.actual = map[katakv.ShardID]katakv.NodeID{w.heat(3, 1000)[0]: 2}
		w.heat(1, 1000, 1000, 1000)
		w.serve(time.Minute)
		w.wantPeak(name, 2000)
		if len(w.steps) != 2 || !slices.Equal(w.ledBy(3), before) {
			t.Errorf("n3 is %s: got the steps %q, want one swap between n1 and n2", name, w.steps)
		}
	}
}

func TestLoadDoesNotFightThePreferredNode(t *testing.T) {
	w := newLoadedModel(t, 3, 12)
	w.reports = []affinity.Report{{Node: 1, Active: true, Heard: true}}
	w.reports[0].Plain = 3000
	w.heat(1, 1000, 1000, 1000)
	w.serve(15 * time.Minute)
	if len(w.steps) != 1 || w.m.Preferred() != 1 {
		t.Fatalf("got the steps %q, want only that n1 is preferred", w.steps)
	}
	w.reports[0].Plain, w.reports[0].Other = 0, 3000
	w.serve(time.Minute)
	w.wantPeak("with cluster clients", 1000)
}

func TestPinnedLeadersStay(t *testing.T) {
	w := newLoadedModel(t, 3, 12)
	for i := range w.m.Nodes {
		w.m.Nodes[i].FeatureLevel = katakv.MaxFeatureLevel
	}
	w.serve(usage.Interval)
	hot := append(w.heat(1, 1000, 1000), w.heat(2, 1000)...)
	for _, id := range hot {
		w.change(placement.Change{SetLeader: &placement.SetLeader{Shard: id, Node: 1, Pin: true}})
	}
	w.restart()
	w.serve(15 * time.Minute)
	if led := w.ledBy(1); w.peak() != 3000 || len(led) != 4 {
		t.Errorf("n1 leads %v, want four shards with %v", led, hot)
	}
	for _, id := range hot {
		w.change(placement.Change{SetLeader: &placement.SetLeader{Shard: id, Pin: true}})
	}
	w.serve(usage.Interval)
	w.wantPeak("after the release", 1000)
}

func TestLeadersDoNotWaitForMovesThatCannotBegin(t *testing.T) {
	w := newLoadedModel(t, 3, 12)
	w.down[w.join()] = true
	w.heat(1, 1000, 1000, 1000)
	w.serve(time.Minute)
	if len(placement.Plan(w.m)) == 0 {
		t.Fatal("no move is waiting")
	}
	w.wantPeak("while moves wait", 1000)
}
