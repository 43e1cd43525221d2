package core_test

import (
	"fmt"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
)

// idempotent returns a request with an id, which adds one to the key.
func (h *harness) idempotent() *replica.Request {
	r := h.request(1, "incr")
	r.Operations[0].Idempotent = &command.Idempotent{ID: []byte("id"), Retention: katakv.DefaultRequestRetention}
	return r
}

// writes counts the entries of shard 1 that are to be logged and change something.
func writes(fx *core.Effects) (n int) {
	if fx.Log == nil {
		return 0
	}
	for _, u := range fx.Log.Updates {
		for _, e := range u.Entries {
			if u.Shard == 1 && e.GetType() == raftpb.EntryNormal && len(e.GetData()) > 0 {
				n++
			}
		}
	}
	return n
}

// electNext lets core next lead shard 1 with the vote of another one, while nobody hears the third. It returns what
// next does as its leader at first: nothing of that is carried out.
func (h *harness) electNext(next, voter int) *core.Effects {
	h.t.Helper()
	among := []int{next, voter}
	for range 60 {
		h.cores[next].Tick()
		h.cores[voter].Tick()
		for h.cores[next].HasWork() || h.cores[voter].HasWork() {
			fx := h.pass(next)
			if h.cores[next].Status()[1].Leads {
				return fx
			}
			h.carryAmong(next, among, fx)
			h.carryAmong(voter, among, h.pass(voter))
		}
	}
	h.t.Fatal("it is not elected")
	return nil
}

// A write was acknowledged by the leader before, and its successor has it in its log without knowing that it is
// committed. What comes then must see it; and the same request again must not be executed again.
func TestSuccessorsEvaluateOnWhatWasCommitted(t *testing.T) {
	for name, want := range map[string]int64{"another write": 2, "the same request": 1} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, 3, 1)
			h.elect()
			old := h.leader(1)
			next, voter := next(old), next(next(old))
			h.cores[old].Submit(h.idempotent())
			h.talk(old, next)
			if d := h.take(1)[0]; d.Err != nil || d.Replies[0].Int != 1 {
				t.Fatalf("got %+v", d)
			}
			held := []*core.Effects{h.electNext(next, voter)}
			r := h.idempotent()
			if want == 2 {
				r = h.request(1, "incr")
			}
			h.cores[next].Submit(r)
			for range 3 {
				h.cores[next].Tick()
				fx := h.pass(next)
				if writes(fx) > 0 || len(fx.Completions) > 0 {
					t.Fatal("it evaluates before it has applied an entry of its own term")
				}
				held = append(held, fx)
			}
			for _, fx := range held {
				h.carryAmong(next, []int{next, voter}, fx)
			}
			h.talk(next, voter)
			if d := h.take(1)[0]; d.Err != nil || d.Replies[0].Int != want {
				t.Errorf("got %+v; want %d", d, want)
			}
		})
	}
}

// A leader that was cut off has evaluated a lot, one write upon the other. Nothing of that has happened when it leads
// again.
func TestEffectsOfALostLeadershipAreNotSeen(t *testing.T) {
	const lost = 100 // entries: more than take their places
	h := newHarness(t, 3, 1)
	h.elect()
	leader := h.leader(1)
	for range lost {
		h.cores[leader].Submit(h.request(1, "incr"))
		h.talk(leader)
	}
	h.take(0)
	others := []int{next(leader), next(next(leader))}
	for range 60 {
		for _, i := range others {
			h.cores[i].Tick()
		}
		h.talk(others...)
	}
	h.everybodyTalks()
	h.elect()
	for _, d := range h.take(lost) {
		if d.Err == nil || d.Err.Code != katakv.CodeNotLeader {
			t.Fatalf("got %+v; want a write that was overwritten refused", d)
		}
	}
	if at := h.cores[leader].Status()[1].Applied; at > lost {
		t.Fatalf("index %d is applied: the test shows nothing", at)
	}
	h.cores[leader].Submit(h.request(1, "incr"))
	h.settle()
	if d := h.take(1)[0]; d.Err != nil || d.Replies[0].Int != 1 {
		t.Errorf("got %+v; want 1", d)
	}
}

func next(i int) int { return (i + 1) % 3 }

// depose tells a core of a later leader of shard 1.
func (h *harness) depose(i int) {
	h.t.Helper()
	s, other := h.cores[i].Status()[1], next(i)
	h.cores[i].Receive(h.m.Nodes[other].ID, &wire.RaftBatch{Items: []wire.RaftItem{{Shard: 1, Message: &raftpb.Message{
		Type: raftpb.MsgHeartbeat.Enum(), From: new(uint64(h.replicaOn(other, 1))), To: new(uint64(s.Replica)), Term: new(uint64(s.Term + 1)),
	}}}})
}

// An answer without an entry is that of a leader: it waits until that has made sure that it still leads, and until what
// it has seen is committed. If the leadership ends before, it was none.
func TestAnswersWithoutAnEntryEndWithTheLeadership(t *testing.T) {
	for _, level := range []katakv.Level{katakv.LevelStrong, katakv.LevelEventual} {
		for _, committed := range []bool{true, false} {
			t.Run(fmt.Sprintf("%v, on what is committed: %v", level, committed), func(t *testing.T) {
				h := newHarness(t, 3, 1)
				h.elect()
				leader := h.leader(1)
				h.holdDisk = !committed
				h.cores[leader].Submit(h.request(1, "incr"))
				h.settle()
				h.done = nil
				r := &replica.Request{Shard: 1, Operations: []command.Operation{command.New("setnx", h.key(1), nil)}}
				r.Read.Level = level // which is for reads
				h.cores[leader].Submit(r)
				if committed {
					h.talk(leader) // nobody hears its question
				} else {
					h.settle()
				}
				h.take(0)
				h.depose(leader)
				h.talk(leader)
				if d := h.take(1)[0]; d.Request != r || d.Err == nil || d.Err.Code != katakv.CodeNotLeader {
					t.Errorf("got %+v; want it refused", d)
				}
			})
		}
	}
}
