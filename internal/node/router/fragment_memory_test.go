package router_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// fixedMemory holds so many bytes.
type fixedMemory int

func (m fixedMemory) Lend(int) int { return int(m) }

func TestFragmentsAreDroppedWithoutMemory(t *testing.T) {
	const valueBytes = 10_000
	replies := func() []command.Reply {
		return []command.Reply{{Kind: command.ReplyArray, Array: []command.Reply{command.BulkReply(make([]byte, valueBytes))}}}
	}
	for memory, drops := range map[fixedMemory]bool{0: true, valueBytes * 3 / 2: true, 3 * valueBytes: false} {
		h := newHarness(t)
		b := h.start(router.Forward, command.New("mget", h.key(1, 0), h.key(2, 0)))
		b.Fragments = memory
		fx := h.router.Effects()
		h.router.Completed(h.now, []replica.Completion{{Request: fx.Submit[0], Replies: replies()}})
		forward, _ := fx.Frames[0].Message.(*wire.Forward)
		h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: forward.ID, Replies: replies()})
		call := &b.Calls[0]
		if len(h.router.Effects().Done) != 1 || b.Dropped != drops || call.JoinedBytes < 2*valueBytes {
			t.Errorf("with %d bytes: dropped %v, and counted %d bytes", memory, b.Dropped, call.JoinedBytes)
		}
		if drops {
			wantError(t, b, 0, katakv.CodeTryAgain)
		} else if len(call.Reply.Array) != 2 {
			t.Errorf("got %d values, %v", len(call.Reply.Array), call.Reply.Err)
		}
	}
}

func TestTransactionIsAbortedWithoutMemory(t *testing.T) {
	const valueBytes = 10_000
	withValue := func(*command.Operation) command.Reply {
		value := command.BulkReply(make([]byte, valueBytes))
		answer := txn.ParticipantAnswer{Outcome: txn.ParticipantLogged, Replies: []command.Reply{value}}
		return answer.Reply()
	}
	// A takeover may commit the transaction first. It must then not be repeated.
	for decision, want := range map[txn.Outcome]katakv.Code{
		txn.Aborted: katakv.CodeTryAgain, txn.Committed: katakv.CodeUnknown,
	} {
		h := newHarness(t)
		b := h.startAtomic(&client{}, command.New("getdel", h.key(1, 0)), command.New("getdel", h.key(2, 0)))
		b.Fragments = fixedMemory(4 * valueBytes)
		fx := h.router.Effects()
		fx = h.reply(&fx, withValue)
		h.wantSteps(&fx, txn.StepAbort)
		fx = h.reply(&fx, state(decision))
		wantError(t, b, 1, want)
		if len(fx.Done) != 1 || b.Dropped != (decision == txn.Aborted) {
			t.Errorf("after decision %v: %d done, dropped %v", decision, len(fx.Done), b.Dropped)
		}
		if b.Dropped && b.Calls[0].JoinedBytes < 2*valueBytes {
			t.Errorf("counted %d bytes, want at least %d", b.Calls[0].JoinedBytes, 2*valueBytes)
		}
	}
}

func TestLargeRepliesNeedAReservation(t *testing.T) {
	const replyBytes = 1 << 20
	h := newHarness(t)
	calls := []router.Call{{Operation: command.New("get", h.key(1, 0))}, {Operation: command.New("get", h.key(2, 0))}}
	run := func() *router.Batch {
		b := &router.Batch{Atomic: &router.Atomic{}, Calls: calls, Fragments: fixedMemory(replyBytes)}
		h.router.Start(h.now, b)
		fx := h.router.Effects()
		h.reply(&fx, func(op *command.Operation) command.Reply {
			if !op.LimitsReplies {
				return logged(op)
			}
			answer := txn.ParticipantAnswer{Outcome: txn.ParticipantTooLarge, ReplyBytes: replyBytes}
			return answer.Reply()
		})
		return b
	}
	if first := run(); !first.Dropped || calls[0].JoinedBytes < 2*replyBytes {
		t.Fatalf("the first attempt: dropped %v, and counted %d bytes", first.Dropped, calls[0].JoinedBytes)
	}
	if second := run(); second.Dropped || second.Atomic.Err != nil || calls[1].Reply.Kind != command.ReplyOK {
		t.Errorf("the second attempt: dropped %v, error %v", second.Dropped, second.Atomic.Err)
	}
}
