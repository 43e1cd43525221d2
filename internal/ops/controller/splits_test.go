package controller_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/placement"
)

// TestAutoSplit gives every slot the same weight, and lets the controller split what is too large.
func TestAutoSplit(t *testing.T) {
	w := newModel(t, 3, 12, 3)
	w.crash = 0.01
	w.limits = controller.Limits{Splits: placement.SplitLimits{Bytes: 700}, SplitPause: time.Second}
	w.restart()
	measure := func() {
		shards := map[katakv.ShardID]placement.Usage{}
		for i := range w.m.Shards {
			if s := &w.m.Shards[i]; s.Slots != nil {
				shards[s.ID] = placement.Usage{Bytes: int64(s.Slots.Len()), HalfBytes: s.Slots.First + katakv.Slot(s.Slots.Len()/2)}
			}
		}
		w.c.SetUsage(shards)
	}
	run := func(d time.Duration) {
		for end := w.now + d; w.now < end; {
			measure()
			w.tick()
			splitting := 0
			for i := range w.m.Shards {
				if w.m.Shards[i].Splitting {
					splitting++
				}
			}
			if splitting > 1 {
				t.Fatalf("%d splits at a time", splitting)
			}
		}
	}
	set := func(hold, auto bool) {
		if w.m.Settings.Hold != hold {
			w.change(placement.Change{SetHold: &placement.SetHold{Hold: hold}})
		}
		if w.m.Settings.AutoSplit != auto {
			w.change(placement.Change{SetAutoSplit: &placement.SetAutoSplit{AutoSplit: auto}})
		}
	}
	run(10 * time.Second)
	set(true, true)
	run(10 * time.Second)
	if got := len(w.m.Shards); got != 13 {
		t.Fatalf("%d shards, though none was to be split", got)
	}
	set(false, true)
	id := w.join()
	run(2 * time.Minute)
	w.settle()
	if got := len(w.m.Shards); got != 25 || w.replicas(id) == 0 { // of 683 slots at most, and the meta shard
		t.Errorf("%d shards, %d of them on the new node", got, w.replicas(id))
	}
}

// TestJoinDividesShares lets a fifth node join, for which twelve shards are too coarse.
func TestJoinDividesShares(t *testing.T) {
	w := newModel(t, 4, 12, 3)
	w.crash = 0.01
	id := w.join()
	w.settle()
	if got := len(w.m.Shards); got != 13 {
		t.Fatalf("%d shards, though none was to be split", got)
	}
	w.change(placement.Change{SetAutoSplit: &placement.SetAutoSplit{AutoSplit: true}})
	w.down[id] = true
	w.run(10 * time.Second)
	if got := len(w.m.Shards); got != 13 {
		t.Fatalf("%d shards: they were split while a node was down", got)
	}
	w.down[id] = false
	w.run(10 * time.Second)
	w.settle()
	leads := map[katakv.NodeID]int{}
	for i := range w.m.Shards[1:] {
		leads[w.m.Shards[1+i].Leader]++
	}
	if len(w.m.Shards) != 25 || len(leads) != 5 || slices.Max(slices.Collect(maps.Values(leads))) != 5 {
		t.Errorf("%d shards, of which nodes lead %v", len(w.m.Shards), leads)
	}
}

// TestSplitsAreAsForecast compares what a plan says with what the controller then does.
func TestSplitsAreAsForecast(t *testing.T) {
	for _, test := range []struct{ nodes, shards, joining, want int }{
		{3, 12, 1, 12}, {4, 12, 1, 24}, {3, 12, 4, 48}, {3, 12, 6, 24}, {4, 16, 1, 32}, {3, 1, 2, 32},
	} {
		w := newModel(t, test.nodes, test.shards, 3)
		w.change(placement.Change{SetAutoSplit: &placement.SetAutoSplit{AutoSplit: true}})
		for range test.joining {
			w.join()
		}
		forecast := placement.AfterSplits(w.m, nil, false)
		w.run(10 * time.Second)
		w.settle()
		if got := len(w.m.Shards) - 1; got != test.want || got != test.shards+len(forecast.Splits) {
			t.Errorf("%+v: got %d shards, after a forecast of %d splits", test, got, len(forecast.Splits))
		}
		if want := len(placement.Plan(forecast.Map)); w.moves != want {
			t.Errorf("%+v: got %d moves, after a forecast of %d", test, w.moves, want)
		}
	}
}
