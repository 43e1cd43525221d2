package controller_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// fewShards is the number of data shards in these tests. With the meta shard, they need two rounds of moves.
const fewShards = 5

// newPairModel returns a cluster that was created with one node, and has gained a second.
func newPairModel(t *testing.T) *model {
	w := newSingleModel(t, fewShards)
	w.m.Settings.AutoSplit = false
	w.join()
	return w
}

// runSafely lets time pass, and checks that every shard has its only voter on the first node, or at least three.
func (w *model) runSafely(ticks int) {
	w.t.Helper()
	for range ticks {
		w.tick()
		for _, s := range w.m.Shards {
			if voters := s.Voters(); len(voters) < 3 && (len(voters) > 1 || voters[0].Node != 1) {
				w.t.Fatalf("%v has the voters %+v after %q", s.ID, voters, w.steps)
			}
		}
	}
}

// wantReplicas checks the number of replicas on the nodes 1, 2, and so on.
func (w *model) wantReplicas(want ...int) {
	w.t.Helper()
	got := make([]int, len(want))
	for i := range got {
		got[i] = w.replicas(katakv.NodeID(i + 1))
	}
	if !slices.Equal(got, want) {
		w.t.Fatalf("got %v replicas, want %v, after %q", got, want, w.steps)
	}
}

func (w *model) setState(id katakv.NodeID, state placement.NodeState) {
	w.t.Helper()
	w.change(placement.Change{SetNodeState: &placement.SetNodeState{ID: id, State: state}})
}

func TestNodeLostAtAnyPointOfGrowth(t *testing.T) {
	const all = fewShards + 1
	for _, lost := range []katakv.NodeID{2, 3} {
		for ticks := range 50 {
			w := newPairModel(t)
			w.runSafely(20)
			w.wantReplicas(all, 0)
			w.join()
			w.runSafely(ticks)
			w.down[lost] = true
			w.runSafely(50)
			w.setState(lost, placement.NodeDead)
			w.runSafely(50)
			w.join()
			w.runSafely(200)
			want := []int{all, all, all, all}
			want[lost-1] = 0
			w.wantReplicas(want...)
		}
	}
}

func TestDiscardedNodeDoesNotCountTowardGrowth(t *testing.T) {
	w := newPairModel(t)
	w.down[2] = true
	w.join()
	w.runSafely(100)
	w.wantReplicas(fewShards+1, 0, 0)
	w.change(placement.Change{RemoveNode: &placement.RemoveNode{ID: 2}})
	w.join()
	w.runSafely(200)
	w.wantReplicas(fewShards+1, 0, fewShards+1, fewShards+1)
}

func TestManyNodesJoinAtOnce(t *testing.T) {
	w := newPairModel(t)
	for range 4 {
		w.join()
	}
	w.runSafely(400)
	w.wantReplicas(3, 3, 3, 3, 3, 3)
}

func TestTwoNodesFollowTheOperator(t *testing.T) {
	w := newPairModel(t)
	w.change(placement.Change{BeginMove: &placement.BeginMove{Shard: 1, Source: 1, Target: 2}})
	w.settle()
	w.wantReplicas(fewShards, 1)
	w.setState(1, placement.NodeDraining)
	w.settle()
	w.wantReplicas(0, fewShards+1)
	w.setState(1, placement.NodeActive)
	w.settle()
	w.wantReplicas(0, fewShards+1)
	for replicas := 1; replicas <= 2; replicas++ {
		w.change(placement.Change{SetReplicas: &placement.SetReplicas{Replicas: replicas}})
		w.settle()
		each := replicas * (fewShards + 1) / 2
		w.wantReplicas(each, each)
	}
}

// TestGrowthOfEarlierRelease continues from maps that a controller of feature level 12 has left: shards on both nodes,
// and then some with two voters.
func TestGrowthOfEarlierRelease(t *testing.T) {
	w := newPairModel(t)
	for shard := range katakv.ShardID(3) {
		w.change(placement.Change{BeginMove: &placement.BeginMove{Shard: shard, Source: 1, Target: 2}})
	}
	w.settle()
	w.wantReplicas(3, 3)
	w.join()
	w.change(placement.Change{SetReplicas: &placement.SetReplicas{Replicas: 3}})
	w.change(placement.Change{BeginMove: &placement.BeginMove{Shard: 4, Target: 2}})
	w.settle()
	w.wantReplicas(fewShards+1, fewShards+1, fewShards+1)
}
