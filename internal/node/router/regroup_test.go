package router_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
)

// answer completes what was submitted to the core of this node, with each key as its value.
func (h *harness) answer() (shards []katakv.ShardID) {
	for _, req := range h.router.Effects().Submit {
		c := replica.Completion{Request: req, Index: 20}
		for _, op := range req.Operations {
			r := command.OKReply()
			if op.Spec.Name == "mget" {
				r = command.Reply{Kind: command.ReplyArray}
				for _, k := range op.Args[1:] {
					r.Array = append(r.Array, command.BulkReply(k))
				}
			}
			c.Replies = append(c.Replies, r)
		}
		shards = append(shards, req.Shard)
		h.router.Completed(h.now, []replica.Completion{c})
	}
	return shards
}

// A group that is refused because its shard was split continues as several groups, each where its slots are, and the replies of an
// operation over both are joined.
func TestGroupsFollowASplit(t *testing.T) {
	h := newHarness(t)
	s := h.m.Shard(1)
	at := s.Slots.First + katakv.Slot(s.Slots.Len()/2)
	low := []byte(slot.Range{First: s.Slots.First, Last: at - 1}.Key("low"))
	high := []byte(slot.Range{First: at, Last: s.Slots.Last}.Key("high"))
	other := h.key(2, 1)
	mget := command.New("mget", high, low, high)
	wide := command.New("mget", high, other, low)
	b := h.start(router.Forward, set(high), mget, set(low), wide)
	var refused []replica.Completion
	fx := h.router.Effects()
	for _, req := range fx.Submit {
		refused = append(refused, replica.Completion{Request: req, Err: katakv.Errorf(katakv.CodeNotLeader, "split")})
	}
	h.router.Completed(h.now, refused)
	next, err := h.m.Apply(placement.Change{SplitShard: &placement.SplitShard{Shard: 1, At: at}})
	if err != nil {
		t.Fatal(err)
	}
	h.router.SetMap(1, next)
	h.tick(time.Second)
	h.lead(4, 1, 6)
	if got := fmt.Sprint(h.answer(), h.answer()); got != "[s1 s4] []" && got != "[s4 s1] []" {
		t.Errorf("asked %s", got)
	}
	if got := b.Calls[1].Reply.Array; string(got[0].Bulk) != string(high) || string(got[1].Bulk) != string(low) {
		t.Errorf("MGET: got %+v", b.Calls[1].Reply)
	}
	if b.Calls[0].Reply.Kind != command.ReplyOK || b.Calls[2].Reply.Kind != command.ReplyOK {
		t.Errorf("SET: got %+v and %+v", b.Calls[0].Reply, b.Calls[2].Reply)
	}
	if b.Calls[3].Reply.Kind != command.ReplyNil {
		t.Errorf("the fragment of another node is missing, and yet there is %+v", b.Calls[3].Reply)
	}
	h.tick(timeout + time.Second)
	wantError(t, b, 3, katakv.CodeTryAgain)
}

// The calls of a serial batch do not run in parallel when their shard is split, whether the router learns of that
// before or after it has sent them.
func TestSerialCallsArePostponedByASplit(t *testing.T) {
	for _, sent := range []bool{false, true} {
		h := newHarness(t)
		s := h.m.Shard(1)
		at := s.Slots.First + katakv.Slot(s.Slots.Len()/2)
		low := set([]byte(slot.Range{First: s.Slots.First, Last: at - 1}.Key("low")))
		high := set([]byte(slot.Range{First: at, Last: s.Slots.Last}.Key("high")))
		next, err := h.m.Apply(placement.Change{SplitShard: &placement.SplitShard{Shard: 1, At: at}})
		if err != nil {
			t.Fatal(err)
		}
		b := &router.Batch{Serial: true, Calls: []router.Call{{Operation: low}, {Operation: high}, {Operation: low}}}
		if sent {
			h.router.Start(h.now, b)
			refusal := katakv.Errorf(katakv.CodeNotLeader, "split")
			h.router.Completed(h.now, []replica.Completion{{Request: h.router.Effects().Submit[0], Err: refusal}})
		}
		if h.router.SetMap(1, next); !sent {
			h.router.Start(h.now, b)
		}
		if shards := h.answer(); len(shards) != 1 || len(h.router.Effects().Done) != 1 ||
			b.Calls[0].Reply.Kind != command.ReplyOK || !b.Calls[1].Postponed() || !b.Calls[2].Postponed() {
			t.Errorf("sent before the split %v: shards %v answered %+v", sent, shards, b.Calls)
		}
	}
}
