package router_test

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// TestQueuesOutliveTheLeader loses the node to which a command went whose client cannot repeat it: the next leader gets it with the same id, and remembers
// even that there was nothing, since the first attempt may still come.
func TestQueuesOutliveTheLeader(t *testing.T) {
	for name, make := range map[string]func(key []byte) command.Operation{
		"wait": func(key []byte) command.Operation { return pop(key, "5") },
		"push": func(key []byte) command.Operation { return command.New("lpush", key, []byte("job")) },
		"name": func(key []byte) command.Operation { return command.New("sadd", key, []byte("queue")) },
		"entry": func(key []byte) command.Operation {
			return command.New("xadd", key, []byte("*"), []byte("job"), []byte("1"))
		},
		"script": func(key []byte) command.Operation { return command.New("eval", []byte("return 1"), []byte("1"), key) },
		"transaction": func(key []byte) command.Operation {
			op, _ := (&txn.Transaction{Commands: []command.Operation{set(key)}}).Operation()
			return op
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			b := h.start(router.Forward, make(h.key(2, 0)))
			first := h.forwarded()
			idempotent := first.Operations[0].Idempotent
			if idempotent == nil || !idempotent.FromNode() || idempotent.MayHaveOtherAttempts() || idempotent.Retention < time.Second {
				t.Fatalf("it has the id %+v", idempotent)
			}
			h.router.PeerDown(2)
			h.lead(2, 3, 6)
			second := h.forwarded()
			if got := second.Operations[0].Idempotent; second.ID == first.ID || got == nil || string(got.ID) != string(idempotent.ID) || !got.MayHaveOtherAttempts() {
				t.Fatalf("sent again: %+v with %+v, want %+v", second, got, idempotent)
			}
			h.router.ForwardReply(h.now, 3, &wire.ForwardReply{ID: second.ID, Index: 3, Replies: []command.Reply{command.IntReply(1)}})
			if done := h.router.Effects().Done; len(done) != 1 || b.Calls[0].Reply.Int != 1 {
				t.Errorf("got %d done, %+v", len(done), b.Calls[0].Reply)
			}
		})
	}
}

// TestWorkersOutliveTheLeader loses the node to which the commands of one pipeline went: scripts, a job with its queue, and whatever a client sends that has
// waited for a job.
func TestWorkersOutliveTheLeader(t *testing.T) {
	script := func(key []byte) command.Operation { return command.New("eval", []byte("return 1"), []byte("1"), key) }
	for name, tt := range map[string]struct {
		worker bool
		make   func(key []byte) command.Operation
	}{
		"scripts":           {false, script},
		"a job":             {false, func(key []byte) command.Operation { return command.New("sadd", key, []byte("queue")) }},
		"a worker's values": {true, set},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			b := &router.Batch{Mode: router.Forward, RetryWrites: tt.worker, Calls: make([]router.Call, 3)}
			for i := range b.Calls {
				b.Calls[i].Operation = tt.make(h.key(2, i))
			}
			h.router.Start(h.now, b)
			first := map[string]bool{}
			for i, op := range h.forwarded().Operations {
				if !op.Idempotent.MayHaveOtherAttempts() {
					t.Errorf("if command %d changes nothing, it may be executed again after those behind it", i)
				}
				first[string(op.Idempotent.ID)] = true
			}
			h.router.PeerDown(2)
			h.lead(2, 3, 6)
			again := h.forwarded()
			for i, op := range again.Operations {
				if !first[string(op.Idempotent.ID)] || !op.Idempotent.MayHaveOtherAttempts() {
					t.Errorf("command %d is sent again with the id %+v", i, op.Idempotent)
				}
			}
			if len(first) != 3 || len(again.Operations) != 3 {
				t.Errorf("%d ids, and %d commands sent again", len(first), len(again.Operations))
			}
			replies := []command.Reply{command.IntReply(1), command.IntReply(2), command.IntReply(3)}
			h.router.ForwardReply(h.now, 3, &wire.ForwardReply{ID: again.ID, Index: 3, Replies: replies})
			if done := h.router.Effects().Done; len(done) != 1 || b.Calls[2].Reply.Int != 3 {
				t.Errorf("got %d done, %+v", len(done), b.Calls)
			}
		})
	}
}

// TestWhatGetsNoID is what no node may send again: it hears that its fate is unknown.
func TestWhatGetsNoID(t *testing.T) {
	push := func(h *harness, n int) command.Operation { return command.New("lpush", h.key(2, n), []byte("job")) }
	for name, start := range map[string]func(h *harness) *router.Batch{
		"a plain value": func(h *harness) *router.Batch { return h.start(router.Forward, set(h.key(2, 0))) },
		"an import": func(h *harness) *router.Batch {
			return h.start(router.Forward, push(h, 0), push(h, 1), push(h, 2), push(h, 3), push(h, 4))
		},
		"a job beside a plain value": func(h *harness) *router.Batch { return h.start(router.Forward, push(h, 0), set(h.key(2, 0))) },
		"a worker's write behind a read": func(h *harness) *router.Batch {
			b := &router.Batch{Mode: router.Forward, RetryWrites: true, Calls: []router.Call{{Operation: get(h.key(2, 0))}, {Operation: set(h.key(2, 0))}}}
			h.router.Start(h.now, b)
			return b
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			b := start(h)
			if idempotent := h.forwarded().Operations[0].Idempotent; idempotent != nil {
				t.Errorf("it has the id %+v", idempotent)
			}
			h.router.PeerDown(2)
			wantError(t, b, 0, katakv.CodeUnknown)
		})
	}
}

// TestDoubtWithoutAnID has no leader take what a node was lost with. Its client knows of no id, also when the command now belongs to another shard.
func TestDoubtWithoutAnID(t *testing.T) {
	for _, split := range []bool{false, true} {
		h := newHarness(t)
		slots := h.m.Shard(2).Slots
		b := h.start(router.Forward, command.New("lpush", []byte(slot.Range{First: slots.Last, Last: slots.Last}.Key("jobs")), []byte("job")))
		h.router.PeerDown(2)
		if split {
			next, err := h.m.Apply(placement.Change{SplitShard: &placement.SplitShard{Shard: 2, At: slots.Last}})
			if err != nil {
				t.Fatal(err)
			}
			h.router.SetMap(1, next)
		}
		h.tick(time.Second)
		h.tick(timeout)
		h.tick(timeout)
		wantError(t, b, 0, katakv.CodeUnknown)
		if got := b.Calls[0].Reply.Err.Message; !strings.HasSuffix(got, ": read before you retry") {
			t.Errorf("split %v: got %q", split, got)
		}
	}
}

// TestWaitsGoOnAfterALossAndARefusal loses a leader, and has the next one step down much later. That one had no stored reply, so the wait goes on.
func TestWaitsGoOnAfterALossAndARefusal(t *testing.T) {
	for _, waited := range []bool{true, false} {
		h := newHarness(t)
		h.lead(1, 2, 5)
		b := h.start(router.Forward, pop(h.key(1, 0), "0"))
		h.forwarded()
		h.router.PeerDown(2)
		h.lead(1, 3, 6)
		second := h.forwarded()
		for range 100 {
			h.tick(time.Second)
		}
		refusal := &wire.ForwardReply{ID: second.ID, Err: katakv.Errorf(katakv.CodeNotLeader, "led elsewhere")}
		if waited {
			refusal.Index = 9
		}
		h.router.Leadership([]replica.Leadership{{Shard: 1, Term: 7}})
		h.router.ForwardReply(h.now, 3, refusal)
		h.tick(time.Second)
		if !waited { // nobody knows what came of the first attempt
			wantError(t, b, 0, katakv.CodeUnknown)
			continue
		}
		h.lead(1, 2, 8)
		if h.forwarded().Operations[0].Idempotent == nil {
			t.Error("it waits without an id")
		}
	}
}

// TestWaitsAreInDoubtForSomeTime lets a wait go on at the next leader only as long as that remembers what the last one may have given it.
func TestWaitsAreInDoubtForSomeTime(t *testing.T) {
	h := newHarness(t)
	h.lead(1, 2, 5)
	b := h.start(router.Forward, pop(h.key(1, 0), "0"))
	for i, without := range []time.Duration{command.NodeRetention / 3, command.NodeRetention / 2, command.NodeRetention} { // the second time it remembers for longer
		h.forwarded()
		for range 100 { // it waits there
			h.tick(time.Second)
		}
		leader := katakv.NodeID(2 + i%2)
		h.router.Leadership([]replica.Leadership{{Shard: 1, Term: katakv.Term(6 + 2*i)}})
		h.router.PeerDown(leader)
		for began := h.now; h.now < began+without; {
			h.tick(time.Second)
		}
		h.lead(1, 5-leader, katakv.Term(7+2*i))
	}
	wantError(t, b, 0, katakv.CodeUnknown)
}

func TestScriptsWithoutKeysGetIDs(t *testing.T) {
	h := newHarness(t)
	h.router.Leadership([]replica.Leadership{{Shard: 1, Term: 6}})
	h.lead(1, 2, 6)
	h.start(router.Forward, command.New("eval", []byte("return 1"), []byte("0")))
	if h.forwarded().Operations[0].Idempotent == nil {
		t.Error("it has no request id")
	}
}
