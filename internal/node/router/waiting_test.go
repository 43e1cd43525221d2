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

func pop(key []byte, timeout string) command.Operation {
	return command.New("blpop", key, []byte(timeout))
}

// TestWaitsGoOnAtTheNextLeader has a client wait for long while leaders come and go. Since one of them may have given
// it an element that did not arrive, it always comes with the same id.
func TestWaitsGoOnAtTheNextLeader(t *testing.T) {
	h := newHarness(t)
	h.lead(1, 2, 5)
	b := h.start(router.Forward, pop(h.key(1, 0), "0"))
	var id string
	for i, leader := range []katakv.NodeID{2, 3, 2} {
		frames := h.router.Effects().Frames
		if len(frames) != 1 || frames[0].To != leader {
			t.Fatalf("leader %d: got %+v", leader, frames)
		}
		forward := frames[0].Message.(*wire.Forward)
		idempotent := forward.Operations[0].Idempotent
		if idempotent == nil || i > 0 && string(idempotent.ID) != id || forward.Index != 0 {
			t.Fatalf("got the id %v, want %q", idempotent, id)
		}
		id = string(idempotent.ID)
		for range 100 {
			h.tick(time.Second)
		}
		if fx := h.router.Effects(); len(fx.Done)+len(fx.Frames) > 0 {
			t.Fatalf("it does not wait: %+v", fx)
		}
		if i == 2 {
			answer := &wire.ForwardReply{ID: forward.ID, Index: 9, Replies: []command.Reply{command.BulkReply([]byte("x"))}}
			h.router.ForwardReply(h.now, leader, answer)
			break
		}
		h.router.PeerDown(leader)
		h.lead(1, 5-leader, katakv.Term(6+i))
		h.tick(time.Second)
	}
	if done := h.router.Effects().Done; len(done) != 1 || done[0] != b || string(b.Calls[0].Reply.Bulk) != "x" {
		t.Errorf("got %v, %+v", done, b.Calls[0].Reply)
	}
}

func TestWaitThatTheLeaderCanceledIsResent(t *testing.T) {
	h := newHarness(t)
	h.lead(1, 2, 5)
	b := h.start(router.Forward, pop(h.key(1, 0), "0"))
	canceled := katakv.Errorf(katakv.CodeClusterDown, "the client disconnected; nothing was changed")
	h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: h.forwarded().ID, Err: canceled})
	h.tick(time.Second)
	element := []command.Reply{command.BulkReply([]byte("x"))}
	h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: h.forwarded().ID, Index: 9, Replies: element})
	if got := b.Calls[0].Reply; string(got.Bulk) != "x" {
		t.Errorf("got %+v", got)
	}
}

// expiredWaits are the ways in which a blocking command on shard 1 reaches its timeout of 2 s while no leader has it.
var expiredWaits = []struct {
	name   string
	leader katakv.NodeID // the one that is lost during the wait; zero: there was none
	reads  bool
	code   katakv.Code // of the error if no leader follows
}{
	{"pop without a leader", 0, false, katakv.CodeClusterDown},
	{"pop at this node, which steps down", 1, false, katakv.CodeClusterDown},
	{"pop at a lost node", 2, false, katakv.CodeUnknown},
	{"read without a leader", 0, true, katakv.CodeClusterDown},
	{"read at a lost node", 2, true, katakv.CodeClusterDown},
}

// expireWait starts one of expiredWaits, and returns when the command is 4 s past its timeout and still unanswered.
func expireWait(t *testing.T, leader katakv.NodeID, reads bool) (*harness, *router.Batch) {
	t.Helper()
	h := newHarness(t)
	noLeader := []replica.Leadership{{Shard: 1, Term: 6}}
	if leader == 0 {
		h.router.Leadership(noLeader)
	} else {
		h.lead(1, leader, 5)
	}
	op := pop(h.key(1, 0), "2")
	if reads {
		op = command.New("xread", []byte("BLOCK"), []byte("2000"), []byte("STREAMS"), h.key(1, 0), []byte("0"))
	}
	b := h.start(router.Forward, op)
	sent := h.router.Effects()
	h.tick(time.Second)
	h.router.Leadership(noLeader)
	switch leader {
	case 1:
		refusal := katakv.Errorf(katakv.CodeNotLeader, "stepped down")
		h.router.Completed(h.now, []replica.Completion{{Request: sent.Submit[0], Index: 9, Err: refusal}})
	case 2:
		h.router.PeerDown(2)
	}
	for range 5 {
		h.tick(time.Second)
	}
	if len(h.router.Effects().Done) > 0 {
		t.Fatalf("answered without a leader: %+v", b.Calls[0].Reply)
	}
	return h, b
}

func TestExpiredWaitFailsWithoutALeader(t *testing.T) {
	for _, tt := range expiredWaits {
		t.Run(tt.name, func(t *testing.T) {
			h, b := expireWait(t, tt.leader, tt.reads)
			h.tick(time.Second)
			got := b.Calls[0].Reply
			if got.Err == nil || got.Err.Code != tt.code {
				t.Errorf("got %+v, want the code %v", got, tt.code)
			}
		})
	}
}

func TestExpiredWaitIsAnsweredByTheNextLeader(t *testing.T) {
	for _, tt := range expiredWaits {
		for _, reply := range []command.Reply{{Kind: command.ReplyNilArray}, command.BulkReply([]byte("x"))} {
			t.Run(tt.name, func(t *testing.T) {
				h, b := expireWait(t, tt.leader, tt.reads)
				h.lead(1, 3, 7)
				forward := h.forwarded()
				if forward.Index != 1 { // the clock of node 3 is unknown
					t.Errorf("got the deadline %d, want one in the past", forward.Index)
				}
				answer := &wire.ForwardReply{ID: forward.ID, Index: 9, Replies: []command.Reply{reply}}
				h.router.ForwardReply(h.now, 3, answer)
				got := b.Calls[0].Reply
				if len(h.router.Effects().Done) != 1 || got.Kind != reply.Kind {
					t.Errorf("got %+v, want %+v", got, reply)
				}
			})
		}
	}
}

// TestWaitsLastAsLongAsAsked has a leader end a wait too early, since news of its clock was long on its way.
func TestWaitsLastAsLongAsAsked(t *testing.T) {
	h := newHarness(t)
	h.lead(1, 2, 5)
	h.router.RecordPeerClock(2, 100*time.Second, 103*time.Second)
	began := 200 * time.Second
	h.tick(began)
	b := &router.Batch{Mode: router.Forward, Received: began, Calls: []router.Call{{Operation: pop(h.key(1, 0), "4")}}}
	h.router.Start(began, b)
	for i := range 3 {
		forward := h.forwarded()
		if (forward.Index == 0) != (i == 2) {
			t.Errorf("try %d: to wait until %d", i, forward.Index)
		}
		if i == 2 {
			h.tick(began + 4*time.Second - h.now)
		}
		h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: forward.ID, Index: 9, Replies: []command.Reply{{Kind: command.ReplyNilArray}}})
		if i < 2 {
			h.tick(100 * time.Millisecond)
		}
	}
	if done := h.router.Effects().Done; len(done) != 1 || b.Calls[0].Reply.Kind != command.ReplyNilArray {
		t.Errorf("got %v, %+v", done, b.Calls[0].Reply)
	}
}

// A timeout that is stored under a request id is final, so it must not rest on one slow probe. A command that is resent
// much later has a deadline, or it would wait for its whole timeout again.
func TestStoredTimeoutsAreTimedByTheLeader(t *testing.T) {
	h := newHarness(t)
	h.lead(1, 2, 5)
	began := 200 * time.Second
	h.tick(began)
	h.router.RecordPeerClock(2, 100*time.Second, began)
	h.router.RecordPeerClock(3, 100*time.Second, began)
	op := pop(h.key(1, 0), "30")
	op.Idempotent = &command.Idempotent{ID: []byte("again")}
	h.router.Start(began, &router.Batch{Mode: router.Forward, Received: began, Calls: []router.Call{{Operation: op}}})
	if deadline := h.forwarded().Index; deadline != 0 {
		t.Errorf("the first attempt has the deadline %d", deadline)
	}
	h.tick(2 * time.Second)
	h.router.PeerDown(2)
	h.lead(1, 3, 6)
	h.tick(time.Second)
	if deadline := time.Duration(h.forwarded().Index); deadline != 130*time.Second {
		t.Errorf("the second attempt has the deadline %v, want 130s", deadline)
	}
}

// TestRememberedWaitsAreAnsweredAtOnce has a leader remember that a wait was in vain: another attempt hears that,
// however long it would wait.
func TestRememberedWaitsAreAnsweredAtOnce(t *testing.T) {
	for _, tt := range []struct {
		name       string
		idempotent *command.Idempotent
		lost       bool // the first leader is
	}{{"named by the client", &command.Idempotent{ID: []byte("again")}, false}, {"sent again by the node", nil, true}} {
		h := newHarness(t)
		h.lead(1, 2, 5)
		op := pop(h.key(1, 0), "30")
		op.Idempotent = tt.idempotent
		b := h.start(router.Forward, op)
		forward := h.forwarded()
		if tt.lost {
			h.router.PeerDown(2)
			h.lead(1, 3, 6)
			h.tick(time.Second)
			forward = h.forwarded()
		}
		leader, _ := h.router.Leader(1)
		nothing := []command.Reply{{Kind: command.ReplyNilArray}}
		h.router.ForwardReply(h.now, leader, &wire.ForwardReply{ID: forward.ID, Index: 9, Replies: nothing})
		if done := h.router.Effects().Done; len(done) != 1 || b.Calls[0].Reply.Kind != command.ReplyNilArray {
			t.Errorf("%s: got %v, %+v", tt.name, done, b.Calls[0].Reply)
		}
	}
}

// A client that has given its wait a request id may have sent it before, and been given something then. Only a leader
// can say that there is nothing.
func TestWaitsWithAnIDAreNotAnsweredWithoutALeader(t *testing.T) {
	h := newHarness(t)
	h.router.Leadership([]replica.Leadership{{Shard: 1, Term: 6}})
	op := pop(h.key(1, 0), "2")
	op.Idempotent = &command.Idempotent{ID: []byte("again")}
	b := h.start(router.Forward, op)
	for range 7 {
		h.tick(time.Second)
	}
	if r := &b.Calls[0].Reply; len(h.router.Effects().Done) != 1 || r.Err == nil || r.Err.Code != katakv.CodeClusterDown {
		t.Errorf("got %+v", r)
	}
}

// TestWhoHasGoneIsTold has clients go that wait here and at another node, and the connection to a node whose client
// waits here.
func TestWhoHasGoneIsTold(t *testing.T) {
	h := newHarness(t)
	h.lead(1, 1, 5)
	b := h.start(router.Forward, pop(h.key(1, 0), "0"))
	waiting := h.router.Effects().Submit[0]
	h.router.Cancel(h.now, b)
	fx := h.router.Effects()
	if len(fx.Done) != 1 || len(fx.Submit) != 1 || fx.Submit[0].Cancels != waiting {
		t.Errorf("here: got %+v", fx)
	}
	h.router.Completed(h.now, []replica.Completion{{Request: waiting, Err: katakv.Errorf(katakv.CodeClusterDown, "gone")}})

	h.lead(1, 2, 6)
	b = h.start(router.Forward, pop(h.key(1, 0), "0"))
	forward := h.router.Effects().Frames[0].Message.(*wire.Forward)
	h.router.Cancel(h.now, b)
	fx = h.router.Effects()
	if len(fx.Done) != 1 || len(fx.Frames) != 1 || fx.Frames[0].To != 2 {
		t.Fatalf("elsewhere: got %+v", fx)
	}
	if router.ForwardedReads(fx.Frames[0].Message.(*wire.Forward)) != nil {
		t.Error("what ends a wait is taken for reads")
	}
	h.lead(1, 1, 7)
	for _, end := range []func(){
		func() { h.router.Forward(h.now, 3, fx.Frames[0].Message.(*wire.Forward)) },
		func() { h.router.PeerDown(3) },
	} {
		h.router.Forward(h.now, 3, forward)
		waiting = h.router.Effects().Submit[0]
		end()
		fx := h.router.Effects()
		if len(fx.Submit) != 1 || fx.Submit[0].Cancels != waiting {
			t.Errorf("for another node: got %+v", fx)
		}
		h.router.Completed(h.now, []replica.Completion{{Request: waiting, Err: katakv.Errorf(katakv.CodeClusterDown, "gone")}})
		h.router.Effects()
	}
}

// TestUnblocked has waits end whose clients stay: they are answered by the leader, which may have given them something
// just before.
func TestUnblocked(t *testing.T) {
	h := newHarness(t)
	const element = "x"
	gone := katakv.Errorf(katakv.CodeClusterDown, "gone")
	for i, tt := range []struct {
		leader katakv.NodeID
		reply  []command.Reply
		err    *katakv.Error
		want   command.ReplyKind
	}{
		{1, nil, gone, command.ReplyNilArray},
		{1, []command.Reply{command.BulkReply([]byte(element))}, nil, command.ReplyBulk},
		{1, nil, katakv.Errorf(katakv.CodeUnknown, "lost"), command.ReplyError},
		{2, nil, gone, command.ReplyNilArray},
		{2, nil, katakv.Errorf(katakv.CodeTryAgain, "the connection broke"), command.ReplyNilArray},
		{2, []command.Reply{command.BulkReply([]byte(element))}, nil, command.ReplyBulk},
		{0, nil, nil, command.ReplyNilArray},
	} {
		if tt.leader == 0 {
			h.router.Leadership([]replica.Leadership{{Shard: 1, Term: katakv.Term(5 + i)}})
		} else {
			h.lead(1, tt.leader, katakv.Term(5+i))
		}
		b := h.start(router.Forward, pop(h.key(1, 0), "0"))
		sent := h.router.Effects()
		h.router.Unblock(h.now, b)
		fx := h.router.Effects()
		switch tt.leader {
		case 1:
			if len(fx.Submit) != 1 || fx.Submit[0].Cancels != sent.Submit[0] {
				t.Fatalf("%d: got %+v", i, fx)
			}
			h.router.Completed(h.now, []replica.Completion{{Request: sent.Submit[0], Replies: tt.reply, Err: tt.err}})
		case 2:
			id := sent.Frames[0].Message.(*wire.Forward).ID
			if len(fx.Frames) != 1 || fx.Frames[0].Message.(*wire.Forward).ID != id {
				t.Fatalf("%d: got %+v", i, fx)
			}
			h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: id, Replies: tt.reply, Err: tt.err})
		}
		if done := append(fx.Done, h.router.Effects().Done...); len(done) != 1 || b.Calls[0].Reply.Kind != tt.want {
			t.Errorf("%d: got %v, %+v", i, done, b.Calls[0].Reply)
		}
	}
}

// TestUnblockedWithAnID has the wait of a client end that may have been given something by an earlier attempt: once the leader waits no longer, the
// router asks it for that.
func TestUnblockedWithAnID(t *testing.T) {
	gone := katakv.Errorf(katakv.CodeClusterDown, "gone")
	for _, leader := range []katakv.NodeID{0, 1, 2} {
		for _, reply := range []command.Reply{{Kind: command.ReplyNilArray}, command.BulkReply([]byte("x"))} {
			h := newHarness(t)
			if h.lead(1, leader, 6); leader == 0 {
				h.router.Leadership([]replica.Leadership{{Shard: 1, Term: 6}})
			}
			op := pop(h.key(1, 0), "0")
			op.Idempotent = &command.Idempotent{ID: []byte("again")}
			b := h.start(router.Forward, op)
			unblocked := false
			answer := func(replies []command.Reply, err *katakv.Error) (until time.Duration) {
				fx := h.router.Effects()
				if !unblocked {
					h.router.Unblock(h.now, b)
					h.router.Effects()
					unblocked = true
				}
				if leader == 1 {
					req := fx.Submit[0]
					until = req.Until
					h.router.Completed(h.now, []replica.Completion{{Request: req, Replies: replies, Err: err}})
					return until
				}
				forward := fx.Frames[0].Message.(*wire.Forward)
				h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: forward.ID, Replies: replies, Err: err})
				return time.Duration(forward.Index)
			}
			if leader == 0 {
				h.router.Unblock(h.now, b)
				unblocked = true
				h.tick(time.Second)
				leader = 2
				h.lead(1, leader, 7)
			} else if until := answer(nil, gone); until != 0 {
				t.Errorf("it waits until %v", until)
			}
			if until := answer([]command.Reply{reply}, nil); until != 1 {
				t.Errorf("led by node %d: it goes on to wait until %v", leader, until)
			}
			if done := h.router.Effects().Done; len(done) != 1 || b.Calls[0].Reply.Kind != reply.Kind {
				t.Errorf("led by node %d: got %v, %+v", leader, done, b.Calls[0].Reply)
			}
		}
	}
}

// TestReadsGoOnFromWhereTheyBegan has a client wait for entries after the present ones, at a leader that is lost. The
// next one must be asked for those after the same entry.
func TestReadsGoOnFromWhereTheyBegan(t *testing.T) {
	h := newHarness(t)
	h.lead(1, 2, 5)
	key := h.key(1, 0)
	b := h.start(router.Forward, command.New("xread", []byte("BLOCK"), []byte("0"), []byte("STREAMS"), key, []byte("$")))
	last := []command.Reply{{Kind: command.ReplyArray, Array: []command.Reply{command.BulkReply([]byte("7-1"))}}}
	h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: h.forwarded().ID, Index: 9, Replies: last})
	for _, leader := range []katakv.NodeID{2, 3} {
		forward := h.forwarded()
		if op := &forward.Operations[0]; op.Wait == nil || op.Idempotent != nil || string(op.Args[5]) != "7-1" {
			t.Fatalf("got %q, %+v, %v", op.Args, op.Wait, op.Idempotent)
		}
		for range 100 {
			h.tick(time.Second)
		}
		if leader == 3 {
			h.router.ForwardReply(h.now, leader, &wire.ForwardReply{ID: forward.ID, Index: 9, Replies: []command.Reply{command.OKReply()}})
			break
		}
		h.router.PeerDown(leader)
		h.lead(1, 3, 6)
		h.tick(time.Second)
	}
	if done := h.router.Effects().Done; len(done) != 1 || done[0] != b {
		t.Errorf("got %v", done)
	}
	if op := &b.Calls[0].Operation; string(op.Args[5]) != "7-1" || op.Wait.AfterLastID {
		t.Errorf("the caller would repeat %q", op.Args)
	}
}

// TestQuestionOutlastsAShortWait checks that only the XREAD itself has the deadline of the wait. A leader refuses any
// other request that is still queued at its deadline, as the question for the last ids is behind a transaction.
func TestQuestionOutlastsAShortWait(t *testing.T) {
	h := newHarness(t)
	h.lead(1, 1, 5)
	read := command.New("xread", []byte("BLOCK"), []byte("1"), []byte("STREAMS"), h.key(1, 0), []byte("$"))
	h.router.Start(h.now, &router.Batch{Mode: router.Forward, Received: time.Hour, Calls: []router.Call{{Operation: read}}})
	asked := h.router.Effects().Submit[0]
	if asked.Until != 0 {
		t.Errorf("the question is refused at %v", asked.Until)
	}
	last := []command.Reply{{Kind: command.ReplyArray, Array: []command.Reply{command.BulkReply([]byte("7-1"))}}}
	h.router.Completed(h.now, []replica.Completion{{Request: asked, Replies: last}})
	if got, want := h.router.Effects().Submit[0].Until, time.Hour+time.Millisecond; got != want {
		t.Errorf("the read waits until %v, want %v", got, want)
	}
}

// TestUnblockedWhileAsking has a wait end before the router knows from where on it reads.
func TestUnblockedWhileAsking(t *testing.T) {
	h := newHarness(t)
	h.lead(1, 1, 5)
	b := h.start(router.Forward, command.New("xread", []byte("BLOCK"), []byte("0"), []byte("STREAMS"), h.key(1, 0), []byte("$")))
	asked := h.router.Effects().Submit[0]
	h.router.Unblock(h.now, b)
	last := []command.Reply{{Kind: command.ReplyArray, Array: []command.Reply{command.BulkReply([]byte("7-1"))}}}
	h.router.Completed(h.now, []replica.Completion{{Request: asked, Replies: last}})
	if done := h.router.Effects().Done; len(done) != 1 || b.Calls[0].Reply.Kind != command.ReplyNilArray {
		t.Errorf("got %v, %+v", done, b.Calls[0].Reply)
	}
}
