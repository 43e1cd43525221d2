package router_test

import (
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
)

// startBehindLargeWork starts a batch of a connected client while node 2 is busy.
func startBehindLargeWork(h *harness, atomic *router.Atomic, ops ...command.Operation) (*router.Batch, *client) {
	c := &client{}
	b := &router.Batch{Client: c, Atomic: atomic, Received: h.now + time.Hour}
	for _, op := range ops {
		b.Calls = append(b.Calls, router.Call{Operation: op})
	}
	h.router.SetBusy(2, true)
	h.router.Start(h.now, b)
	return b, c
}

func TestOvertimeEnds(t *testing.T) {
	for name, end := range map[string]func(*harness, *client){
		"the work is done":           func(h *harness, _ *client) { h.router.SetBusy(2, false) },
		"the busy node is suspected": func(h *harness, _ *client) { h.router.Suspect(2) },
		"the client has gone":        func(_ *harness, c *client) { c.gone = true },
		"the node stops":             func(h *harness, _ *client) { h.router.EndOvertime() },
		"at its limit":               func(h *harness, _ *client) { h.tick(30*time.Second + placement.DefaultScriptTimeout) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			b, c := startBehindLargeWork(h, nil, set(h.key(1, 0)), set(h.key(2, 0)), get(h.key(3, 0)))
			h.tick(timeout)
			h.tick(timeout)
			for _, call := range b.Calls {
				if call.Reply.Err != nil {
					t.Fatalf("no overtime: %v", call.Reply.Err)
				}
			}
			end(h, c)
			h.tick(timeout)
			wantError(t, b, 0, katakv.CodeUnknown)
			wantError(t, b, 1, katakv.CodeUnknown)
		})
	}
}

func TestTransactionsAndForwardsGetOvertime(t *testing.T) {
	h := newHarness(t)
	b, _ := startBehindLargeWork(h, &router.Atomic{}, set(h.key(1, 0)), set(h.key(2, 0)))
	h.router.Forward(h.now, 3, &wire.Forward{ID: 1, Shard: 1, Operations: []command.Operation{set(h.key(1, 1))}})
	h.router.Effects()
	h.tick(timeout)
	if fx := h.router.Effects(); len(fx.Done)+len(fx.Frames)+len(fx.Submit) != 0 {
		t.Fatalf("a request was answered or aborted: %+v", fx)
	}
	h.router.SetBusy(2, false)
	h.tick(timeout)
	h.router.Effects()
	wantError(t, b, 0, katakv.CodeUnknown)
}

func TestOverdueWritesInOvertime(t *testing.T) {
	for _, waited := range []time.Duration{timeout - time.Millisecond, timeout + time.Second} {
		for _, tt := range []struct{ gone, hasID, again bool }{{again: true}, {gone: true}, {hasID: true}} {
			h := newHarness(t)
			op := set(h.key(1, 0))
			if tt.hasID {
				op = withRequestID(op)
			}
			b, c := startBehindLargeWork(h, nil, op)
			request := h.router.Effects().Submit[0]
			until := request.Until
			if h.tick(waited); request.Until != until {
				t.Errorf("%+v: overtime has extended the time to propose a queued write", tt)
			}
			c.gone = tt.gone
			h.router.Completed(h.now, []replica.Completion{{Request: request, Err: katakv.Errorf(subcode.Overdue, "overdue")}})
			if again := len(h.router.Effects().Submit) == 1; again != tt.again {
				t.Fatalf("%+v after %v: sent again: %t", tt, waited, again)
			}
			if left := request.Until - b.Received - waited; tt.again && (left <= 0 || left > time.Second/2) {
				t.Errorf("after %v the write may be proposed for another %v", waited, left)
			}
		}
	}
}
