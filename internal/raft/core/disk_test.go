package core_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/space"
)

// nearlyFull tells every core how a node's disk is.
func (h *harness) nearlyFull(i int, full bool) {
	for _, c := range h.cores {
		c.SetDisk(h.m.Nodes[i].ID, space.Status{NearlyFull: full})
	}
}

// leaderNow returns the core that leads a shard now.
func (h *harness) leaderNow(shard katakv.ShardID) int {
	h.t.Helper()
	for i, c := range h.cores {
		for _, s := range c.Status() {
			if s.Shard == shard && s.Leads {
				return i
			}
		}
	}
	h.t.Fatalf("nobody leads %v", shard)
	return -1
}

// write increments a counter in each shard, through its leader, and returns how many writes were refused for lack of
// disk space.
func (h *harness) write() (refused int) {
	h.t.Helper()
	h.done = nil
	for i := range h.m.Shards {
		if id := h.m.Shards[i].ID; id != katakv.MetaShard {
			h.cores[h.leaderNow(id)].Submit(h.request(id, "incr"))
		}
	}
	h.settle()
	for _, d := range h.take(len(h.m.Shards) - 1) {
		switch {
		case d.Err != nil:
			h.t.Fatal(d.Err)
		case d.Replies[0].Err == nil:
		case d.Replies[0].Err.Code == katakv.CodeReadOnly:
			refused++
		default:
			h.t.Fatal(d.Replies[0].Err)
		}
	}
	return refused
}

// balance is how many ticks leaders take to look twice where their shards belong.
const balance = 50

func TestNodeWithANearlyFullDiskLeadsNothing(t *testing.T) {
	h := newHarness(t, 3, 6)
	h.elect()
	share := h.leads()[0]
	h.nearlyFull(0, true)
	for tick := range balance {
		if refused := h.write(); refused > 0 {
			t.Fatalf("tick %d: %d writes were refused although two nodes have space", tick, refused)
		}
		h.tick(1)
		if n := h.leads()[0]; n > 0 && tick > 0 {
			t.Fatalf("tick %d: it leads %d shards", tick, n)
		}
	}
	h.nearlyFull(0, false)
	h.tick(balance)
	if n := h.leads()[0]; n != share {
		t.Errorf("once its disk has space again it leads %d shards, want %d", n, share)
	}
}

// TestIdleShardsAreCededAtOnce: nobody needs to write to them first.
func TestIdleShardsAreCededAtOnce(t *testing.T) {
	h := newRestHarness(t)
	h.write()
	h.sleep()
	h.tick(balance - 1) // leaders look at all shards now and then, and not with the next tick
	for _, c := range h.cores {
		c.SetDisk(h.node(h.lead), space.Status{NearlyFull: true})
	}
	h.tick(1)
	if n := h.cores[h.lead].Leading(); n > 0 {
		t.Errorf("after a tick it still leads %d shards", n)
	}
}

func TestNearlyFullDisksEverywhere(t *testing.T) {
	h := newHarness(t, 3, 6)
	h.elect()
	before := h.leads()
	for i := range h.cores {
		h.nearlyFull(i, true)
	}
	h.tick(balance)
	for i, n := range h.leads() {
		if n != before[i] {
			t.Errorf("node %d leads %d shards, %d before: nobody has more space", i, n, before[i])
		}
	}
	if refused := h.write(); refused != len(h.m.Shards)-1 {
		t.Errorf("%d writes were refused, want all", refused)
	}
	h.cores[h.leaderNow(1)].Submit(h.request(1, "get"))
	h.settle()
	if d := h.take(1)[0]; d.Err != nil {
		t.Errorf("a read was refused: %v", d.Err)
	}
	h.cores[h.leaderNow(1)].Submit(h.request(1, "incr", "get"))
	h.settle()
	if d := h.take(1)[0]; d.Err != nil || d.Replies[0].Err == nil || d.Replies[0].Err.Code != katakv.CodeReadOnly ||
		d.Replies[1].Err != nil {
		t.Errorf("a write and a read: got %v, %+v, want only the write refused", d.Err, d.Replies)
	}
	change := internode.ChangeMap(placement.EncodeChange(placement.Change{SetHold: &placement.SetHold{Hold: true}}))
	h.cores[h.leaderNow(katakv.MetaShard)].Submit(&replica.Request{Shard: katakv.MetaShard, Operations: []command.Operation{change}})
	h.settle()
	if d := h.take(1)[0]; d.Err != nil {
		t.Errorf("a change of the cluster map was refused, which could help: %v", d.Err)
	}

	others := []int{1, 2}
	for _, i := range others {
		h.cores[i].Suspect(h.m.Nodes[0].ID)
	}
	for range 3 {
		for _, i := range others {
			h.cores[i].Tick()
		}
		h.among(others)
	}
	if after := h.leads(); after[1]+after[2] != len(h.m.Shards) {
		t.Errorf("after the end of a node the others lead %v of %d shards", after[1:], len(h.m.Shards))
	}

	h.nearlyFull(2, false)
	for range balance {
		for _, i := range others {
			h.cores[i].Tick()
		}
		h.among(others)
	}
	if after := h.leads(); after[2] != len(h.m.Shards) {
		t.Errorf("the only node with space leads %d of %d shards", after[2], len(h.m.Shards))
	}
}

// TestWritesNeedAQuorumWithSpace: further writes would stop two of the three nodes.
func TestWritesNeedAQuorumWithSpace(t *testing.T) {
	h := newHarness(t, 3, 6)
	h.elect()
	h.nearlyFull(0, true)
	h.nearlyFull(1, true)
	h.tick(balance)
	if refused := h.write(); refused != len(h.m.Shards)-1 {
		t.Errorf("%d writes were refused, want all", refused)
	}
	h.nearlyFull(1, false)
	if refused := h.write(); refused > 0 {
		t.Errorf("%d writes were refused although two nodes have space", refused)
	}
}

// TestSuccessorsHaveSpace: of those who could follow a leader that is lost, one with disk space does.
func TestSuccessorsHaveSpace(t *testing.T) {
	h := newHarness(t, 3, 6)
	h.elect()
	h.nearlyFull(1, true)
	h.tick(balance)
	others := []int{1, 2}
	for _, i := range others {
		h.cores[i].Suspect(h.m.Nodes[0].ID)
	}
	for range 3 {
		for _, i := range others {
			h.cores[i].Tick()
		}
		h.among(others)
	}
	if after := h.leads(); after[1] != 0 || after[2] != len(h.m.Shards) {
		t.Errorf("the node with little space leads %d shards, the other one %d of %d", after[1], after[2], len(h.m.Shards))
	}
}
