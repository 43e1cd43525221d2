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

// changesShare divides an operation's memory, to limit its changes while it runs. The growth of their list and its
// indexes take the rest.
const changesShare = 2

// noteDeleted must be called when the collection with the record r is deleted or replaced.
func (e *Evaluator) noteDeleted(s katakv.Slot, r *layout.Record) {
	createdHere := r.Written == layout.ManySubkeys && r.Creation.Index() == e.pending.index
	if createdHere && !e.tx.locks.inParticipant {
		e.pending.temporaries = append(e.pending.temporaries, r.ValueID(e.tx.database, s))
	}
}

// dropTemporaries removes the current operation's writes of subkeys that belong to temporary values. Call it at the
// end of the operation, when no savepoint within it is left.
func (w *writes) dropTemporaries() {
	if len(w.temporaries) == 0 {
		return
	}
	deleted := make(map[layout.ValueID]bool, len(w.temporaries))
	for _, of := range w.temporaries {
		deleted[of] = true
	}
	// Writes from before the operation stay, for a rollback. So do range deletions, which w.ranges repeats.
	w.remove(max(w.kept, w.sealed), func(write *layout.Write) bool {
		if write.Effect == layout.EffectDeleteRange || !layout.IsSubkey(write.Key) {
			return false
		}
		of, _ := layout.SplitSubkey(write.Key)
		return deleted[of]
	})
	w.temporaries = nil
	if cap(w.list) > max(maxKeptWrites, 4*len(w.list)) {
		w.list = slices.Clone(w.list) // a savepoint keeps the old list, as when that grows
	}
	w.cache.Clear() // a rollback would not find the dropped writes that it has to undo there
}

// mustFitSoFar is mustFit between the commands of a transaction or script. Those may still delete what they have
// created, so until their end the changes need only fit in memory.
func (kw *keyWriter) mustFitSoFar() {
	now, before := &kw.eval.pending, &kw.eval.before
	fitsInMemory := now.memorySince(before) <= kw.meter.mostHeld/changesShare
	if fitsInMemory && !kw.locks.inParticipant {
		kw.mustFitReserve()
		return
	}
	kw.mustFit(errLargeTransaction)
}

// tooLargeError returns the error for an operation whose changes exceed an entry.
func tooLargeError(op *command.Operation) *katakv.Error {
	if op.MayHaveScripts() {
		return errLargeTransaction
	}
	return errLargeChange
}
