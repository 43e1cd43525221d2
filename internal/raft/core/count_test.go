package core_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// A slot may hold any number of keys. Who counts them holds nobody up, and hears how many there were when he was
// answered.
func TestCountsAreExactAndHoldNobodyUp(t *testing.T) {
	const keys, each = 120_000, 10_000
	h := newHarness(t, 1, 1)
	h.elect()
	c := h.cores[0]
	write := func(from, to int) {
		pairs := make([][]byte, 0, 2*each)
		for i := from; i < to; i++ {
			pairs = append(pairs, fmt.Appendf(nil, "{tag}%d", i), nil)
		}
		c.Submit(&replica.Request{Shard: 1, Operations: []command.Operation{command.New("mset", pairs...)}})
	}
	for from := 0; from < keys; from += each {
		write(from, from+each)
		h.settle()
	}
	h.take(keys / each)
	count := keyspace.CountKeys(slot.Of([]byte("{tag}")))
	c.Submit(&replica.Request{Shard: 1, Operations: []command.Operation{count}})
	fx := h.pass(0)
	if len(fx.LongReads) != 1 || len(fx.Completions) != 0 {
		t.Fatalf("got %d counts and %d answers of the core; want it to leave the counting to others", len(fx.LongReads), len(fx.Completions))
	}
	write(keys, keys+1)
	h.settle()
	h.take(1)
	if got := fx.LongReads[0].Answer(func() bool { return true }); got.Err != nil || got.Replies[0].Int != keys {
		t.Errorf("counted %+v, %v; want %d", got.Replies, got.Err, keys)
	}

	c.Submit(&replica.Request{Shard: 1, Operations: []command.Operation{count}})
	asked := 0
	gaveUp := h.pass(0).LongReads[0].Answer(func() bool { asked++; return asked < 3 })
	if gaveUp.Err == nil || gaveUp.Err.Code != katakv.CodeNotLeader {
		t.Errorf("a count that is given up: %+v, %v", gaveUp.Replies, gaveUp.Err)
	}
}
