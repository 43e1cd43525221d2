package core_test

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// enoughToSleep is how many ticks of nothing send an idle leader to sleep.
const enoughToSleep = 10

// newRestHarness is three cores whose followers give lease grants to whoever leads.
func newRestHarness(t *testing.T) *grantHarness {
	t.Helper()
	h := newGrantHarness(t)
	for i, c := range h.cores {
		for j := range h.cores {
			if i != j {
				c.BeginGrant(h.node(j), wire.GrantSeries{Boot: katakv.BootID(i + 1), Count: 1})
			}
		}
	}
	return h
}

// tick lets time pass, and returns how many messages the cores exchanged meanwhile.
func (h *grantHarness) tick(ticks int) (messages int) {
	h.t.Helper()
	for range ticks {
		for _, c := range h.cores {
			c.Tick()
		}
		for busy := true; busy; {
			busy = false
			for i, c := range h.cores {
				if !c.HasWork() {
					continue
				}
				busy = true
				fx := h.pass(i)
				for _, f := range fx.Frames {
					messages += len(f.Message.Items)
				}
				h.carry(i, fx)
			}
		}
	}
	return messages
}

func (h *grantHarness) asleep() bool { return h.cores[h.lead].Status()[1].Quiesced }

// sleep lets the leader fall asleep.
func (h *grantHarness) sleep() {
	h.t.Helper()
	h.tick(enoughToSleep)
	if !h.asleep() {
		h.t.Fatalf("awake after %d idle ticks: %+v", enoughToSleep, h.cores[h.lead].Status()[1])
	}
}

func TestIdleShardsExchangeNothing(t *testing.T) {
	h := newRestHarness(t)
	h.write()
	h.sleep()
	if n := h.tick(1000); n != 0 {
		t.Errorf("%d messages of idle shards", n)
	}
	if !h.leads(h.lead) {
		t.Error("an idle shard changed its leader")
	}
	want := h.cores[h.lead].Status()[1].Applied
	for i, c := range h.cores {
		if got := c.Status()[1].Applied; got != want {
			t.Errorf("core %d has applied %d of %d entries and hears of no more", i, got, want)
		}
	}
	h.write()
	if h.tick(1); h.asleep() {
		t.Error("asleep although something was written")
	}
	h.sleep()
}

func TestSleepingLeaderAnswersReadsUnderItsLease(t *testing.T) {
	h := newRestHarness(t)
	h.granted(h.peer, wire.GrantSeries{Boot: katakv.BootID(h.peer + 1), Count: 1}, 1000)
	h.write()
	h.sleep()
	if !h.readsAlone(1) {
		t.Error("no read under the lease")
	}
	if h.tick(1); !h.asleep() {
		t.Error("a read under the lease woke the leader")
	}
}

func TestLeaderOfFollowersWithoutGrantsStaysAwake(t *testing.T) {
	h := newGrantHarness(t)
	h.cores[h.peer].BeginGrant(h.node(h.lead), aSeries)
	if h.tick(2 * enoughToSleep); h.asleep() {
		t.Error("asleep, although a follower's timers run")
	}
}

// A follower that has heard nothing since the last entry does not know that it is committed.
func TestLeaderSleepsOnlyWhenTheCommitIndexIsKnown(t *testing.T) {
	h := newRestHarness(t)
	h.write()
	lead := h.cores[h.lead]
	for range 2 * enoughToSleep {
		lead.Tick()
		fx := h.pass(h.lead)
		for _, f := range fx.Frames {
			if f.To != h.node(h.peer) {
				h.cores[f.To-1].Receive(h.node(h.lead), f.Message)
			}
		}
		h.carry(h.other, h.pass(h.other))
		if h.asleep() {
			t.Fatal("asleep, although a follower has not heard what is committed")
		}
	}
	h.sleep()
}

func TestWhatWakesALeader(t *testing.T) {
	for name, disturb := range map[string]func(*grantHarness){
		"a node is suspected":     func(h *grantHarness) { h.cores[h.lead].Suspect(h.node(h.peer)) },
		"a connection breaks":     func(h *grantHarness) { h.cores[h.lead].PeerUnreachable(h.node(h.peer)) },
		"a grant in a new series": func(h *grantHarness) { h.granted(h.peer, wire.GrantSeries{Boot: 9, Count: 9}, 1000) },
		"somebody campaigns": func(h *grantHarness) {
			m, s := h.m.Shard(1), h.cores[h.lead].Status()[1]
			from, _ := m.ReplicaOn(h.node(h.peer))
			h.cores[h.lead].Receive(h.node(h.peer), &wire.RaftBatch{Items: []wire.RaftItem{{Shard: 1, Message: &raftpb.Message{
				Type: raftpb.MsgPreVote.Enum(), From: new(uint64(from.ID)), To: new(uint64(s.Replica)),
				Term: new(uint64(s.Term + 1)), Index: new(uint64(s.Last)), LogTerm: new(uint64(s.Term)),
			}}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newRestHarness(t)
			h.write()
			h.sleep()
			disturb(h)
			if h.asleep() {
				t.Error("asleep")
			}
			if n := h.tick(4); n == 0 {
				t.Error("the leader does not look after its followers")
			}
		})
	}
}
