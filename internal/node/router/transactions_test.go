package router_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/session"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// reply answers everything that the router has sent, with the reply that f returns for each operation.
func (h *harness) reply(fx *router.Effects, f func(op *command.Operation) command.Reply) router.Effects {
	h.t.Helper()
	for _, r := range fx.Submit {
		c := replica.Completion{Request: r, Index: 7}
		for i := range r.Operations {
			c.Replies = append(c.Replies, f(&r.Operations[i]))
		}
		h.router.Completed(h.now, []replica.Completion{c})
	}
	for _, frame := range fx.Frames {
		m := frame.Message.(*wire.Forward)
		reply := &wire.ForwardReply{ID: m.ID, Index: 8}
		for i := range m.Operations {
			reply.Replies = append(reply.Replies, f(&m.Operations[i]))
		}
		h.router.ForwardReply(h.now, frame.To, reply)
	}
	return h.router.Effects()
}

func logged(op *command.Operation) command.Reply {
	p, _ := txn.ParseParticipant(op.Args)
	a := txn.ParticipantAnswer{Outcome: txn.ParticipantLogged}
	for range p.Commands {
		a.Replies = append(a.Replies, command.OKReply())
	}
	return a.Reply()
}

func state(outcome txn.Outcome) func(*command.Operation) command.Reply {
	return func(*command.Operation) command.Reply {
		s := txn.State{Outcome: outcome}
		return s.Reply()
	}
}

// steps returns the steps that the router has sent, in the order of the nodes.
func (h *harness) steps(fx *router.Effects) (steps []txn.Step) {
	h.t.Helper()
	add := func(ops []command.Operation) {
		for i := range ops {
			_, _, step, err := txn.ParseStep(ops[i].Args)
			if err != nil {
				h.t.Fatalf("no step: %v", err)
			}
			steps = append(steps, step)
		}
	}
	for _, r := range fx.Submit {
		add(r.Operations)
	}
	for _, f := range fx.Frames {
		add(f.Message.(*wire.Forward).Operations)
	}
	return steps
}

func (h *harness) wantSteps(fx *router.Effects, want ...txn.Step) {
	h.t.Helper()
	got := h.steps(fx)
	if len(got) != len(want) {
		h.t.Fatalf("got steps %v, want %v", got, want)
	}
	for i := range want {
		if got[i] != want[i] {
			h.t.Fatalf("got steps %v, want %v", got, want)
		}
	}
}

func (h *harness) startAtomic(from router.Client, ops ...command.Operation) *router.Batch {
	b := &router.Batch{Atomic: &router.Atomic{}, Client: from, Session: &session.Session{}}
	for i := range ops {
		b.Calls = append(b.Calls, router.Call{Operation: ops[i]})
	}
	h.router.Start(h.now, b)
	return b
}

func TestTransactionOverShards(t *testing.T) {
	h := newHarness(t)
	mset := command.New("mset", h.key(1, 0), []byte("v"), h.key(2, 0), []byte("v"))
	b := h.startAtomic(&client{}, mset)
	fx := h.router.Effects()
	if len(fx.Submit) != 1 || len(fx.Frames) != 1 || len(fx.Done) != 0 {
		t.Fatalf("got %d submissions, %d frames, %d done", len(fx.Submit), len(fx.Frames), len(fx.Done))
	}
	fx = h.reply(&fx, logged)
	if len(fx.Done) != 1 || fx.Done[0] != b || b.Calls[0].Reply.Kind != command.ReplyOK || len(b.Calls[0].ServedByShard) != 2 {
		t.Fatalf("once both prepares are logged, got %d done: %+v", len(fx.Done), b.Calls[0])
	}
	if index, _ := b.Session.Seen(2); index != 8 {
		t.Errorf("the session has seen index %d of shard 2, want 8", index)
	}
	h.wantSteps(&fx, txn.StepCommit, txn.StepApplyEarly)
	h.reply(&fx, state(txn.Committed))
	h.tick(100 * time.Millisecond)
	fx = h.router.Effects()
	h.wantSteps(&fx, txn.StepForget, txn.StepForget)
	fx = h.reply(&fx, state(txn.Unknown))
	h.wantSteps(&fx)
	if h.router.Transactions().Unfinished > 0 {
		t.Errorf("%+v after all steps", h.router.Transactions())
	}
}

// Each decision of a chain leaves with the next prepares, the last one by the timer, and one request per shard deletes all
// records.
func TestDependentTransactionsTakeOneRound(t *testing.T) {
	const chain = 5
	h := newHarness(t)
	shards := &burst{harness: h, attempts: make(map[txn.ID]bool)}
	var fx router.Effects
	for i := range chain {
		calls := []router.Call{{Operation: set(h.key(1, 0))}, {Operation: set(h.key(2, 0))}}
		h.router.Start(h.now, &router.Batch{Atomic: &router.Atomic{Followed: true}, Calls: calls})
		h.router.SendDelayed(fx.Delayed) // the timer comes too late
		fx = h.router.Effects()
		last := min(i, 1)
		if len(fx.Submit) != last+1 || len(fx.Frames) != last+1 || !txn.IsPrepare(&fx.Submit[last].Operations[0]) {
			t.Fatalf("transaction %d begins with %+v", i, fx)
		}
		if fx = h.reply(&fx, shards.execute); len(fx.Done) != 1 {
			t.Fatalf("transaction %d has no answer after one round", i)
		}
		h.wantSteps(&fx)
	}
	h.router.SendDelayed(fx.Delayed)
	fx = h.router.Effects()
	h.wantSteps(&fx, txn.StepCommit, txn.StepApplyEarly)
	h.reply(&fx, shards.execute)
	h.tick(100 * time.Millisecond)
	fx = h.router.Effects()
	h.wantSteps(&fx, slices.Repeat([]txn.Step{txn.StepForget}, 2*chain)...)
	if h.reply(&fx, shards.execute); len(fx.Submit)+len(fx.Frames) != 2 || h.router.Coordinates() {
		t.Errorf("the cleanup sends %+v, and leaves %+v", fx, h.router.Transactions())
	}
}

func TestPrepareCarriesAllowOOM(t *testing.T) {
	h := newHarness(t)
	op := set(h.key(2, 0))
	op.AllowOOM = true
	h.startAtomic(&client{}, op)
	p, err := txn.ParseParticipant(h.forwarded().Operations[0].Args)
	if err != nil || !p.Commands[0].AllowOOM {
		t.Errorf("got %+v, %v, want AllowOOM", p, err)
	}
}

// TestLostPrepareOfTransaction loses the node that has a prepare. The prepare must not be sent again: the router has the
// transaction aborted, and begins another one.
func TestLostPrepareOfTransaction(t *testing.T) {
	h := newHarness(t)
	b := h.startAtomic(&client{}, set(h.key(1, 0)), set(h.key(2, 0)))
	fx := h.router.Effects()
	h.router.Suspect(2)
	fx.Frames = nil
	fx = h.reply(&fx, logged)
	h.wantSteps(&fx, txn.StepAbort)
	fx = h.reply(&fx, state(txn.Aborted))
	h.router.ClearSuspicion(2)
	more := h.router.Effects()
	fx.Frames = append(fx.Frames, more.Frames...)
	answered := h.reply(&fx, func(op *command.Operation) command.Reply {
		if _, err := txn.ParseParticipant(op.Args); op.Spec.Name == "transactionpart" && err == nil {
			return logged(op)
		}
		return state(txn.Aborted)(op)
	})
	if len(answered.Done) != 1 || b.Calls[0].Reply.Kind != command.ReplyOK || b.Calls[1].Reply.Kind != command.ReplyOK {
		t.Fatalf("the second attempt gives %d done: %+v", len(answered.Done), b.Calls)
	}
}

// TestTransactionOutlivesItsClient answers a client at its deadline while a prepare has no answer yet.
func TestTransactionOutlivesItsClient(t *testing.T) {
	h := newHarness(t)
	waits := &client{}
	b := h.startAtomic(waits, set(h.key(1, 0)), set(h.key(2, 0)))
	fx := h.router.Effects()
	h.tick(timeout)
	expired := h.router.Effects()
	if len(expired.Done) != 1 {
		t.Fatalf("got %d done at the deadline", len(expired.Done))
	}
	wantError(t, b, 0, katakv.CodeUnknown)
	b.Client, b.Session = nil, nil // they belong to the client again
	late := h.reply(&fx, logged)
	if len(late.Done) != 0 {
		t.Errorf("answered twice")
	}
	h.wantSteps(&expired, txn.StepAbort)
}

// TestQueuedTransactionsAfterPause lets the deadlines of transactions on one key pass at once, as when the process was
// stopped. The last one must not begin when the one before makes way for it.
func TestQueuedTransactionsAfterPause(t *testing.T) {
	h := newHarness(t)
	var all [3]*router.Batch
	for i := range all {
		all[i] = h.startAtomic(&client{}, set(h.key(1, 0)), set(h.key(2, 0)))
	}
	h.router.Effects()
	h.tick(timeout)
	fx := h.router.Effects()
	if len(fx.Done) != len(all) {
		t.Fatalf("got %d done at the deadline", len(fx.Done))
	}
	wantError(t, all[0], 0, katakv.CodeUnknown)
	wantError(t, all[1], 0, katakv.CodeTryAgain)
	wantError(t, all[2], 0, katakv.CodeTryAgain)
	h.wantSteps(&fx, txn.StepAbort)
}

// TestRefusedTransaction refuses one that came as a single operation. It has one error, so that the client tries all of it again.
func TestRefusedTransaction(t *testing.T) {
	whole := txn.Transaction{Commands: []command.Operation{command.New("get", []byte("a")), command.New("get", []byte("b"))}}
	op, _ := whole.Operation()
	b := router.Batch{Calls: []router.Call{{Operation: op}}}
	crossSlot := b.RunCrossSlot(func(b router.Batch) { router.New(timeout, 1).Start(0, &b) })
	if reply := b.Calls[0].Reply; !crossSlot || reply.Kind != command.ReplyError || reply.Err != router.ErrNoCluster {
		t.Errorf("got %v, %+v", crossSlot, reply)
	}
}
