package core_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/snapshot"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// carryMembers carries out what replicas that come and go want of the engine, at once.
func (h *harness) carryMembers(i int, fx *core.Effects) {
	h.t.Helper()
	for _, in := range fx.Installs {
		if _, err := in.Installation.Commit(); err != nil {
			h.t.Fatal(err)
		}
		if err := h.cores[i].SnapshotInstalled(in.Shard); err != nil {
			h.t.Fatal(err)
		}
	}
	if len(fx.Destroyed) > 0 {
		h.cores[i].Forget(fx.Destroyed)
	}
}

// streamTo streams a snapshot to its receiver.
func (h *harness) streamTo(from int, s core.SnapshotSend) {
	h.t.Helper()
	reader, err := snapshot.NewReader(s.View, s.Shard)
	if err != nil {
		h.t.Fatal(err)
	}
	data, _, err := reader.Next(1 << 20)
	if err != nil {
		h.t.Fatal(err)
	}
	staged, err := snapshot.NewInstaller(h.engines[s.To-1], s.Shard, katakv.ReplicaID(s.Message.GetTo()), h.m.Shard(s.Shard).Slots)
	if err == nil {
		err = staged.Add(data)
	}
	if err != nil {
		h.t.Fatal(err)
	}
	h.cores[s.To-1].SnapshotReceived(katakv.NodeID(from+1), s.Shard, s.Message, staged)
	h.cores[from].SnapshotSent(s.Shard, katakv.ReplicaID(s.Message.GetTo()), true)
}

// snapshot returns what a core's replica of a shard would send to another one in a term.
func (h *harness) snapshot(shard katakv.ShardID, from, to int, term katakv.Term) core.SnapshotSend {
	h.t.Helper()
	view := h.engines[from].NewSnapshot()
	meta, err := layout.ReadMeta(view, shard)
	if err != nil {
		h.t.Fatal(err)
	}
	send := core.SnapshotSend{To: h.m.Nodes[to].ID}
	send.Shard, send.View, send.Message = shard, view, &raftpb.Message{
		Type: raftpb.MsgSnap.Enum(), From: new(uint64(h.replicaOn(from, shard))), To: new(uint64(h.replicaOn(to, shard))), Term: new(uint64(term)),
		Snapshot: &raftpb.Snapshot{Data: layout.AppendSlots(nil, meta.Slots), Metadata: &raftpb.SnapshotMetadata{
			ConfState: meta.ConfState, Index: new(uint64(meta.Applied)), Term: new(uint64(meta.AppliedTerm)),
		}},
	}
	return send
}

// newMoveHarness is three cores that replicate a shard, and a fourth without replicas.
func newMoveHarness(t *testing.T) *harness {
	t.Helper()
	h := newHarness(t, 3, 1)
	h.stream = true
	h.change(placement.Change{AddNode: &placement.AddNode{Token: "four", FeatureLevel: katakv.MaxFeatureLevel, Weight: 1, Addresses: placement.Addresses{Peer: "10.0.0.4:1"}}})
	h.cores = append(h.cores, h.newCore(4, nil))
	h.elect()
	return h
}

// change changes the map, and tells those cores of it.
func (h *harness) change(c placement.Change, cores ...int) {
	h.t.Helper()
	next, err := h.m.Apply(c)
	if err != nil {
		h.t.Fatal(err)
	}
	h.m = next
	if len(cores) == 0 {
		for i := range h.cores {
			cores = append(cores, i)
		}
	}
	for _, i := range cores {
		h.cores[i].SetMap(next)
	}
}

// ticks lets n ticks pass.
func (h *harness) ticks(n int) {
	h.t.Helper()
	for range n {
		for _, c := range h.cores {
			c.Tick()
		}
		h.settle()
	}
}

// led returns the core that leads a shard, as soon as one does.
func (h *harness) led(shard katakv.ShardID) int {
	h.t.Helper()
	for ticks := range 20 {
		for i, c := range h.cores {
			for _, s := range c.Status() {
				if s.Shard == shard && s.Leads {
					return i
				}
			}
		}
		h.t.Logf("%v has had no leader for %d ticks", shard, ticks)
		h.ticks(1)
	}
	h.t.Fatalf("%v has no leader", shard)
	return 0
}

// status asks the shard's leader how far it is.
func (h *harness) status(shard katakv.ShardID) internode.ShardStatus {
	h.t.Helper()
	h.cores[h.led(shard)].Submit(&replica.Request{Shard: shard, Operations: []command.Operation{internode.AskShardStatus(shard)}})
	h.settle()
	done := h.take(1)[0]
	if done.Err != nil {
		h.t.Fatal(done.Err)
	}
	s, err := internode.DecodeShardStatus(&done.Replies[0])
	if err != nil {
		h.t.Fatal(err)
	}
	return s
}

// move takes the shard's replica from one node to another, step by step, as far as the leader allows it.
func (h *harness) move(shard katakv.ShardID, source, target katakv.NodeID) {
	h.t.Helper()
	configured := func() katakv.Epoch { return h.m.Shard(shard).Configured }
	h.change(placement.Change{BeginMove: &placement.BeginMove{Shard: shard, Configured: configured(), Source: source, Target: target}})
	h.await(func() bool { return len(h.status(shard).Ready) == 1 })
	h.change(placement.Change{PromoteMove: &placement.PromoteMove{Shard: shard, Configured: configured()}})
	h.await(func() bool { return h.status(shard).Configured == configured() })
	h.change(placement.Change{FinishMove: &placement.FinishMove{Shard: shard, Configured: configured()}})
	h.settle()
}

func (h *harness) await(done func() bool) {
	h.t.Helper()
	for range 50 {
		h.ticks(1)
		if done() {
			return
		}
	}
	h.t.Fatal("it does not come")
}

// here returns the replica of a shard that a core has; zero: none.
func (h *harness) here(i int, shard katakv.ShardID) katakv.ReplicaID {
	for _, s := range h.cores[i].Status() {
		if s.Shard == shard {
			return s.Replica
		}
	}
	return 0
}

func TestReplicaMoves(t *testing.T) {
	for source := 1; source <= 3; source++ {
		t.Run(fmt.Sprint("from node ", source), func(t *testing.T) {
			h := newMoveHarness(t)
			h.cores[h.led(1)].Submit(h.request(1, "incr"))
			h.settle()
			h.take(1)
			h.move(1, katakv.NodeID(source), 4)
			if h.here(source-1, 1) != 0 || h.here(3, 1) == 0 {
				t.Errorf("the source has replica %v, the target %v", h.here(source-1, 1), h.here(3, 1))
			}
			if metas, err := inventory.ListMetas(h.engines[source-1]); err != nil || len(metas) != 1 {
				t.Errorf("the source holds %v, %v; want the meta shard alone", metas, err)
			}
			sums := make(map[uint64]bool)
			h.ticks(5)
			for i, e := range h.engines {
				if i != source-1 {
					sum, _, err := snapshot.Checksum(e, 1)
					if err != nil {
						t.Fatal(err)
					}
					sums[sum] = true
				}
			}
			if len(sums) != 1 {
				t.Errorf("the replicas differ: %v", sums)
			}
		})
	}
}

// The only replica hands over to the one that replaces it.
func TestOnlyReplicaMoves(t *testing.T) {
	h := newHarness(t, 1, 1)
	h.stream = true
	h.change(placement.Change{AddNode: &placement.AddNode{Token: "two", FeatureLevel: katakv.MaxFeatureLevel, Weight: 1, Addresses: placement.Addresses{Peer: "10.0.0.2:1"}}})
	h.cores = append(h.cores, h.newCore(2, nil))
	h.elect()
	h.move(1, 1, 2)
	if h.led(1) != 1 || h.here(0, 1) != 0 {
		t.Errorf("core %d leads, and the source has replica %v", h.led(1), h.here(0, 1))
	}
}

// A replica may come back to a node that had one of the same shard, under a new id.
func TestReplicaReturns(t *testing.T) {
	h := newMoveHarness(t)
	old := h.here(0, 1)
	h.move(1, 1, 4)
	h.move(1, 4, 1)
	if now := h.here(0, 1); now <= old || h.here(3, 1) != 0 {
		t.Errorf("the node had replica %v and has %v; the other one has %v", old, now, h.here(3, 1))
	}
}

func TestCancelledMoveLeavesNothing(t *testing.T) {
	h := newMoveHarness(t)
	h.change(placement.Change{BeginMove: &placement.BeginMove{Shard: 1, Source: 1, Target: 4}})
	h.await(func() bool { return len(h.status(1).Learners) == 1 })
	begun := h.m
	h.change(placement.Change{CancelMove: &placement.CancelMove{Shard: 1, Configured: h.m.Shard(1).Configured}})
	h.await(func() bool { return h.status(1).Configured == h.m.Shard(1).Configured })
	if s := h.status(1); len(s.Learners) != 0 || len(s.Voters) != 3 {
		t.Errorf("the members are %+v", s)
	}
	h.change(placement.Change{FinishMove: &placement.FinishMove{Shard: 1, Configured: h.m.Shard(1).Configured}})
	h.settle()
	if h.here(3, 1) != 0 {
		t.Error("the target is still there")
	}
	// Whoever leads with the map of before must not bring the learner back.
	h.cores[h.led(1)].SetMap(begun)
	h.ticks(5)
	if s := h.status(1); len(s.Learners) != 0 {
		t.Errorf("with an old map the members are %+v", s)
	}
}

// Before its first snapshot a replica does not know what it would vote about, or answer.
func TestEmptyReplicaKeepsSilent(t *testing.T) {
	h := newMoveHarness(t)
	h.stream = false
	h.change(placement.Change{BeginMove: &placement.BeginMove{Shard: 1, Source: 1, Target: 4}}, 3)
	target := h.here(3, 1)
	if target == 0 {
		t.Fatal("there is no replica")
	}
	for _, kind := range []raftpb.MessageType{raftpb.MsgVote, raftpb.MsgPreVote} {
		h.cores[3].Receive(2, &wire.RaftBatch{Items: []wire.RaftItem{{Shard: 1, Message: &raftpb.Message{
			Type: kind.Enum(), From: new(uint64(h.here(1, 1))), To: new(uint64(target)), Term: new(uint64(99)), Index: new(uint64(99)), LogTerm: new(uint64(98)),
		}}}})
	}
	request := h.request(1, "get")
	request.Read = katakv.Consistency{Level: katakv.LevelEventual}
	h.cores[3].Submit(request)
	fx := h.pass(3)
	if len(fx.Frames) != 0 {
		t.Errorf("it says %v", fx.Frames[0].Message.Items[0].Message)
	}
	if len(fx.Completions) != 1 || fx.Completions[0].Err == nil {
		t.Errorf("it answers %+v", fx.Completions)
	}
}

// What a crash brings back of a replica that was destroyed is destroyed again, and its log forgets it.
func TestDestroyedAgainAtTheStart(t *testing.T) {
	h := newMoveHarness(t)
	h.settle()
	old := h.m
	h.move(1, 1, 4)
	gone, _ := old.Shard(1).ReplicaOn(1)
	h.m, old = old, h.m
	h.engines = nil
	shards := []katakv.ShardID{0, 1}
	back := h.newCore(1, nil) // with the state of before
	if got := len(back.Status()); got != len(shards) {
		t.Fatalf("%d replicas are back; want %d", got, len(shards))
	}
	back.SetMap(old)
	fx, err := back.Pass()
	if err != nil {
		t.Fatal(err)
	}
	want := raftlog.ReplicaKey{Shard: 1, Replica: gone.ID}
	if !slices.Contains(fx.Destroyed, want) || len(back.Status()) != 1 {
		t.Errorf("destroyed %v; want %v", fx.Destroyed, want)
	}
	back.Forget(fx.Destroyed)
	fx, err = back.Pass()
	if err != nil || fx.Log == nil || !fx.Log.Updates[0].Destroyed {
		t.Errorf("the log is told %+v, %v; want a tombstone", fx.Log, err)
	}
}

// TestLeaderTellsWhenTheNextStepIsDue asks for a configuration that is yet to come: the answer comes with it, or after
// a while.
func TestLeaderTellsWhenTheNextStepIsDue(t *testing.T) {
	h := newMoveHarness(t)
	lead := h.led(1)
	source := katakv.NodeID((lead+1)%3 + 1)
	h.change(placement.Change{BeginMove: &placement.BeginMove{Shard: 1, Source: source, Target: 4}})
	h.await(func() bool { return len(h.status(1).Ready) == 1 })
	ask := func(configured katakv.Epoch) {
		t.Helper()
		h.cores[lead].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{internode.AwaitShardStatus(1, configured)}})
		h.settle()
		if len(h.done) > 0 {
			t.Fatalf("answered too early: %+v", h.done[0])
		}
	}
	answered := func() katakv.Epoch {
		t.Helper()
		h.await(func() bool { return len(h.done) == 1 })
		status, err := internode.DecodeShardStatus(&h.take(1)[0].Replies[0])
		if err != nil {
			t.Fatal(err)
		}
		return status.Configured
	}
	next := h.m.Epoch + 1
	ask(next)
	h.change(placement.Change{PromoteMove: &placement.PromoteMove{Shard: 1, Configured: h.m.Shard(1).Configured}})
	if got := answered(); got != next {
		t.Errorf("got the configuration of epoch %d, want %d", got, next)
	}
	ask(next + 1)
	h.cores[lead].SetTime(replica.Time{Monotonic: time.Second})
	if got := answered(); got != next {
		t.Errorf("got the configuration of epoch %d, want %d", got, next)
	}
}

// Two snapshots and what lies between them may come before a slow core gets to any of it. Raft takes the first, and
// needs the second no more once it has those entries: the state must be that of the first.
func TestSnapshotsThatComeTogether(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	leader := h.leader(1)
	behind, live := (leader+1)%3, []int{leader, (leader + 2) % 3}
	write := func() (entries []*raftpb.Entry) {
		h.cores[leader].Submit(h.request(1, "incr"))
		fx := h.pass(leader)
		entries = fx.Log.Updates[0].Entries
		h.carryAmong(leader, live, fx)
		h.talk(live...)
		return entries
	}
	from, to := h.replicaOn(leader, 1), h.replicaOn(behind, 1)
	term := h.cores[leader].Status()[1].Term
	snapshot := func() core.SnapshotSend { return h.snapshot(1, leader, behind, term) }
	write()
	write()
	first := snapshot()
	entries := write()
	second := snapshot()

	h.streamTo(leader, first)
	at := first.Message.GetSnapshot().GetMetadata()
	h.cores[behind].Receive(h.m.Nodes[leader].ID, &wire.RaftBatch{Items: []wire.RaftItem{{Shard: 1, Message: &raftpb.Message{
		Type: raftpb.MsgApp.Enum(), From: new(uint64(from)), To: new(uint64(to)), Term: new(uint64(term)),
		Index: at.Index, LogTerm: at.Term, Commit: new(at.GetIndex() + 1), Entries: entries,
	}}}})
	h.streamTo(leader, second)
	h.everybodyTalks()
	rows := [2]core.Status{h.cores[leader].Status()[1], h.cores[behind].Status()[1]}
	if rows[0].Applied != rows[1].Applied || rows[1].Applied == 0 {
		t.Errorf("the leader has applied %d, and who was behind %d", rows[0].Applied, rows[1].Applied)
	}
}

// TestWhoLeavesAnswersFirst: a leader whose disk takes its time hands its shard over, and is to leave it, while clients
// wait for what became of their writes. Only the shard's log tells, and nobody sends that to a replica that has left.
func TestWhoLeavesAnswersFirst(t *testing.T) {
	h := newMoveHarness(t)
	lead := h.led(1)
	configured := func() katakv.Epoch { return h.m.Shard(1).Configured }
	h.change(placement.Change{BeginMove: &placement.BeginMove{Shard: 1, Source: katakv.NodeID(lead + 1), Target: 4}})
	h.await(func() bool { return len(h.status(1).Ready) == 1 })

	h.slowDisk = h.m.Nodes[lead].ID
	h.cores[lead].Submit(h.request(1, "incr"))
	h.settle()
	h.change(placement.Change{PromoteMove: &placement.PromoteMove{Shard: 1, Configured: configured()}})
	for range 10 {
		h.ticks(1)
		if h.status(1).Configured == configured() {
			h.change(placement.Change{FinishMove: &placement.FinishMove{Shard: 1, Configured: configured()}})
			h.settle()
			t.Fatalf("the replica is gone before its client has an answer: %v", h.take(1)[0].Err)
		}
	}
	if h.led(1) == lead {
		t.Fatal("nobody took over: the test shows nothing")
	}
	h.releaseDisks()
	if d := h.take(1)[0]; d.Err != nil || d.Replies[0].Int != 1 {
		t.Errorf("got %+v", d)
	}
	h.await(func() bool { return h.status(1).Configured == configured() })
}
