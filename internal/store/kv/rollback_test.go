package kv_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// increment returns a transaction with a request id that increments a if a condition holds.
func increment(id string, condition txn.Predicate, rollsBack bool) command.Operation {
	t := &txn.Transaction{Commands: []command.Operation{incrBy("a", 1)}, RollsBack: rollsBack}
	if condition != "" {
		t.Watched = []txn.Watched{{Key: []byte("a"), Predicate: condition}}
	}
	op, _ := t.Operation()
	op.Idempotent = &command.Idempotent{ID: []byte(id), Retention: time.Minute}
	return op
}

func TestRollbacksUnderOneIDTakeNoMoreSpace(t *testing.T) {
	const unmet = "error rolled-back: condition 1 does not hold"
	for _, id := range []string{"ordinary", "~seq~0123456789abcdef~1"} {
		p := newPlace(t)
		p.want("the first attempt", unmet, increment(id, "=x", true))
		first := p.m.Meta().Remembered
		for i := range 200 {
			p.want("another condition", unmet, increment(id, txn.Predicate(fmt.Sprint("=", i)), true))
		}
		if got := p.m.Meta().Remembered; got != first || first == 0 {
			t.Errorf("%s: %d bytes are remembered, and were %d after one attempt", id, got, first)
		}
		p.want("a condition that holds", "[1 ]", increment(id, "<=0", true))
		p.want("an earlier condition", "[1 ]", increment(id, "=x", true))
		p.want("the key", `"1"`, get("a"))
	}
}

// A client may retry through an upgraded node what an older one has committed.
func TestRetryMayAddRollback(t *testing.T) {
	p := newPlace(t)
	p.want("before the upgrade", "[1 ]", increment("id", "", false))
	p.want("after it", "[1 ]", increment("id", "", true))
}
