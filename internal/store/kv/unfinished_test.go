package kv_test

import (
	"reflect"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// wantTransactions checks the transactions that a replica lists, also after a restart.
func (p *place) wantTransactions(when string, want ...kv.Transaction) {
	p.t.Helper()
	restarted := openState(p.t, p.e, p.m.Shard())
	for _, got := range [][]kv.Transaction{p.m.Transactions(), restarted.Transactions()} {
		if !reflect.DeepEqual(got, want) {
			p.t.Errorf("%s: got %+v, want %+v", when, got, want)
		}
	}
}

func TestUnfinishedTransactionsFollowTheirRecords(t *testing.T) {
	p, id := newPlace(t), attempt(1)
	a, b := slot.Of([]byte("a")), slot.Of([]byte("b"))
	open := func(locks bool, slots ...katakv.Slot) kv.Transaction {
		return kv.Transaction{ID: id, Primary: a, Slots: slots, Locks: locks}
	}
	p.prepare(participantOf(id, "a", set("a", "1")))
	p.prepare(participantOf(id, "b", set("b", "1")))
	p.wantTransactions("prepared", open(true, b, a))
	p.step(id, "a", txn.StepCommit)
	p.wantTransactions("decided", open(true, b, a))
	child := p.splitBetween()
	p.wantTransactions("the parent of a split", open(true, b))
	child.wantTransactions("the child", open(false, a))
	p.step(id, "b", txn.StepApply)
	child.step(id, "a", txn.StepForget)
	p.wantTransactions("applied")
	child.wantTransactions("forgotten")
}
