package core_test

import (
	"bytes"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
)

const catchUpValueBytes = 6000

// catchUp is a cluster in which the test decides when one follower of shard 1 gets the messages of its leader.
type catchUp struct {
	*harness
	leader, other, behind int
	// queued are the frames on their way to the follower, and sent the bytes of the entries in all such frames.
	queued []core.Frame
	sent   int
	// refuses makes the leader's transport refuse frames with entries.
	refuses bool
}

func newCatchUp(t *testing.T, shards, windowBytes int, change ...func(*core.Config)) *catchUp {
	t.Helper()
	h := newHarness(t, 3, shards, append(change, func(cfg *core.Config) { cfg.WindowBytes = windowBytes })...)
	h.elect()
	leader := h.leader(1)
	return &catchUp{harness: h, leader: leader, other: (leader + 1) % 3, behind: (leader + 2) % 3}
}

// run lets the leader and the other follower work, and queues the leader's frames to the follower that is behind.
func (u *catchUp) run() {
	for u.cores[u.leader].HasWork() {
		fx := u.pass(u.leader)
		for _, f := range fx.Frames {
			switch {
			case f.To != u.m.Nodes[u.behind].ID:
			case u.refuses && !f.Message.Control:
				u.cores[u.leader].NotSent(f)
			default:
				u.queue(f)
			}
		}
		u.carryAmong(u.leader, []int{u.other}, fx)
		for u.cores[u.other].HasWork() {
			u.carryAmong(u.other, []int{u.leader}, u.pass(u.other))
		}
	}
}

func (u *catchUp) queue(f core.Frame) {
	u.queued = append(u.queued, f)
	for _, item := range f.Message.Items {
		for _, e := range item.Message.GetEntries() {
			u.sent += len(e.GetData())
		}
	}
}

// write writes some values, with a tick of the leader after each.
func (u *catchUp) write(count int) {
	for range count {
		set := command.New("set", u.key(1), bytes.Repeat([]byte("v"), catchUpValueBytes))
		u.cores[u.leader].Submit(&replica.Request{Shard: 1, Operations: []command.Operation{set}})
		u.cores[u.leader].Tick()
		u.run()
	}
}

// resume delivers the queued frames one by one, until the follower has the whole log.
func (u *catchUp) resume() {
	u.t.Helper()
	u.refuses = false
	for range 10 {
		for len(u.queued) > 0 {
			u.cores[u.behind].Receive(u.m.Nodes[u.leader].ID, u.queued[0].Message)
			u.queued = u.queued[1:]
			for u.cores[u.behind].HasWork() {
				u.carryAmong(u.behind, []int{u.leader}, u.pass(u.behind))
			}
			u.run()
		}
		u.cores[u.leader].Tick()
		u.run()
	}
	if got, want := u.status(u.behind).Last, u.status(u.leader).Last; got != want {
		u.t.Fatalf("the follower's log ends at %d, want %d", got, want)
	}
}

func (u *catchUp) status(i int) core.Status { return u.cores[i].Status()[1] }

func TestEntriesAreSentOnce(t *testing.T) {
	const writes = 100
	for name, miss := range map[string]func(*catchUp){
		"frozen": func(u *catchUp) { u.write(writes) },
		"frozen while it is probed": func(u *catchUp) {
			u.cores[u.leader].PeerUnreachable(u.m.Nodes[u.behind].ID)
			u.write(writes)
		},
		"the send queue is full": func(u *catchUp) {
			u.write(writes / 2)
			u.refuses = true
			u.write(writes / 2)
		},
		"the connection breaks": func(u *catchUp) {
			u.write(writes / 2)
			u.queued, u.sent = nil, 0
			u.cores[u.leader].PeerUnreachable(u.m.Nodes[u.behind].ID)
			u.write(writes / 2)
		},
		"suspected": func(u *catchUp) {
			u.write(writes / 2)
			u.cores[u.leader].Suspect(u.m.Nodes[u.behind].ID)
			u.write(writes / 2)
		},
		"suspected until the connection times out": func(u *catchUp) {
			u.cores[u.leader].Suspect(u.m.Nodes[u.behind].ID)
			u.write(writes)
			u.queued = nil
			u.cores[u.leader].PeerUnreachable(u.m.Nodes[u.behind].ID)
		},
		"one append overtakes others, and all responses arrive together": func(u *catchUp) {
			u.write(writes)
			early := u.queued[slices.IndexFunc(u.queued[writes/2:], func(f core.Frame) bool { return !f.Message.Control })+writes/2]
			for _, f := range append([]core.Frame{early}, u.queued...) {
				u.cores[u.behind].Receive(u.m.Nodes[u.leader].ID, f.Message)
				for u.cores[u.behind].HasWork() {
					u.carryAmong(u.behind, []int{u.leader}, u.pass(u.behind))
				}
			}
			u.queued = nil
		},
		"appends are lost unnoticed": func(u *catchUp) {
			u.write(writes)
			u.queued, u.sent = nil, 0
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := newCatchUp(t, 1, core.DefaultWindowBytes)
			miss(u)
			u.resume()
			if missed := writes * catchUpValueBytes; u.sent < missed || u.sent > missed+missed/20 {
				t.Errorf("sent %d bytes of entries for %d bytes of values", u.sent, missed)
			}
		})
	}
}

// A busy shard uses the memory that idle ones leave, but no more than the core's budget.
func TestBusyShardBorrowsWindows(t *testing.T) {
	const shards, budget = 7, 100 * catchUpValueBytes
	u := newCatchUp(t, shards, budget)
	u.cores[u.leader].PeerUnreachable(u.m.Nodes[u.behind].ID)
	u.write(80)
	u.resume()
	if got := len(u.sends[u.leader]); got != 0 {
		t.Errorf("got %d snapshots for a follower that missed less than the budget", got)
	}
	for range 200 {
		if u.write(1); u.status(u.leader).WindowBytes > budget {
			t.Fatalf("the window holds %d bytes, want %d at most", u.status(u.leader).WindowBytes, budget)
		}
	}
}

// A follower with a slow disk acknowledges old appends only after its snapshot has arrived.
func TestLateAcknowledgementsCauseNoSecondSnapshot(t *testing.T) {
	u := newCatchUp(t, 1, 20*catchUpValueBytes)
	leader, behind := u.m.Nodes[u.leader].ID, u.m.Nodes[u.behind].ID
	u.write(3)
	u.slowDisk = behind
	for _, f := range u.queued {
		u.cores[u.behind].Receive(leader, f.Message)
	}
	u.talk(u.behind)
	u.cores[u.leader].PeerUnreachable(behind)
	u.write(30)
	u.queued = nil
	u.everybodyTalks()
	if got := len(u.sends[u.leader]); got != 1 {
		t.Fatalf("got %d snapshots before the acknowledgements, want 1", got)
	}
	snapshot := u.snapshot(1, u.leader, u.behind, katakv.Term(u.sends[u.leader][0].Message.GetTerm()))
	defer snapshot.View.Close()
	u.streamTo(u.leader, snapshot)
	u.slowDisk = 0
	u.releaseDisks()
	u.resume()
	if got := len(u.sends[u.leader]); got != 1 {
		t.Errorf("got %d snapshots, want 1", got)
	}
}

// A member of a later term answers a heartbeat with an empty acknowledgement, which must depose the leader.
func TestAcknowledgementOfALaterTermIsNeverIgnored(t *testing.T) {
	u := newCatchUp(t, 1, core.DefaultWindowBytes)
	behind := u.m.Nodes[u.behind].ID
	u.cores[u.leader].PeerUnreachable(behind)
	u.cores[u.leader].Receive(behind, &wire.RaftBatch{Items: []wire.RaftItem{{Shard: 1, Message: &raftpb.Message{
		Type: raftpb.MsgAppResp.Enum(), Term: new(uint64(u.status(u.leader).Term + 1)),
		From: new(uint64(u.replicaOn(u.behind, 1))), To: new(uint64(u.replicaOn(u.leader, 1))),
	}}}})
	if u.talk(u.leader); u.status(u.leader).Leads {
		t.Error("the leader has not stepped down")
	}
}
