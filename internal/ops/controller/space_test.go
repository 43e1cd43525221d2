package controller_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

const gib = 1 << 30

// newMeasuredModel returns a cluster at the newest level, with disks of 100 GiB and shards of 1 GiB.
func newMeasuredModel(t *testing.T, nodes, shards int) *model {
	t.Helper()
	w := newModel(t, nodes, shards, 3)
	w.m.FeatureLevel = katakv.MaxFeatureLevel
	for i := range w.m.Nodes {
		w.m.Nodes[i].FeatureLevel = katakv.MaxFeatureLevel
	}
	w.disks, w.sizes = map[katakv.NodeID]int64{}, map[katakv.ShardID]int64{katakv.MetaShard: 0}
	for _, id := range w.m.DataShards() {
		w.sizes[id] = gib
	}
	return w
}

// measure returns what the nodes report. A disk has the replicas that have caught up.
func (w *model) measure() placement.Measurements {
	ms := placement.Measurements{Full: w.full}
	if w.sizes == nil {
		return ms
	}
	ms.Sizes, ms.Nodes = w.sizes, map[katakv.NodeID]placement.NodeSpace{}
	for _, n := range w.m.Nodes {
		space := placement.NodeSpace{Disk: placement.Disk{FreeBytes: 100*gib + w.disks[n.ID], ReserveBytes: gib}}
		for i := range w.m.Shards {
			s := &w.m.Shards[i]
			if r, ok := s.ReplicaOn(n.ID); ok && (!r.Learner || w.ready[r.ID]) {
				space.DataBytes, space.FreeBytes = space.DataBytes+w.sizes[s.ID], space.FreeBytes-w.sizes[s.ID]
				space.Stored = append(space.Stored, s.ID)
			}
		}
		if space.IsShort() {
			ms.Full = append(ms.Full, n.ID)
		}
		ms.Nodes[n.ID] = space
	}
	return ms
}

// copies returns the progress of the copies to crashing nodes: they start again every few seconds.
func (w *model) copies() map[katakv.ShardID]wire.Copy {
	copies := map[katakv.ShardID]wire.Copy{}
	for _, move := range w.m.RunningMoves() {
		if w.crashing[move.Target] {
			sent := w.now%(3*time.Second) + w.now/1000 // a little more each time
			copies[move.Shard] = wire.Copy{Shard: move.Shard, Node: move.Target, Sent: uint64(sent)}
		}
	}
	return copies
}

func (w *model) countSteps(text string) (count int) {
	for _, step := range w.steps {
		if strings.Contains(step, text) {
			count++
		}
	}
	return count
}

func (w *model) declareDead(id katakv.NodeID) {
	w.t.Helper()
	w.down[id] = true
	w.change(placement.Change{SetNodeState: &placement.SetNodeState{ID: id, State: placement.NodeDead}})
}

func TestRepairAvoidsCrashingNode(t *testing.T) {
	for _, lead := range []time.Duration{0, time.Second, time.Minute} {
		w := newMeasuredModel(t, 4, 16)
		id := w.join()
		w.crashing = map[katakv.NodeID]bool{id: true}
		w.run(lead)
		w.declareDead(2)
		w.run(90 * time.Second)
		if got := w.replicas(2); got > 0 {
			t.Fatalf("the new node has crashed for %v: %d replicas are not rebuilt: %q", lead, got, w.steps)
		}
		w.crashing = nil
		w.settle()
		if got := w.replicas(id); got < 12 {
			t.Errorf("the new node has %d replicas once it works, want 12 or 13", got)
		}
	}
}

// The repairs of some shards fit only on the crashing node. The others must not wait behind them.
func TestStalledRepairsHoldUpNoOthers(t *testing.T) {
	w := newMeasuredModel(t, 4, 32)
	w.disks[4] = -70 * gib // no room
	id := w.join()
	w.crashing = map[katakv.NodeID]bool{id: true}
	w.declareDead(2)
	w.run(3 * time.Minute)
	for i := range w.m.Shards {
		s := &w.m.Shards[i]
		_, needsRepair := s.ReplicaOn(2)
		_, isOnFullDisk := s.ReplicaOn(4)
		if needsRepair && isOnFullDisk {
			t.Errorf("%v is not repaired, although it fits on n1 or n3: %+v", s.ID, s.Replicas)
		}
	}
}

func TestCancelledRepairBeginsAgainAtOnce(t *testing.T) {
	w := newMeasuredModel(t, 4, 48)
	w.crashing = map[katakv.NodeID]bool{w.join(): true}
	w.declareDead(2)
	for w.countSteps("cancel") == 0 {
		w.tick()
	}
	w.run(20 * time.Second)
	if got := w.replicas(2); got > 0 {
		t.Errorf("%d replicas are not rebuilt", got)
	}
}

func TestStalledRepairWithoutAlternativeGoesOn(t *testing.T) {
	w := newMeasuredModel(t, 3, 12)
	w.declareDead(2)
	w.crashing = map[katakv.NodeID]bool{w.join(): true}
	w.run(5 * time.Minute)
	if got := w.countSteps("cancel"); got > 0 || w.moves == 0 {
		t.Errorf("%d of %d moves were cancelled", got, w.moves)
	}
}

func TestRepairComesBeforeBalance(t *testing.T) {
	w := newMeasuredModel(t, 6, 24)
	w.join()
	w.join()
	w.declareDead(2)
	for w.replicas(2) > 0 {
		w.tick()
		running := w.m.RunningMoves()
		repairing := slices.DeleteFunc(slices.Clone(running), func(b placement.BeginMove) bool { return b.Source != 2 })
		if len(running) > len(repairing) && w.replicas(2) > len(repairing) {
			t.Fatalf("%v run while repairs wait", running)
		}
	}
}

func TestCopyToShortDiskIsCancelled(t *testing.T) {
	w := newMeasuredModel(t, 4, 16)
	id := w.join()
	w.crashing = map[katakv.NodeID]bool{id: true} // so that the copies take their time
	w.run(time.Second)
	w.disks[id] = -99 * gib
	w.run(5 * time.Second)
	if w.moves == 0 || w.replicas(id) > 0 {
		t.Errorf("after %d moves, the full disk has %d replicas", w.moves, w.replicas(id))
	}
}

func TestRepairBeginsOnceThereIsSpace(t *testing.T) {
	w := newMeasuredModel(t, 4, 12)
	for id := range katakv.NodeID(4) {
		w.disks[id+1] = -88 * gib
	}
	w.declareDead(4)
	w.run(time.Minute)
	if got := w.replicas(4); got != 6 {
		t.Fatalf("%d replicas wait, want 6 of 9", got)
	}
	clear(w.disks)
	w.run(time.Minute)
	if got := w.replicas(4); got > 0 {
		t.Errorf("%d replicas wait on larger disks", got)
	}
}

// Sizes vary by a tenth and other files by a twentieth of a disk, at each measurement. Controllers are replaced.
func TestReplicasStayPutForADay(t *testing.T) {
	for name, test := range map[string]struct {
		size func(rank int) int64
		disk func(node int) int64
	}{
		"alike":         {func(int) int64 { return gib }, func(int) int64 { return 0 }},
		"skewed shards": {func(rank int) int64 { return 8 * gib / int64(rank) }, func(int) int64 { return 0 }},
		"unequal disks": {func(int) int64 { return gib }, func(node int) int64 { return int64(node%3) * 100 * gib }},
	} {
		w := newMeasuredModel(t, 4, 24)
		w.join()
		w.join()
		live := func(d time.Duration) {
			for end := w.now + d; w.now < end; {
				w.sizes = map[katakv.ShardID]int64{katakv.MetaShard: 0}
				for i, id := range w.m.DataShards() {
					w.sizes[id] = int64(float64(test.size(i+1)) * (0.95 + 0.1*w.rng.Float64()))
				}
				for i, n := range w.m.Nodes {
					w.disks[n.ID] = test.disk(i) - w.rng.Int64N(5*gib)
				}
				if w.rng.IntN(1000) == 0 {
					w.restart()
				}
				w.now += 15 * time.Second
				w.tick()
			}
		}
		live(2 * time.Hour)
		settled := w.moves
		live(24 * time.Hour)
		if settled == 0 || w.moves > settled {
			t.Errorf("%s: %d moves at first, and %d during the day", name, settled, w.moves-settled)
		}
	}
}

// Small shards arrive between the crashes, and the copy of a large one gets a little further each time.
func TestRepairAvoidsNodeThatOnlyTakesSmallShards(t *testing.T) {
	w := newMeasuredModel(t, 5, 20)
	for _, id := range w.m.DataShards()[:10] {
		w.sizes[id] = gib / 8
	}
	id := w.join()
	w.crashing, w.fitsBetweenCrashes = map[katakv.NodeID]bool{id: true}, gib/8
	w.declareDead(2)
	w.run(50 * time.Second)
	if got := w.replicas(2); got > 0 {
		t.Errorf("%d replicas are not rebuilt: %q", got, w.steps)
	}
}

// Only the replica that is down can be removed first: otherwise the quorum would need it.
func TestRemovalOvertakesOneThatMustWait(t *testing.T) {
	w := newMeasuredModel(t, 3, 2)
	w.down[3] = true
	w.change(placement.Change{SetReplicas: &placement.SetReplicas{Replicas: 1}})
	for _, id := range []katakv.NodeID{2, 3} {
		w.change(placement.Change{SetNodeState: &placement.SetNodeState{ID: id, State: placement.NodeDraining}})
	}
	w.run(time.Minute)
	if got := w.replicas(2) + w.replicas(3); got > 0 {
		t.Errorf("%d replicas are left on the draining nodes: %q", got, w.steps)
	}
}
