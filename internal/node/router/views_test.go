package router_test

import (
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// Pipelined reads of a shard without writes need no dates. The first one after a write is torn, and the next is dated.
func TestReadsOfQuietShards(t *testing.T) {
	h := newHarness(t)
	read := func(index katakv.Index) (dated, torn bool) {
		b := &router.Batch{Dated: true, Calls: []router.Call{{Operation: get(h.key(1, 1))}}}
		h.router.Start(h.now, b)
		request, reply := h.router.Effects().Submit[0], command.IntReply(7)
		if dated = request.Operations[0].Dated; dated {
			reply = command.DatedReply(reply, command.Version{Index: 5}, command.Version{Index: index})
		}
		h.router.Completed(h.now, []replica.Completion{{Request: request, Index: index, Replies: []command.Reply{reply}}})
		if b.Calls[0].Reply.Int != 7 {
			t.Fatalf("got %+v", b.Calls[0].Reply)
		}
		return dated, b.Calls[0].Torn
	}
	for range 1000 {
		read(20)
	}
	for _, want := range []struct {
		index       katakv.Index
		dated, torn bool
	}{{20, false, false}, {21, false, true}, {21, true, false}} {
		if dated, torn := read(want.index); dated != want.dated || torn != want.torn {
			t.Errorf("got dated %v, torn %v, want %+v", dated, torn, want)
		}
	}
}
