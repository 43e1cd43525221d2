package core_test

import (
	"errors"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// missed puts node 3 where it has missed all splits: its state is as a snapshot of shard 1 from behind them leaves it.
// logged is what its log has of a new shard's replica.
func (h *harness) missed(logged ...raftlog.RecoveredReplica) *core.Core {
	h.t.Helper()
	e := engine.NewMemory()
	if err := inventory.WriteInitialState(e, 3, h.m); err != nil {
		h.t.Fatal(err)
	}
	for i := range h.m.Shards {
		if h.m.Shards[i].Parent == 0 {
			continue
		}
		machine, err := kv.Open(e, h.m.Shards[i].ID)
		if err == nil {
			err = kv.Destroy(e, machine)
		}
		if err != nil {
			h.t.Fatal(err)
		}
	}
	c := core.New(core.Config{Self: 3, Engine: e})
	if err := c.AddReplicas([]katakv.ShardID{katakv.MetaShard, 1}, logged); err != nil {
		h.t.Fatal(err)
	}
	c.SetMap(h.m)
	h.cores[2], h.engines[2] = c, e
	return c
}

// ballot asks a core for the vote of its replica of shard 2, and returns the answer and the hard state that it rests
// on.
func ballot(t *testing.T, c *core.Core, m *placement.Map, candidate katakv.NodeID) (answer *raftpb.Message, kept *raftpb.HardState) {
	t.Helper()
	from, _ := m.Shard(2).ReplicaOn(candidate)
	to, _ := m.Shard(2).ReplicaOn(3)
	c.Receive(candidate, &wire.RaftBatch{Items: []wire.RaftItem{{Shard: 2, Message: &raftpb.Message{
		Type: raftpb.MsgVote.Enum(), From: new(uint64(from.ID)), To: new(uint64(to.ID)),
		Term: new(uint64(7)), Index: new(uint64(9)), LogTerm: new(uint64(5)),
	}}}})
	for c.HasWork() {
		fx, err := c.Pass()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range fx.Frames {
			for _, item := range f.Message.Items {
				if item.Message.GetType() == raftpb.MsgVoteResp {
					answer = item.Message
				}
			}
		}
		if fx.Log == nil {
			continue
		}
		if answer != nil {
			t.Error("it answers before its vote is durable")
		}
		for _, u := range fx.Log.Updates {
			if u.Shard == 2 && u.HardState != nil {
				kept = u.HardState
			}
		}
		c.LogDurable(fx.LogSeq)
	}
	if answer == nil {
		t.Fatalf("node %v gets no answer", candidate)
	}
	return answer, kept
}

// Who has missed a split votes before it has a state. A crash takes back that the replica was made, and not how it has
// voted.
func TestWhoMissedASplitVotesOnce(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.change(placement.Change{SplitShard: &placement.SplitShard{Shard: 1, At: 8000}})
	h.change(placement.Change{FinishSplit: &placement.FinishSplit{Shard: 2}})
	here, _ := h.m.Shard(2).ReplicaOn(3)
	logged := raftlog.RecoveredReplica{Shard: 2, Replica: here.ID}

	answer, kept := ballot(t, h.missed(logged), h.m, 1)
	if answer.GetReject() || kept.GetTerm() != 7 || kept.GetVote() != answer.GetTo() {
		t.Fatalf("it answers %v, and its log has %v", answer, kept)
	}
	logged.HardState = kept
	again := h.missed(logged)
	if answer, _ = ballot(t, again, h.m, 2); !answer.GetReject() {
		t.Errorf("after a crash it votes for another one: %v", answer)
	}
	if answer, _ = ballot(t, again, h.m, 1); answer.GetReject() {
		t.Errorf("after a crash it takes its vote back: %v", answer)
	}
}

// A replica that has acknowledged anything, and whose state is gone, is damaged and not new.
func TestLostReplicaOfASplitIsNotMadeAnew(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.change(placement.Change{SplitShard: &placement.SplitShard{Shard: 1, At: 8000}})
	h.change(placement.Change{FinishSplit: &placement.FinishSplit{Shard: 2}})
	here, _ := h.m.Shard(2).ReplicaOn(3)
	for _, logged := range []raftlog.RecoveredReplica{
		{Shard: 2, Replica: here.ID, Snapshot: raftlog.SnapshotMark{Index: 3, Term: 2}},
		{Shard: 2, Replica: here.ID, Entries: []*raftpb.Entry{{Index: new(uint64(4)), Term: new(uint64(2))}}},
	} {
		if _, err := h.missed(logged).Pass(); err == nil {
			t.Errorf("it goes on, with this in its log: %+v", logged)
		}
	}
}

// Who has missed two splits, one of the other's new shard, makes the second replica once the first has its state.
func TestWhoMissedASplitOfASplit(t *testing.T) {
	h := newHarness(t, 3, 1)
	for i, at := range []katakv.Slot{8000, 12000} {
		from := h.m.Shards[i+1]
		h.change(placement.Change{SplitShard: &placement.SplitShard{Shard: from.ID, At: at, Configured: from.Configured}})
		h.change(placement.Change{FinishSplit: &placement.FinishSplit{Shard: from.ID + 1}})
	}
	if err := inventory.WriteInitialState(h.engines[0], 1, h.m); err != nil { // who has not missed them
		t.Fatal(err)
	}
	c := h.missed()
	if h.here(2, 2) == 0 || h.here(2, 3) != 0 {
		t.Fatalf("it begins with %+v", c.Status())
	}
	h.streamTo(0, h.snapshot(2, 0, 2, 7))
	for c.HasWork() {
		fx := h.pass(2)
		h.carryMembers(2, fx)
		if fx.Log != nil {
			c.LogDurable(fx.LogSeq)
		}
		if fx.Freed {
			if err := c.StartReplicas(nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	if h.here(2, 3) == 0 {
		t.Errorf("it still has only %+v", c.Status())
	}
}

// A node that was down during a split and a move may install the parent's narrower snapshot before it learns of the new
// shard. The map that names the shard must then free its data.
func TestLateMapDeletesLeftoverData(t *testing.T) {
	h := newHarness(t, 1, 2)
	e, leftover := h.engines[0], layout.AppendRecordKey(nil, 0, h.key(2))
	before := *h.m
	before.Shards = h.m.Shards[:2]
	h.cores[0].SetMap(&before)
	batch := e.NewBatch()
	batch.Set(leftover, []byte("old"))
	if err := e.Commit(batch); err != nil {
		t.Fatal(err)
	}
	after := *h.m
	after.Shards = slices.Clone(h.m.Shards)
	after.Shards[2].Parent, after.Shards[2].Replicas = 1, nil
	h.cores[0].SetMap(&after)
	if _, err := e.Get(leftover); !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("reading the leftover key: got %v, want %v", err, engine.ErrNotFound)
	}
}
