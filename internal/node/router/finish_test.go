package router_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// TestFinishAsksOneAfterTheOther has a router finish a transaction whose primary is led here, and another slot elsewhere.
func TestFinishAsksOneAfterTheOther(t *testing.T) {
	h := newHarness(t)
	primary, other := h.m.Shard(1).Slots.First, h.m.Shard(2).Slots.First
	lost := []replica.Unfinished{{
		ID: txn.ID{Node: 3, Number: 8}, Primary: primary, Slots: []katakv.Slot{other},
	}}
	state := func(outcome txn.Outcome) []command.Reply {
		s := txn.State{Outcome: outcome, Slots: []katakv.Slot{primary, other}}
		return []command.Reply{s.Reply()}
	}
	h.router.TakeOver(h.now, h.now, lost)
	h.router.TakeOver(h.now, h.now, lost) // another core reports it, too
	steps := 0
	for _, outcomes := range [][2]txn.Outcome{
		{txn.Logged, txn.Logged},
		{txn.Committed, txn.Committed},
		{txn.Unknown},
	} {
		fx := h.router.Effects()
		if len(fx.Submit) != 1 || len(fx.Frames) != 0 || len(fx.Done) != 0 {
			t.Fatalf("%d submissions, %d frames, %d done", len(fx.Submit), len(fx.Frames), len(fx.Done))
		}
		steps++
		h.router.Completed(h.now, []replica.Completion{{Request: fx.Submit[0], Index: 9, Replies: state(outcomes[0])}})
		fx = h.router.Effects()
		if len(fx.Frames) == 0 {
			break
		}
		steps++
		h.router.ForwardReply(h.now, 2, &wire.ForwardReply{
			ID: fx.Frames[0].Message.(*wire.Forward).ID, Index: 3, Replies: state(outcomes[1]),
		})
	}
	if steps != 5 {
		t.Errorf("%d steps, want 5", steps)
	}
	h.router.TakeOver(h.now, h.now, lost)
	if fx := h.router.Effects(); len(fx.Submit) != 1 {
		t.Error("it is not asked for again")
	}
}
