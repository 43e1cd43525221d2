package core_test

import (
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
)

// leads returns how many shards each core leads.
func (h *harness) leads() []int {
	var n []int
	for _, c := range h.cores {
		n = append(n, c.Leading())
	}
	return n
}

// among lets only some cores work, so that the others seem dead.
func (h *harness) among(cores []int) {
	h.t.Helper()
	for range 100 {
		for _, i := range cores {
			if h.cores[i].HasWork() {
				h.carryAmong(i, cores, h.pass(i))
			}
		}
	}
}

// abreast is among for cores that work at the same time: what one of them sends, the others see after their own pass.
func (h *harness) abreast(cores []int) {
	h.t.Helper()
	for range 100 {
		passes := make([]*core.Effects, len(cores))
		for at, i := range cores {
			passes[at] = h.pass(i)
		}
		for at, i := range cores {
			h.carryAmong(i, cores, passes[at])
		}
	}
}

func TestSuspectedLeadersAreReplacedAtOnce(t *testing.T) {
	h := newHarness(t, 3, 6)
	h.elect()
	dead := h.leader(1)
	others := []int{(dead + 1) % 3, (dead + 2) % 3}
	// One after the other comes to suspect it: the first candidates ask before the other would vote, and once more a
	// tick later.
	for _, i := range others {
		h.cores[i].Suspect(h.m.Nodes[dead].ID)
		h.among(others)
	}
	for range 2 {
		for _, i := range others {
			h.cores[i].Tick()
			h.among(others)
		}
	}
	after := h.leads()
	if got, want := after[others[0]]+after[others[1]], len(h.m.Shards); got != want {
		t.Errorf("the others lead %d of %d shards", got, want)
	}
}

func TestLateMessageOfASuspectedLeaderDelaysNoFailover(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	dead := h.leader(1)
	others := []int{(dead + 1) % 3, (dead + 2) % 3}
	for _, i := range others {
		h.cores[i].Suspect(h.m.Nodes[dead].ID)
		h.among([]int{i}) // its first campaign is lost
	}
	h.cores[dead].Submit(h.request(1, "incr"))
	h.settle() // the last entry of the dead leader arrives
	for range core.DefaultElectionTicks - 1 {
		for _, i := range others {
			h.cores[i].Tick()
			h.among(others)
		}
	}
	if after := h.leads(); after[others[0]]+after[others[1]] != len(h.m.Shards) {
		t.Errorf("before an election timeout the nodes lead %v shards", after)
	}
}

func TestSuspicionOfOneNodeAloneChangesNothing(t *testing.T) {
	h := newHarness(t, 3, 3)
	h.elect()
	before := h.leads()
	suspicious := (h.leader(1) + 1) % 3
	for range 50 {
		h.cores[suspicious].Suspect(h.m.Nodes[h.leader(1)].ID)
		for _, c := range h.cores {
			c.Tick()
		}
		h.settle()
	}
	for i, n := range h.leads() {
		if n != before[i] {
			t.Errorf("core %d leads %d shards, %d before", i, n, before[i])
		}
	}
	h.done = nil
	h.cores[h.leader(1)].Submit(h.request(1, "incr"))
	h.settle()
	if d := h.take(1)[0]; d.Err != nil {
		t.Errorf("a write was refused: %v", d.Err)
	}
}

func TestTrustIsGivenBack(t *testing.T) {
	h := newHarness(t, 3, 3)
	h.elect()
	for _, c := range h.cores {
		for i := range h.m.Nodes {
			c.Suspect(h.m.Nodes[i].ID)
			c.ClearSuspicion(h.m.Nodes[i].ID)
		}
		c.Suspect(katakv.NodeID(99)) // nobody's
	}
	h.settle()
	h.elect()
}

func TestStalledLeaderHandsItsShardsAway(t *testing.T) {
	h := newHarness(t, 3, 3)
	h.elect()
	stalled := h.leader(1)
	h.cores[stalled].SetStalled(true)
	for range 5 {
		for _, c := range h.cores {
			c.Tick()
		}
		h.settle()
	}
	if n := h.cores[stalled].Leading(); n != 0 {
		t.Errorf("a core whose disk stalls leads %d shards", n)
	}
	h.cores[stalled].SetStalled(false)
	h.elect()
}

// A node whose disk stalls whenever it leads gets its shards back less and less often: each time costs them a pause.
func TestShardsThatComeBackAreGivenBackLessOften(t *testing.T) {
	const ticks = 1000 // a minute and a half, in which leaders look 43 times where their shards belong
	h := newHarness(t, 3, 1)
	h.elect()
	preferred := h.cores[h.leader(1)]
	back, led := 0, true
	for range ticks {
		leads := slices.ContainsFunc(preferred.Status(), func(s core.Status) bool { return s.Shard == 1 && s.Leads })
		if leads && !led {
			back++
		}
		led = leads
		preferred.SetStalled(leads)
		h.tick(1)
	}
	if back < 2 || back > 10 {
		t.Errorf("the shard went back %d times within %d ticks, want it seldom, but not never", back, ticks)
	}
}

// A leader that is cut off in the midst of writes has told one follower more than the other.
func TestFollowerWithTheLongerLogTakesOver(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	lead := h.leader(1)
	first := -1 // the candidate that the members agree on
	for _, r := range h.m.Shard(1).Replicas {
		if i := int(r.Node) - 1; i != lead && first < 0 {
			first = i
		}
	}
	longer := 3 - lead - first
	h.cores[lead].Submit(h.request(1, "incr"))
	for _, f := range h.pass(lead).Frames {
		if int(f.To)-1 == longer {
			h.cores[longer].Receive(h.m.Nodes[lead].ID, f.Message)
		}
	}
	others := []int{longer, first}
	h.among(others)
	for _, i := range others {
		h.cores[i].Suspect(h.m.Nodes[lead].ID)
	}
	h.among(others)
	if !h.cores[longer].Status()[1].Leads {
		t.Error("the follower with the longer log waits for its turn")
	}
}

// TestWhoSuspectsAMajorityLooksAtOnce: a leader that hears nobody waits for no election timeout, which is long after
// its node was starved.
func TestWhoSuspectsAMajorityLooksAtOnce(t *testing.T) {
	h := newHarness(t, 3, 1)
	h.elect()
	i := h.leader(1)
	for range core.DefaultElectionTicks + 2 { // it has looked once, and heard nobody since
		h.cores[i].Tick()
		h.pass(i)
	}
	if h.leads()[i] == 0 {
		t.Fatal("it leads no more before it suspects anybody: the test shows nothing")
	}
	for _, n := range h.m.Nodes {
		if n.ID != h.m.Nodes[i].ID {
			h.cores[i].Suspect(n.ID)
		}
	}
	h.pass(i)
	if h.leads()[i] != 0 {
		t.Error("it goes on leading")
	}
}

// The designated successor has missed a replica move, so its Raft configuration lacks the only member that can win.
func TestSuccessorAsksAMemberThatItHasMissed(t *testing.T) {
	const added = 3
	h := newMoveHarness(t)
	lead := h.led(1)
	var followers []katakv.NodeID // by ascending replica id, so the first is the successor
	for _, r := range h.m.Shard(1).Replicas {
		if int(r.Node)-1 != lead {
			followers = append(followers, r.Node)
		}
	}
	h.deaf = followers[0]
	h.move(1, followers[1], added+1)
	h.deaf = 0
	others := []int{int(followers[0]) - 1, added}
	for _, i := range others {
		h.cores[i].Suspect(h.m.Nodes[lead].ID)
	}
	h.among(others)
	if !slices.ContainsFunc(h.cores[added].Status(), func(s core.Status) bool { return s.Shard == 1 && s.Leads }) {
		t.Error("the new member waits for Raft's random timeout")
	}
}
