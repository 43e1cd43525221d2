package core_test

import (
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// The core cannot wait. So it says that it holds back writes, rests, and goes on when it is told to.
func TestHeldWritesGoOnWhenTimeIsOver(t *testing.T) {
	h := newHarness(t, 3, 2)
	h.elect()
	leader := h.leader(1)
	c := h.cores[leader]
	c.SetTime(replica.Time{Monotonic: time.Hour})
	c.Submit(&replica.Request{Shard: 1, Operations: []command.Operation{internode.HoldWrites(1)}})
	c.Submit(h.request(1, "incr"))
	fx := h.pass(leader)
	if !slices.Equal(fx.Held, []katakv.ShardID{1}) {
		t.Errorf("it holds back the writes of %v; want those of shard 1", fx.Held)
	}
	h.carry(leader, fx)
	h.settle()
	h.take(1)
	c.ResumeWrites(1)
	h.settle()
	if d := h.take(1)[0]; d.Err != nil || d.Replies[0].Int != 1 {
		t.Errorf("got %+v", d)
	}
}
