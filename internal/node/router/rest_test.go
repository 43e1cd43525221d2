package router_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv"
)

// TestWhatExceededCapacityIsSentAgain has leaders execute only the first operations of a pipeline. The others follow, those of a repeated pipeline under the same ids, and
// with as much time as any request.
func TestWhatExceededCapacityIsSentAgain(t *testing.T) {
	for _, doubtful := range []bool{false, true} {
		h := newHarness(t)
		b := &router.Batch{Mode: router.Forward, RetryWrites: doubtful, Received: h.now + 1, Calls: make([]router.Call, 3)}
		for i := range b.Calls {
			b.Calls[i].Operation = set(h.key(2, i))
		}
		h.router.Start(h.now, b)
		first := h.forwarded()
		if doubtful {
			h.router.PeerDown(2)
		}
		h.tick(time.Second)
		if doubtful {
			first = h.forwarded()
		}
		h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: first.ID, Index: 3, Replies: []command.Reply{command.OKReply(), kv.NoCapacity(), kv.NoCapacity()}})
		rest := h.forwarded()
		if len(rest.Operations) != 2 || string(rest.Operations[0].Key(0)) != string(h.key(2, 1)) {
			t.Fatalf("sent again: %+v", rest)
		}
		if !doubtful {
			h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: rest.ID, Err: notLeader})
			h.tick(time.Second)
			rest = h.forwarded()
		}
		if doubtful && string(rest.Operations[1].Idempotent.ID) != string(first.Operations[2].Idempotent.ID) {
			t.Errorf("the last one has the id %x, and had %x", rest.Operations[1].Idempotent.ID, first.Operations[2].Idempotent.ID)
		}
		h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: rest.ID, Index: 4, Replies: []command.Reply{command.IntReply(1), command.IntReply(2)}})
		if fx := h.router.Effects(); len(fx.Done) != 1 || b.Calls[0].Reply.Kind != command.ReplyOK || b.Calls[2].Reply.Int != 2 || b.Calls[2].Served.Index != 4 {
			t.Errorf("got %d done, %+v", len(fx.Done), b.Calls)
		}
	}
}

// TestFragmentsHaveCapacityLater has a shard find capacity for its fragment of an MSET only after that of another shard has taken effect.
func TestFragmentsHaveCapacityLater(t *testing.T) {
	h := newHarness(t)
	b := h.start(router.Forward, set(h.key(1, 0)), command.New("mset", h.key(1, 1), []byte("v"), h.key(2, 0), []byte("v")))
	fx := h.router.Effects()
	h.router.ForwardReply(h.now, 2, &wire.ForwardReply{ID: fx.Frames[0].Message.(*wire.Forward).ID, Index: 3, Replies: []command.Reply{command.OKReply()}})
	h.router.Completed(h.now, []replica.Completion{{Request: fx.Submit[0], Index: 3, Replies: []command.Reply{command.OKReply(), kv.NoCapacity()}}})
	fx = h.router.Effects()
	if len(fx.Submit) != 1 || len(fx.Submit[0].Operations) != 1 {
		t.Fatalf("got %d requests, %+v", len(fx.Submit), b.Calls[1].Reply)
	}
	h.router.Completed(h.now, []replica.Completion{{Request: fx.Submit[0], Index: 4, Replies: []command.Reply{command.OKReply()}}})
	if fx := h.router.Effects(); len(fx.Done) != 1 || b.Calls[1].Reply.Kind != command.ReplyOK {
		t.Errorf("got %d done, %+v", len(fx.Done), b.Calls[1].Reply)
	}
}

// TestLargeRepliesGoFirst leaves the rest of a pipeline to the caller, who holds large replies that its client must take first.
func TestLargeRepliesGoFirst(t *testing.T) {
	h := newHarness(t)
	swap := command.New("getset", h.key(1, 0), []byte("v"))
	b := h.start(router.Forward, swap, swap)
	large := command.BulkReply(make([]byte, katakv.MaxReplyBytes))
	h.router.Completed(h.now, []replica.Completion{{Request: h.router.Effects().Submit[0], Index: 3, Replies: []command.Reply{large, kv.NoCapacity()}}})
	wantError(t, b, 1, katakv.CodeNoRoom)
}

// A client that has disconnected may have sent everything again, but only if it has had to wait.
func TestRestOfAClientThatHasGone(t *testing.T) {
	const brief = router.StaleTime - time.Millisecond
	for name, tt := range map[string]struct {
		steps  []time.Duration // how long each write takes
		probes bool
		want   katakv.Code // for the write after those, unless it is submitted
	}{
		"at once":                {steps: []time.Duration{0}},
		"within the time":        {steps: []time.Duration{brief}, probes: true},
		"with steady progress":   {steps: []time.Duration{brief, brief, brief}},
		"after a stall":          {steps: []time.Duration{router.StaleTime}, want: katakv.CodeClusterDown},
		"left to a prober":       {steps: []time.Duration{router.StaleTime}, probes: true, want: katakv.CodeNoRoom},
		"left to a prober later": {steps: []time.Duration{brief, router.StaleTime}, probes: true, want: katakv.CodeNoRoom},
		"steady, with a prober":  {steps: []time.Duration{brief, brief, brief}, probes: true},
	} {
		t.Run(name, func(t *testing.T) {
			h, last := newHarness(t), len(tt.steps)
			b := &router.Batch{Mode: router.Forward, Client: &client{gone: true}, Probes: tt.probes}
			reports := 0
			b.OnProgress = func() { reports++ }
			for i := range last + 1 {
				b.Calls = append(b.Calls, router.Call{Operation: set(h.key(1, i))})
			}
			h.router.Start(h.now, b)
			for i, step := range tt.steps {
				h.now += step
				replies := append([]command.Reply{command.OKReply()}, slices.Repeat([]command.Reply{kv.NoCapacity()}, last-i)...)
				h.router.Completed(h.now, []replica.Completion{{Request: h.router.Effects().Submit[0], Index: 3, Replies: replies}})
			}
			if submitted := len(h.router.Effects().Submit) == 1; submitted != (tt.want == 0) {
				t.Fatalf("submitted: %v; got %v", submitted, b.Calls[last].Reply.Err)
			}
			if tt.want != 0 {
				wantError(t, b, last, tt.want)
			} else if reports != last {
				t.Errorf("%d of %d steps were reported as progress", reports, last)
			}
			if got := b.Calls[last].NeedsProbe(); got != (tt.want == katakv.CodeNoRoom) {
				t.Errorf("needs a probe: %v", got)
			}
		})
	}
}

// The rest of a pipeline is not written after a refusal for a full disk, although the disk may have space again.
func TestRestBehindARefusedWrite(t *testing.T) {
	h := newHarness(t)
	calls := []router.Call{{Operation: set(h.key(1, 0))}, {Operation: set(h.key(1, 1))}}
	b := &router.Batch{Mode: router.Forward, Order: router.OrderStrict, Calls: calls}
	h.router.Start(h.now, b)
	refused := command.ErrorReply(&katakv.Error{Code: katakv.CodeReadOnly})
	h.router.Completed(h.now, []replica.Completion{
		{Request: h.router.Effects().Submit[0], Index: 3, Replies: []command.Reply{refused, kv.NoCapacity()}},
	})
	if fx := h.router.Effects(); len(fx.Submit) != 0 || len(fx.Done) != 1 {
		t.Errorf("got %d requests, %d done", len(fx.Submit), len(fx.Done))
	}
	wantError(t, b, 1, katakv.CodeNoRoom)
}

// A later pipeline reuses the memory of an answered one, but not while the rest of that one is under way.
func TestRestKeepsItsOperations(t *testing.T) {
	h := newHarness(t)
	start := func(first, second int) *replica.Request {
		calls := []router.Call{{Operation: set(h.key(1, first))}, {Operation: set(h.key(1, second))}}
		h.router.Start(h.now, &router.Batch{Mode: router.Forward, Calls: calls})
		return h.router.Effects().Submit[0]
	}
	complete := func(r *replica.Request, second command.Reply) []*replica.Request {
		h.router.Completed(h.now, []replica.Completion{{Request: r, Index: 3, Replies: []command.Reply{command.OKReply(), second}}})
		return h.router.Effects().Submit
	}
	answered := start(0, 1)
	memory := &answered.Operations[0]
	complete(answered, command.OKReply())
	divided := start(2, 3)
	if &divided.Operations[0] != memory {
		t.Error("the second pipeline has new memory")
	}
	rest := complete(divided, kv.NoCapacity())[0]
	start(4, 5)
	if got, want := rest.Operations[0].Args, set(h.key(1, 3)).Args; !reflect.DeepEqual(got, want) {
		t.Errorf("the rest is %q, want %q", got, want)
	}
}
