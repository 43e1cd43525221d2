package router_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
)

// An answer that does not fit into the queue for a peer is sent later.
func TestAnswersThatWereNotSent(t *testing.T) {
	for _, tt := range []struct {
		name string
		op   func([]byte) command.Operation
		want katakv.Code // in the end; zero: the peer has given up
	}{
		{"to a write", set, 0},
		{"to a read", get, katakv.CodeTryAgain},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newHarness(t)
			h.router.Forward(h.now, 3, &wire.Forward{ID: 77, Shard: 1, Operations: []command.Operation{tt.op(h.key(1, 0))}})
			answer := []command.Reply{command.BulkReply([]byte("large"))}
			h.router.Completed(h.now, []replica.Completion{{Request: h.router.Effects().Submit[0], Replies: answer}})
			frames := h.router.Effects().Frames
			for range 3 {
				h.router.Unsent(frames[0])
				if frames = h.router.Effects().Frames; len(frames) != 0 {
					t.Fatal("it is offered again at once")
				}
				h.tick(25 * time.Millisecond)
				if frames = h.router.Effects().Frames; len(frames) != 1 || frames[0].To != 3 {
					t.Fatalf("got %+v; want it to be offered again", frames)
				}
			}
			reply := frames[0].Message.(*wire.ForwardReply)
			if reply.ID != 77 || reply.Err != nil || len(reply.Replies) != 1 {
				t.Errorf("got %+v, %v", reply, reply.Err)
			}
			if tt.want != 0 {
				h.tick(timeout)
				h.router.Unsent(frames[0])
				h.tick(time.Second)
				frames = h.router.Effects().Frames
				if reply = frames[0].Message.(*wire.ForwardReply); reply.Err == nil || reply.Err.Code != tt.want {
					t.Errorf("after %v: got %+v", timeout, reply)
				}
			}
			giveUp(t, h, frames[0])
		})
	}
}

// The end of a wait that does not fit into the queue for the leader is sent later. Otherwise a client that has gone
// would get the next element. A client that stays still gets the leader's answer to its first forward.
func TestTheEndOfAWaitIsSentLater(t *testing.T) {
	for _, stays := range []bool{false, true} {
		h := newHarness(t)
		h.lead(1, 2, 5)
		b := h.start(router.Forward, pop(h.key(1, 0), "0"))
		forward := h.forwarded()
		if stays {
			h.router.Unblock(h.now, b)
		} else {
			h.router.Cancel(h.now, b)
		}
		frames := h.router.Effects().Frames
		for range 3 {
			h.router.Unsent(frames[0])
			h.tick(25 * time.Millisecond)
			frames = h.router.Effects().Frames
			if len(frames) != 1 || frames[0].To != 2 {
				t.Fatalf("the client stays: %v: got %+v; want the end to be offered again", stays, frames)
			}
			if end := frames[0].Message.(*wire.Forward); end.ID != forward.ID || len(end.Operations) != 0 {
				t.Fatalf("the client stays: %v: got %+v", stays, end)
			}
		}
		if stays {
			element := []command.Reply{command.BulkReply([]byte("x"))}
			h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: forward.ID, Replies: element})
			if done := h.router.Effects().Done; len(done) != 1 || string(b.Calls[0].Reply.Bulk) != "x" {
				t.Errorf("got %v, %+v", done, b.Calls[0].Reply)
			}
		}
		giveUp(t, h, frames[0])
	}
}

// What waits for capacity on the way to peers takes no more memory than one answer may: the peers ask for the rest again.
func TestFewLargeAnswersWaitForCapacity(t *testing.T) {
	h := newHarness(t)
	large := []command.Reply{command.BulkReply(make([]byte, katakv.MaxValueBytes/2-100))}
	for id := range uint64(4) {
		h.router.Forward(h.now, 3, &wire.Forward{ID: id, Shard: 1, Operations: []command.Operation{get(h.key(1, 0))}})
		h.router.Completed(h.now, []replica.Completion{{Request: h.router.Effects().Submit[0], Replies: large}})
		h.router.Unsent(h.router.Effects().Frames[0])
	}
	if !h.router.Clogged() {
		t.Error("more is to be read for other nodes")
	}
	h.tick(time.Second)
	for id, f := range h.router.Effects().Frames {
		reply := f.Message.(*wire.ForwardReply)
		refused := reply.Err != nil && reply.Err.Code == katakv.CodeTryAgain
		if reply.ID != uint64(id) || refused != (id >= 2) {
			t.Errorf("answer %d: got %v", id, reply.Err)
		}
	}
	if h.router.Clogged() {
		t.Error("nothing waits any more")
	}
}

// giveUp wants a kept frame to be dropped after the timeout.
func giveUp(t *testing.T, h *harness, f router.Frame) {
	t.Helper()
	h.tick(timeout)
	h.router.Unsent(f)
	h.tick(time.Second)
	if frames := h.router.Effects().Frames; len(frames) != 0 {
		t.Errorf("still offered after %v: %+v", timeout, frames)
	}
}
