package controller_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command/internode"
)

func drain(id katakv.NodeID) placement.Change {
	return placement.Change{SetNodeState: &placement.SetNodeState{ID: id, State: placement.NodeDraining}}
}

// TestJoinAndDrain gives a node its share and takes it away, with controllers that live for ever and with such as end
// between any two steps.
func TestJoinAndDrain(t *testing.T) {
	for _, crash := range []float64{0, 0.2} {
		w := newModel(t, 3, 15, 3)
		w.crash = crash
		w.settle()
		if w.moves != 0 {
			t.Errorf("%d moves in a cluster where all is well", w.moves)
		}
		id := w.join()
		w.settle()
		if got := w.replicas(id); got != 12 || w.moves != 12 {
			t.Errorf("the node that joined has %d replicas after %d moves, want 12 of 48 and no other move", got, w.moves)
		}
		w.change(drain(id))
		w.settle()
		if got := w.replicas(id); got != 0 || w.moves != 24 {
			t.Errorf("the node that was drained has %d replicas after %d moves", got, w.moves)
		}
		w.change(placement.Change{RemoveNode: &placement.RemoveNode{ID: id}})
		w.settle()
	}
}

// TestDeadNode kills a node for less than the limit, and for good.
func TestDeadNode(t *testing.T) {
	w := newModel(t, 4, 15, 3)
	w.down[2] = true
	w.run(placement.DefaultDeadAfter - time.Second)
	w.down[2] = false
	w.run(2 * time.Second)
	w.down[2] = true
	w.run(placement.DefaultDeadAfter - time.Second)
	if len(w.steps) != 0 {
		t.Fatalf("too early: %q", w.steps)
	}
	w.run(2 * time.Second)
	w.settle()
	if w.m.Node(2).State != placement.NodeDead || w.replicas(2) != 0 {
		t.Errorf("%v is %v and has %d replicas", w.m.Node(2).ID, w.m.Node(2).State, w.replicas(2))
	}

	t.Log("it is back")
	w.down[2] = false
	w.settle()
	if w.m.Node(2).State != placement.NodeActive || w.replicas(2) != 12 {
		t.Errorf("%v is %v and has %d replicas", w.m.Node(2).ID, w.m.Node(2).State, w.replicas(2))
	}
}

// TestFullDisk lets a node join whose disk is nearly full, and loses another one. Its share follows once there is
// space.
func TestFullDisk(t *testing.T) {
	w := newModel(t, 4, 15, 3)
	id := w.join()
	w.full = []katakv.NodeID{id}
	w.down[2] = true
	w.run(placement.DefaultDeadAfter + time.Minute)
	w.settle()
	if w.replicas(id) != 0 || w.replicas(2) != 0 {
		t.Errorf("the node with the full disk has %d replicas, the dead one %d", w.replicas(id), w.replicas(2))
	}
	w.full = nil
	w.settle()
	if got := w.replicas(id); got != 12 {
		t.Errorf("with space it has %d replicas, want 12 of 48", got)
	}
}

// TestTargetDies ends a node to which replicas are on their way.
func TestTargetDies(t *testing.T) {
	w := newModel(t, 4, 15, 3)
	id := w.join()
	for w.moves == 0 {
		w.tick()
	}
	w.down[id] = true
	w.run(placement.DefaultDeadAfter + time.Second)
	w.settle()
	if got := w.replicas(id); got != 0 {
		t.Errorf("the dead node has %d replicas", got)
	}
}

func TestReplicationFactor(t *testing.T) {
	w := newModel(t, 5, 7, 1)
	w.crash = 0.1
	for _, replicas := range []int{3, 5, 1} {
		w.change(placement.Change{SetReplicas: &placement.SetReplicas{Replicas: replicas}})
		w.settle()
		for i := range w.m.Shards {
			if got, want := len(w.m.Shards[i].Replicas), w.m.WantedVoters(w.m.Shards[i].ID); got != want {
				t.Errorf("%v has %d replicas, want %d", w.m.Shards[i].ID, got, want)
			}
		}
	}
}

// TestMajorityIsKept asks for fewer replicas while a node is silent: what is left must not depend on it.
func TestMajorityIsKept(t *testing.T) {
	w := newModel(t, 3, 7, 3)
	w.down[3] = true
	w.tick()
	w.change(placement.Change{SetReplicas: &placement.SetReplicas{Replicas: 1}})
	for range 200 {
		w.tick()
		for i := range w.m.Shards {
			if s := &w.m.Shards[i]; !w.hasMajority(s) {
				t.Fatalf("%v is left to %+v", s.ID, s.Replicas)
			}
		}
	}
	w.down[3] = false
	w.settle()
}

func TestHold(t *testing.T) {
	w := newModel(t, 3, 15, 3)
	id := w.join()
	for w.moves == 0 {
		w.tick()
	}
	hold := func(hold bool) { w.change(placement.Change{SetHold: &placement.SetHold{Hold: hold}}) }
	hold(true)
	begun := w.moves
	w.down[1] = true
	w.run(2 * placement.DefaultDeadAfter)
	if w.moves != begun || w.replicas(id) != begun || w.m.Node(1).State != placement.NodeActive {
		t.Errorf("%d moves began, %d when all were held; the silent node is %v", w.moves, begun, w.m.Node(1).State)
	}
	w.down[1] = false
	w.run(time.Second)
	hold(false)
	w.settle()
	if got := w.replicas(id); got != 12 {
		t.Errorf("the node that joined has %d replicas", got)
	}
}

// TestSplit lets a shard be split while nodes come and go, and what is too much on some nodes moves afterwards.
func TestSplit(t *testing.T) {
	w := newModel(t, 4, 4, 3)
	w.crash = 0.1
	for range 4 {
		s := w.m.Shards[len(w.m.Shards)-1]
		w.change(placement.Change{SplitShard: &placement.SplitShard{
			Shard: s.ID, Configured: s.Configured, At: s.Slots.First + katakv.Slot(s.Slots.Len()/2),
		}})
		w.join()
		w.settle()
	}
	if got := len(w.m.Shards); got != 9 {
		t.Errorf("%d shards, want 9", got)
	}
}

// TestJudge holds what nodes say about each other against what comes of it.
func TestJudge(t *testing.T) {
	w := newModel(t, 5, 1, 3)
	w.change(placement.Change{SetNodeState: &placement.SetNodeState{ID: 5, State: placement.NodeDead}})
	tests := []struct {
		name            string
		suspects, heard []katakv.NodeID
		told            map[katakv.NodeID][]katakv.NodeID
		silent          []katakv.NodeID
	}{
		{"a single link", []katakv.NodeID{2}, []katakv.NodeID{3, 4}, nil, nil},
		{"half of the nodes", []katakv.NodeID{2}, []katakv.NodeID{3, 4}, map[katakv.NodeID][]katakv.NodeID{3: {2}}, nil},
		{"a majority", []katakv.NodeID{2}, []katakv.NodeID{3, 4}, map[katakv.NodeID][]katakv.NodeID{3: {2}, 4: {2}}, []katakv.NodeID{2}},
		{"who is silent says nothing", []katakv.NodeID{2, 3}, []katakv.NodeID{4}, map[katakv.NodeID][]katakv.NodeID{3: {2}, 4: {2}}, nil},
		{"who is dead is silent and no voter", []katakv.NodeID{5}, []katakv.NodeID{2, 3, 4}, map[katakv.NodeID][]katakv.NodeID{2: {5}, 3: {5}}, []katakv.NodeID{5}},
	}
	for _, test := range tests {
		sight := controller.NewLiveness(w.m, test.suspects, test.heard, func(id katakv.NodeID) []katakv.NodeID { return test.told[id] })
		if !slices.Equal(sight.Silent, test.silent) {
			t.Errorf("%s: %v are silent, want %v", test.name, sight.Silent, test.silent)
		}
	}
}

// TestQuarantinedReplicasAreReplaced has two replicas of different shards differ, with a node to spare and without.
func TestQuarantinedReplicasAreReplaced(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		w := newModel(t, nodes, 8, 3)
		w.crash = 0.1
		for _, shard := range []katakv.ShardID{0, 3} {
			damaged := w.m.Shard(shard).Replicas[1].ID
			w.change(placement.Change{RecordAudit: &placement.RecordAudit{Shard: shard, Differ: []katakv.ReplicaID{damaged}}})
		}
		quarantined := func(s placement.Shard) bool {
			return slices.ContainsFunc(s.Replicas, func(r placement.Replica) bool { return r.Quarantined })
		}
		for range 10_000 {
			if w.tick(); !slices.ContainsFunc(w.m.Shards, quarantined) {
				break
			}
			for _, s := range w.m.Shards {
				if voters := len(s.Voters()); voters < 2 || nodes > 3 && voters < 3 {
					t.Fatalf("%d nodes: %v has %d voters while a replica is replaced", nodes, s.ID, voters)
				}
			}
		}
		w.settle()
		if slices.ContainsFunc(w.m.Shards, quarantined) {
			t.Errorf("%d nodes: a quarantined replica is still there", nodes)
		}
	}
}

// TestQuarantinedReplicaStaysWithoutAMajority ends another node first.
func TestQuarantinedReplicaStaysWithoutAMajority(t *testing.T) {
	w := newModel(t, 3, 1, 3)
	s := w.m.Shard(1)
	w.down[s.Replicas[0].Node] = true
	w.change(placement.Change{RecordAudit: &placement.RecordAudit{Shard: 1, Differ: []katakv.ReplicaID{s.Replicas[1].ID}}})
	w.run(10 * time.Second)
	if w.moves != 0 {
		t.Errorf("%d moves began, and one voter of two would have been left: %q", w.moves, w.steps)
	}
	w.down[s.Replicas[0].Node] = false
	w.run(10 * time.Second)
	if w.moves == 0 {
		t.Error("nothing is rebuilt although all nodes are back")
	}
}

// TestEveryShardIsAuditedInTurn changes the controller all the time.
func TestEveryShardIsAuditedInTurn(t *testing.T) {
	w := newModel(t, 3, 7, 3)
	w.change(placement.Change{SetAuditEvery: &placement.SetAuditEvery{AuditEvery: 80 * time.Second}})
	audits := map[katakv.ShardID]int{}
	start := 1_800_000_000 * time.Second
	for now := start; now < start+3*80*time.Second; now += 100 * time.Millisecond {
		if (now-start)%(7*time.Second) == 0 {
			w.restart()
		}
		w.c.SetMap(w.m)
		w.c.Audit(now)
		for _, shard := range w.c.Effects().Audit {
			audits[shard]++
		}
	}
	for _, s := range w.m.Shards {
		if n := audits[s.ID]; n < 2 || n > 4 {
			t.Errorf("%v was audited %d times in three periods: %v", s.ID, n, audits)
		}
	}
}

// TestNextStepFollowsAtOnce lets the new map come before the outcome of what was proposed: nothing more is waited for.
func TestNextStepFollowsAtOnce(t *testing.T) {
	w := newModel(t, 3, 3, 3)
	w.join()
	w.c.SetMap(w.m)
	w.c.Tick(time.Millisecond, w.sight())
	begun := w.c.Effects().Propose
	for _, change := range begun {
		w.change(change)
	}
	w.c.SetMap(w.m)
	w.c.Proposed(len(begun))
	w.c.Tick(2*time.Millisecond, w.sight())
	for _, q := range w.c.Effects().Ask {
		s := w.m.Shard(q.Shard)
		w.c.Answered(q.Shard, &internode.ShardStatus{Configured: q.Configured, Ready: []katakv.ReplicaID{s.Move.Target}})
	}
	w.c.Tick(3*time.Millisecond, w.sight())
	if next := w.c.Effects().Propose; len(begun) == 0 || len(next) != len(begun) || next[0].PromoteMove == nil {
		t.Errorf("%v were begun, and then %v proposed", begun, next)
	}
}

// TestRefusedStepsAreNotRepeatedAtOnce refuses all that is proposed, as when the map was changed and this node has not heard of it yet.
func TestRefusedStepsAreNotRepeatedAtOnce(t *testing.T) {
	w := newModel(t, 3, 3, 3)
	w.join()
	w.c.SetMap(w.m)
	proposals := 0
	for now := range 3 * time.Second / time.Millisecond {
		w.c.Tick(now*time.Millisecond, w.sight())
		if len(w.c.Effects().Propose) > 0 {
			proposals++
			w.c.Proposed(0)
		}
	}
	if proposals != 3 {
		t.Errorf("proposed %d times in three seconds, want once a second", proposals)
	}
}

func TestMovesAtATime(t *testing.T) {
	w := newModel(t, 3, 15, 3)
	w.change(placement.Change{SetMoves: &placement.SetMoves{Moves: 2}})
	w.join()
	most := 0
	for range 400 {
		w.tick()
		moving := 0
		for i := range w.m.Shards {
			if w.m.Shards[i].Move != nil {
				moving++
			}
		}
		most = max(most, moving)
	}
	w.settle()
	if most != 2 || w.moves != 12 {
		t.Errorf("%d moves at a time, %d in all", most, w.moves)
	}
}
