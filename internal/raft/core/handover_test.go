package core_test

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
)

// tick lets some time pass everywhere.
func (h *harness) tick(ticks int) {
	h.t.Helper()
	for range ticks {
		for _, c := range h.cores {
			c.Tick()
		}
		h.settle()
	}
}

// leave tells only a node itself that it is shutting down.
func (h *harness) leave(i int) { h.cores[i].SetLeaving(h.m.Nodes[i].ID, true) }

// stop tells all nodes that one of them is shutting down.
func (h *harness) stop(i int) {
	for _, c := range h.cores {
		c.SetLeaving(h.m.Nodes[i].ID, true)
	}
}

func TestEvacuateBeginsAtOnce(t *testing.T) {
	h := newHarness(t, 3, 6)
	h.elect()
	h.stop(0)
	h.settle() // no tick
	leads := h.leads()
	if leads[0] != 0 {
		t.Errorf("it still leads %d shards", leads[0])
	}
	if leads[1] == 0 || leads[2] == 0 || leads[1]+leads[2] != len(h.m.Shards) {
		t.Errorf("the others lead %v shards, want each its share of %d", leads[1:], len(h.m.Shards))
	}
}

// Found on real processes: a shard's new leader saw soon after that the node that should lead it was another one, and
// handed it back. That node was stopping and did not answer any more, so for a second the shard took no writes.
func TestNodeThatStopsIsGivenNothingBack(t *testing.T) {
	const balance = 50 // ticks, in which leaders look twice where their shards belong
	h := newHarness(t, 3, 6)
	h.elect()
	h.stop(0)
	h.settle()
	for range balance {
		h.tick(1)
		if n := h.cores[0].Leading(); n != 0 {
			t.Fatalf("the node that stops leads %d shards again", n)
		}
	}
}

// resume tells all nodes that one of them has postponed its shutdown, or has started again.
func (h *harness) resume(i int) {
	for _, c := range h.cores {
		c.SetLeaving(h.m.Nodes[i].ID, false)
	}
}

func TestPostponedShutdownGetsLeadersBack(t *testing.T) {
	h := newHarness(t, 3, 6)
	h.elect()
	h.stop(0)
	h.settle()
	h.resume(0)
	h.elect()
}

func TestLeadersStayIfAllNodesLeave(t *testing.T) {
	for nodes := 1; nodes <= 3; nodes++ {
		h := newHarness(t, nodes, 6)
		h.elect()
		before := h.leads()
		for i := range h.cores {
			for other := range h.cores {
				h.cores[i].SetLeaving(h.m.Nodes[(i+1+other)%nodes].ID, true) // itself last
			}
		}
		h.tick(30)
		if got := h.leads(); !slices.Equal(got, before) {
			t.Errorf("%d nodes lead %v shards, want %v", nodes, got, before)
		}
	}
}

// A transfer to a voter that lags would block writes again and again, for the whole shutdown delay.
func TestLeavingLeaderWaitsForALaggingSuccessor(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	leader := h.leader(1)
	sibling, behind := (leader+1)%3, (leader+2)%3
	h.slowDisk = h.m.Nodes[behind].ID
	write := func() replica.Completion {
		h.cores[leader].Submit(h.request(1, "incr"))
		h.settle()
		return h.take(1)[0]
	}
	for range 5000 {
		write()
	}
	h.tick(1)
	h.stop(sibling)
	h.stop(leader)
	for range 10 {
		if d := write(); d.Err != nil {
			t.Fatal(d.Err)
		}
		h.tick(1)
	}
	h.releaseDisks()
	h.tick(10)
	if got := h.leads(); got[behind] != len(h.m.Shards) {
		t.Errorf("the nodes lead %v shards, want all on node %d", got, behind+1)
	}
}

func TestReaddressedNodeLeadsOnlyAsALastResort(t *testing.T) {
	h := newHarness(t, 3, 6)
	h.elect()
	setReaddressed := func(nodes ...katakv.NodeID) {
		h.cores[1].SetReaddressed(nodes)
		h.cores[2].SetReaddressed(nodes)
	}
	h.stop(0)
	h.settle()
	setReaddressed(h.m.Nodes[0].ID)
	h.resume(0)
	h.tick(50)
	h.stop(1)
	h.tick(10)
	if got := h.leads(); got[2] != len(h.m.Shards) {
		t.Fatalf("the nodes lead %v shards, want all on the third", got)
	}
	h.stop(2)
	h.tick(10)
	if got := h.leads(); got[0] != len(h.m.Shards) {
		t.Fatalf("the nodes lead %v shards, want all on the first", got)
	}
}

// drop removes messages of a type from what a core sends.
func drop(h *harness, i int, kind raftpb.MessageType) {
	h.t.Helper()
	fx := h.pass(i)
	for _, f := range fx.Frames {
		kept := f.Message.Items[:0]
		for _, item := range f.Message.Items {
			if item.Message.GetType() != kind {
				kept = append(kept, item)
			}
		}
		f.Message.Items = kept
	}
	h.carry(i, fx)
	h.settle()
}

func TestTransferThatIsLostIsMadeAgain(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	leader := h.leader(1)
	h.stop(leader)
	drop(h, leader, raftpb.MsgTimeoutNow)
	if h.cores[leader].Leading() == 0 {
		t.Fatal("it leads no more although nobody was told to take over: the test shows nothing")
	}
	h.tick(6) // an election timeout, after which raft gives a transfer up, has ten
	if n := h.cores[leader].Leading(); n != 0 {
		t.Errorf("it still leads %d shards", n)
	}
}

// A write that is under way when its leader hands over is answered as soon as there is a new one: not with the next
// heartbeat, nor with the next tick.
func TestWritesUnderWayAreAnsweredByTheNextLeader(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	leader := h.leader(1)
	c := h.cores[leader]
	c.Submit(h.request(1, "incr"))
	fx := h.pass(leader)
	seq := fx.LogSeq
	fx.Log = nil // its own disk takes its time
	late := h.m.Nodes[(leader+2)%3].ID
	for i, f := range fx.Frames {
		if f.To == late {
			fx.Frames[i].Message.Items = nil // one follower gets the entry later
		}
	}
	h.carry(leader, fx)
	h.settle()
	h.take(0)
	h.stop(leader)
	h.settle()
	c.LogDurable(seq)
	h.settle()
	if c.Leading() != 0 {
		t.Fatal("nobody took over: the test shows nothing")
	}
	if d := h.take(1)[0]; d.Err != nil || d.Replies[0].Int != 1 {
		t.Errorf("got %+v", d)
	}
}
