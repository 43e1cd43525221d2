package controller_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// newSingleModel returns a cluster that was created with one node and default settings.
func newSingleModel(t *testing.T, threads int) *model {
	w := newModel(t, 1, threads, 1)
	w.m.Growth, w.m.Settings.AutoSplit = placement.Growth{Shards: true, Replicas: 3}, true
	w.m.FeatureLevel, w.m.Nodes[0].FeatureLevel = katakv.MaxFeatureLevel, katakv.MaxFeatureLevel
	w.crash = 0.01
	return w
}

// Earlier releases created one shard per write thread.
func TestGrowthFromOneNode(t *testing.T) {
	for threads, shards := range map[int]int{1: 12, 2: 12, 3: 12, 4: 12, 5: 15, 6: 12, 12: 12, 24: 24} {
		w := newSingleModel(t, threads)
		for i, want := range []struct{ shards, replicas int }{{threads, 1}, {threads, 1}, {threads, 3}, {shards, 3}} {
			if i > 0 {
				w.join()
			}
			w.run(10 * time.Second)
			w.settle()
			if got := len(w.m.Shards) - 1; got != want.shards {
				t.Fatalf("%d threads, %d nodes: got %d shards, want %d", threads, i+1, got, want.shards)
			}
			for _, s := range w.m.Shards[1:] {
				if extra := s.Slots.Len() - katakv.SlotCount/want.shards; len(s.Replicas) != want.replicas || extra < 0 || extra > 1 {
					t.Errorf("%d threads, %d nodes: %v has slots %v and %d replicas", threads, i+1, s.ID, s.Slots, len(s.Replicas))
				}
			}
		}
		if last := w.m.Shards[len(w.m.Shards)-1]; !w.m.HasReplicas(4) || (last.SplitReason != "") != (shards > threads) {
			t.Errorf("%d threads: the fourth node has no replica, or the reason %q is wrong", threads, last.SplitReason)
		}
	}
}

func TestReplacingLostNodeKeepsOneShard(t *testing.T) {
	w := newSingleModel(t, 1)
	w.join()
	w.join()
	w.run(10 * time.Second)
	w.down[3] = true
	w.run(5 * time.Second)
	w.join()
	w.run(10 * time.Second)
	w.setState(3, placement.NodeDead)
	w.run(10 * time.Second)
	w.wantReplicas(2, 2, 0, 2)
}

func TestGrowthKeepsChosenReplicas(t *testing.T) {
	w := newSingleModel(t, 1)
	w.change(placement.Change{SetReplicas: &placement.SetReplicas{Replicas: 1}})
	w.join()
	w.join()
	w.run(10 * time.Second)
	if got := w.m.Settings.Replicas; got != 1 {
		t.Errorf("got %d replicas, want 1", got)
	}
}

func TestLoadSplitsOnDemand(t *testing.T) {
	busy := placement.Usage{WritesPerSecond: 1e6, HalfLoad: 8000}
	large := placement.Usage{Bytes: 2 * placement.DefaultSplitBytes, HalfBytes: 8000}
	for _, test := range []struct {
		usage  placement.Usage
		splits int
	}{
		{large, 1},
		{busy, 1},
		{placement.Usage{WritesPerSecond: 1e6}, 0},
	} {
		m := newSingleModel(t, 1).m
		m.Settings.SplitBytes = placement.DefaultSplitBytes
		got := placement.PlanSplits(m, map[katakv.ShardID]placement.Usage{1: test.usage}, placement.SplitLimits{})
		if len(got) != test.splits || len(got) > 0 && got[0].Reason == "" {
			t.Errorf("%+v: got %+v, want %d splits", test.usage, got, test.splits)
		}
	}
}
