package router_test

import (
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

func TestProposeTimeout(t *testing.T) {
	for _, tt := range []struct{ timeout, want time.Duration }{
		{100 * time.Millisecond, 100 * time.Millisecond},
		{2 * time.Second, 1500 * time.Millisecond},
		{katakv.DefaultRequestTimeout, 1500 * time.Millisecond},
		{10 * time.Second, 3 * time.Second},
		{5 * time.Minute, 90 * time.Second},
	} {
		if got := router.ProposeTimeout(tt.timeout); got != tt.want {
			t.Errorf("request timeout %v: got %v; want %v", tt.timeout, got, tt.want)
		}
	}
}

// Who sends a write without a request id again must have heard before that the first one found no leader. What is on its way
// is waited for.
func TestWritesWaitForALeaderForLessThanTheirClients(t *testing.T) {
	h := newHarness(t)
	h.router.Suspect(2)
	waiting, sent := h.start(router.Forward, set(h.key(2, 0))), h.start(router.Forward, set(h.key(3, 0)))
	patient := h.start(router.Forward, withRequestID(set(h.key(2, 0))))
	h.router.Effects()
	h.tick(router.ProposeTimeout(timeout))
	wantError(t, waiting, 0, katakv.CodeClusterDown)
	if fx := h.router.Effects(); len(fx.Done) != 1 {
		t.Fatalf("%d batches are answered; want 1, for one is on its way and one has a request id", len(fx.Done))
	}
	h.tick(timeout)
	wantError(t, sent, 0, katakv.CodeUnknown)
	wantError(t, patient, 0, katakv.CodeClusterDown)
}

// client is one that may go.
type client struct{ gone bool }

func (c *client) Gone() bool { return c.gone }

func TestWritesOfClientsThatHaveGoneAreDropped(t *testing.T) {
	h := newHarness(t)
	h.router.Suspect(2)
	var batches []*router.Batch
	for _, c := range []*client{{gone: true}, {}} {
		b := &router.Batch{Calls: []router.Call{{Operation: set(h.key(2, 0))}}, Client: c}
		h.router.Start(h.now, b)
		batches = append(batches, b)
	}
	h.tick(router.StaleTime)
	h.router.Start(h.now, &router.Batch{Calls: []router.Call{{Operation: set(h.key(2, 0))}}, Client: &client{gone: true}})
	h.lead(2, 1, 6)
	fx := h.router.Effects()
	if len(fx.Submit) != 2 || len(fx.Done) != 1 || fx.Done[0] != batches[0] {
		t.Fatalf("got %d submissions, %d done; want only the stale write of the disconnected client dropped", len(fx.Submit), len(fx.Done))
	}
	wantError(t, batches[0], 0, katakv.CodeClusterDown)
}

// However long a forward is on its way, its receiver knows by its own clock until when it may propose the writes.
func TestForwardsTellUntilWhenTheirWritesMayBeProposed(t *testing.T) {
	h := newHarness(t)
	forward := func(op command.Operation) *wire.Forward {
		b := &router.Batch{Calls: []router.Call{{Operation: op}}, Received: 100 * time.Second}
		h.router.Start(h.now, b)
		return h.forwarded()
	}
	write := set(h.key(2, 0))
	if got := forward(write).Index; got != 0 {
		t.Errorf("without news of the clock there: %d", got)
	}
	h.router.RecordPeerClock(2, 900*time.Second, 99*time.Second) // it is ahead by 801 s
	h.router.RecordPeerClock(2, 901*time.Second, 103*time.Second)
	got := time.Duration(forward(write).Index) - 901*time.Second
	if want := router.ProposeTimeout(timeout); got <= 0 || got > want {
		t.Errorf("it may be proposed for %v; want up to %v", got, want)
	}
	if got := forward(get(h.key(2, 0))).Index; got != 0 {
		t.Errorf("a read wants index %d", got)
	}
	h.router.Forward(h.now, 2, &wire.Forward{ID: 1, Shard: 1, Index: 7, Operations: []command.Operation{set(h.key(1, 0))}})
	if until := h.router.Effects().Submit[0].Until; until != 7 {
		t.Errorf("the receiver proposes it until %v", until)
	}
}

// Counting takes as long as there are keys: its client waits as long as a leader is at it.
func TestCountsAreWaitedFor(t *testing.T) {
	h := newHarness(t)
	count := keyspace.CountKeys(h.m.Shard(2).Slots.First)
	b := h.start(router.Forward, count)
	forward := h.forwarded()
	for range 3 {
		h.tick(timeout)
	}
	if fx := h.router.Effects(); len(fx.Done) != 0 {
		t.Fatalf("given up: %v", b.Calls[0].Reply.Err)
	}
	h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: forward.ID, Index: 1, Replies: []command.Reply{command.IntReply(7)}})
	if fx := h.router.Effects(); len(fx.Done) != 1 || b.Calls[0].Reply.Int != 7 {
		t.Errorf("got %+v", b.Calls[0].Reply)
	}
	abandoned := &router.Batch{Calls: []router.Call{{Operation: count}}, Client: &client{gone: true}}
	h.router.Start(h.now, abandoned)
	h.tick(timeout)
	wantError(t, abandoned, 0, katakv.CodeTryAgain)
}

// To read a million keys takes longer than a request may usually wait.
func TestLongReadsAreWaitedFor(t *testing.T) {
	h := newHarness(t)
	key := h.key(2, 0)
	keys := make([]string, 5000)
	for i := range keys {
		keys[i] = string(key)
	}
	read, short := h.start(router.Forward, mgets(keys...)), h.start(router.Forward, get(key))
	for range 3 {
		h.tick(timeout)
	}
	wantError(t, short, 0, katakv.CodeTryAgain)
	if err := read.Calls[0].Reply.Err; err != nil {
		t.Errorf("given up: %v", err)
	}
	for range time.Minute / timeout {
		h.tick(timeout)
	}
	wantError(t, read, 0, katakv.CodeTryAgain)
}

// TestReadsOfClientsThatHaveGoneAreNotAwaited has long reads wait for their turn, while clients disconnect or get an error.
func TestReadsOfClientsThatHaveGoneAreNotAwaited(t *testing.T) {
	h := newHarness(t)
	c := &client{}
	b := &router.Batch{Calls: []router.Call{{Operation: command.New("hgetall", h.key(1, 0))}}, Client: c}
	h.router.Start(h.now, b)
	request := h.router.Effects().Submit[0]
	if h.tick(timeout); !h.router.Awaited(request) {
		t.Error("the client is connected, but not expected to wait")
	}
	c.gone = true
	if h.router.Awaited(request) {
		t.Error("the client has gone, and is expected to wait")
	}
	c.gone = false
	for range 20 {
		h.tick(timeout)
	}
	if len(h.router.Effects().Done) != 1 || b.Calls[0].Reply.Err == nil || h.router.Awaited(request) {
		t.Errorf("the client has got %+v, and is expected to wait: %v", b.Calls[0].Reply, h.router.Awaited(request))
	}
}

// TestLargeAnswersAreWaitedFor has a leader be at other large answers first: nobody hears that there is none.
func TestLargeAnswersAreWaitedFor(t *testing.T) {
	for _, tt := range []struct {
		name       string
		read       func([]byte) command.Operation
		leaderBusy bool // the leader has no capacity for the answer at first
	}{
		{"a collection", func(key []byte) command.Operation { return command.New("hgetall", key) }, false},
		{"a string", get, true},
	} {
		for _, leader := range []katakv.NodeID{1, 2} {
			h := newHarness(t)
			b := h.start(router.Forward, tt.read(h.key(katakv.ShardID(leader), 0)))
			answer := func(replies []command.Reply, err *katakv.Error) {
				if fx := h.router.Effects(); leader == 1 {
					h.router.Completed(h.now, []replica.Completion{{Request: fx.Submit[0], Replies: replies, Err: err}})
				} else {
					id := fx.Frames[0].Message.(*wire.Forward).ID
					h.router.ForwardReply(h.now, leader, &wire.ForwardReply{ID: id, Replies: replies, Err: err})
				}
			}
			if tt.leaderBusy {
				answer(nil, katakv.Errorf(katakv.CodeTryAgain, "ask again"))
				h.tick(time.Second)
			}
			for range 3 {
				h.tick(timeout)
			}
			answer([]command.Reply{command.BulkReply([]byte("large"))}, nil)
			if done := h.router.Effects().Done; len(done) != 1 || string(b.Calls[0].Reply.Bulk) != "large" {
				t.Errorf("%s, led by node %d: got %+v", tt.name, leader, b.Calls[0].Reply)
			}
		}
	}
}

// TestLongReadsOutliveTheLeader loses the node that reads for a client, shortly before the client would have got an error if that node had not been
// reading.
func TestLongReadsOutliveTheLeader(t *testing.T) {
	h := newHarness(t)
	b := h.start(router.Forward, command.New("hgetall", h.key(2, 0)))
	h.forwarded()
	h.tick(timeout)
	h.tick(timeout - time.Millisecond)
	h.router.PeerDown(2)
	h.router.Leadership([]replica.Leadership{{Shard: 2, Term: 6}})
	h.tick(time.Second)
	h.lead(2, 3, 7)
	h.tick(timeout)
	h.router.ForwardReply(h.now, 3, &wire.ForwardReply{ID: h.forwarded().ID, Replies: []command.Reply{command.BulkReply([]byte("large"))}})
	if done := h.router.Effects().Done; len(done) != 1 || string(b.Calls[0].Reply.Bulk) != "large" {
		t.Errorf("got %+v", b.Calls[0].Reply)
	}
}

// TestLongReadsEndWithTheirNode loses the node for whose client this one reads.
func TestLongReadsEndWithTheirNode(t *testing.T) {
	h := newHarness(t)
	h.router.Forward(h.now, 3, &wire.Forward{ID: 7, Shard: 1, Operations: []command.Operation{command.New("hgetall", h.key(1, 0))}})
	request := h.router.Effects().Submit[0]
	if !h.router.Awaited(request) {
		t.Fatal("nobody awaits the answer although the node is there")
	}
	h.router.Suspect(3)
	if h.router.Awaited(request) {
		t.Error("the read goes on for a node that is lost")
	}
	frames := h.router.Effects().Frames // the node may have been suspected wrongly
	if len(frames) != 1 || frames[0].Message.(*wire.ForwardReply).Err.Code != katakv.CodeTryAgain {
		t.Errorf("got %+v", frames)
	}
}

// leaderBusy has node 2 refuse for now what was forwarded to it.
func (h *harness) leaderBusy() {
	h.router.ForwardReply(h.now, 2, &wire.ForwardReply{
		ID: h.forwarded().ID, Err: katakv.Errorf(katakv.CodeTryAgain, "ask again"),
	})
}

// TestErrorsTellWhetherThereIsALeader has a leader refuse a write for as long as it may wait.
func TestErrorsTellWhetherThereIsALeader(t *testing.T) {
	for _, lost := range []bool{false, true} {
		h := newHarness(t)
		b := h.start(router.Forward, set(h.key(2, 0)))
		h.leaderBusy()
		if lost {
			h.router.Suspect(2)
		}
		h.tick(timeout)
		wantError(t, b, 0, katakv.CodeClusterDown)
		text := b.Calls[0].Reply.Err.Message
		if strings.Contains(text, "has no leader") != lost || strings.Contains(text, "node n2, which leads") == lost {
			t.Errorf("the leader is lost: %t; got %q", lost, text)
		}
	}
}

// A leader that is lost is not waited for, however much it had to do.
func TestReadsThatWerePutOffNeedALeader(t *testing.T) {
	h := newHarness(t)
	b := h.start(router.Forward, get(h.key(2, 0)))
	h.leaderBusy()
	h.router.Suspect(2)
	h.tick(time.Second)
	h.tick(timeout)
	wantError(t, b, 0, katakv.CodeClusterDown)
}

// What a process finds in its sockets after a standstill may be of clients that have given up long ago.
func TestWritesThatWaitedThroughAStandstill(t *testing.T) {
	h := newHarness(t)
	write := func(gone bool) bool {
		h.router.Start(h.now, &router.Batch{Calls: []router.Call{{Operation: set(h.key(1, 0))}}, Client: &client{gone: gone}})
		return len(h.router.Effects().Submit) == 1
	}
	h.tick(25 * time.Millisecond)
	if !write(true) {
		t.Error("somebody asked whether the client is there, at a system call for each write")
	}
	h.now += 3 * time.Second
	if write(true) || !write(false) {
		t.Error("before the first tick: want the write of the client that is still there, and no other")
	}
	h.tick(time.Millisecond)
	if write(true) || !write(false) {
		t.Error("after it: want the write of the client that is still there, and no other")
	}
	for range 15 {
		h.tick(100 * time.Millisecond)
	}
	if write(true) {
		t.Error("an old connection may still have stale input")
	}
	calls := []router.Call{{Operation: set(h.key(1, 0))}}
	h.router.Start(h.now, &router.Batch{Calls: calls, Client: &client{gone: true}, Connected: h.now})
	if len(h.router.Effects().Submit) != 1 {
		t.Error("the write of a connection that is newer than the pause was dropped")
	}
}

// A lock holder on a slow disk delays the writes behind it. They wait as long as their clients do, and never until their outcome is unknown.
func TestOverdueWritesAreSentAgain(t *testing.T) {
	for name, tt := range map[string]struct{ gone, suspected, again bool }{
		"healthy": {again: true}, "the client has gone": {gone: true}, "a node is suspected": {suspected: true},
	} {
		t.Run(name, func(t *testing.T) {
			const received = 100 * time.Second
			h, c := newHarness(t), &client{}
			began, b := h.now, &router.Batch{Calls: []router.Call{{Operation: set(h.key(1, 0))}}, Client: c, Received: received}
			h.router.Start(h.now, b)
			if c.gone = tt.gone; tt.suspected {
				h.router.Suspect(2)
			}
			for fx := h.router.Effects(); len(fx.Submit) == 1; fx = h.router.Effects() {
				if waited := fx.Submit[0].Waited; waited != h.now-began {
					t.Errorf("after %v, the request says that it has waited for %v", h.now-began, waited)
				}
				h.tick(began + fx.Submit[0].Until - received - h.now)
				h.router.Completed(h.now, []replica.Completion{{Request: fx.Submit[0], Err: katakv.Errorf(subcode.Overdue, "overdue")}})
			}
			wantError(t, b, 0, katakv.CodeClusterDown)
			if waited := h.now - began; tt.again && waited < timeout-time.Second || !tt.again && waited != router.ProposeTimeout(timeout) {
				t.Errorf("refused after %v", waited)
			}
		})
	}
}
