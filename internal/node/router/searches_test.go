package router_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

func TestForwardedSearchesAreCanceled(t *testing.T) {
	h, c := newHarness(t), &client{}
	search := func(shard katakv.ShardID) command.Operation {
		return internode.Search{Slot: slot.Of(h.key(shard, 0))}.Operation()
	}
	h.router.Start(h.now, &router.Batch{Calls: []router.Call{{Operation: search(2)}}, Client: c})
	sent := h.forwarded()
	c.gone = true
	h.tick(timeout)
	if end := h.forwarded(); end.ID != sent.ID || len(end.Operations) != 0 {
		t.Errorf("got %+v, want the end of forward %d", end, sent.ID)
	}

	h.router.Forward(h.now, 2, &wire.Forward{ID: 7, Shard: 1, Operations: []command.Operation{search(1)}})
	request := h.router.Effects().Submit[0]
	if h.tick(timeout); !h.router.Awaited(request) {
		t.Error("a long search is not awaited")
	}
	if h.router.Forward(h.now, 2, &wire.Forward{ID: 7, Shard: 1}); h.router.Awaited(request) {
		t.Error("a canceled search is still awaited")
	}
}
