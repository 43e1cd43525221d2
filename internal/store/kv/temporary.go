package kv

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Applications compute a large collection in a transaction or script, read a few elements, and delete it again. The
// elements of such a temporary value never reach the log, so only memory limits their number.
//
// A transaction participant is the exception: it must change the same in its trial run and when it is applied.

// temporaryShare keeps the cost of dropping a value proportional to its size: it is dropped if it has at least one
// element for so many writes of the entry.
const temporaryShare = 8

// changesShare divides an operation's memory, to limit its changes while it runs. The growth of their list and its
// indexes take the rest.
const changesShare = 2

// dropTemporary removes the writes of a large collection's subkeys from the pending entry, if that has created the
// collection. r is its record, which is being deleted or replaced.
func (e *Evaluator) dropTemporary(s katakv.Slot, r *layout.Record) {
	d := &e.pending
	createdHere := r.Written == layout.ManySubkeys && r.Creation.Index() == d.index
	if !createdHere || r.Size*temporaryShare < len(d.list) || e.tx.locks.inParticipant {
		return
	}
	// Writes from before the savepoint stay, for a rollback. So do range deletions, which d.ranges repeats.
	span, from := r.ValueID(e.tx.database, s).Span(), max(d.kept, d.sealed)
	rest := slices.DeleteFunc(d.list[from:], func(w layout.Write) bool {
		drops := w.Effect != layout.EffectDeleteRange && span.Contains(w.Key)
		if drops {
			d.bytes -= w.Size()
		}
		return drops
	})
	d.list = d.list[:from+len(rest)]
	d.cache.Clear() // a rollback would not find the dropped writes that it has to undo there
	d.positionsChanged()
}

// mustFitSoFar is [tx.mustFit] between the commands of a transaction or script. Those may still delete what they have
// created, so until their end the changes need only fit in memory.
func (t *tx) mustFitSoFar() {
	now, before := &t.eval.pending, &t.eval.before
	fitsInMemory := now.memorySince(before) <= t.meter.mostHeld/changesShare
	if fitsInMemory && !t.locks.inParticipant {
		t.mustFitReserve()
		return
	}
	t.mustFit(errLargeTransaction)
}

// tooLargeError returns the error for an operation whose changes exceed an entry.
func tooLargeError(op *command.Operation) *katakv.Error {
	if op.MayHaveScripts() {
		return errLargeTransaction
	}
	return errLargeChange
}
