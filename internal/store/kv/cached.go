package kv

import (
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
)

// While data exceeds memory, a core gives commands a reader that fails instead of waiting for the disk. A command that
// meets a miss is refused and rolled back, like one that meets a locked key, and is repeated after a [WarmUp].
//
// Invariant: nothing that outlasts a refused command is derived from a read that has missed.

// errNotCached refuses a command whose data is not in memory. Nothing has happened then.
var errNotCached = &katakv.Error{Code: katakv.CodeTryAgain, Message: "the data is not in memory yet: retry"}

// NeedsWarmUp reports whether a read was not answered because its reader has failed with [engine.ErrNotCached].
func NeedsWarmUp(r *command.Reply) bool { return r.Err == errNotCached }

// mayAwaitWarmUp reports whether an operation can be rolled back at any of its reads. That holds for the commands of
// clients, also in a transaction or its trial run. Other requests between nodes change more than the pending entry.
func mayAwaitWarmUp(op *command.Operation) bool { return op.Spec.Group != "" || op.Spec.HasCommands }

// readsCached reports whether an operation reads [Options.Cached].
func (kw *keyWriter) readsCached(op *command.Operation) bool {
	return kw.mode != modeRead && kw.eval.request.Cached != nil && mayAwaitWarmUp(op)
}

// withCached calls work with [Options.Cached] as the reader. After a miss the command is refused with errNotCached.
func (kw *keyWriter) withCached(work func()) {
	v := &kw.read.view
	v.reader, v.waiting = kw.eval.request.Cached, v.reader
	work()
	v.reader, v.waiting = v.waiting, nil
	kw.settleMiss()
}

// manyArgs is the length from which a command may itself make so many reads wait that it must leave the core.
const manyArgs = 64

// mayEnterDiskMode reports whether an operation watches [Options.Loader]. Short ones save the savepoint for that.
func (kw *keyWriter) mayEnterDiskMode(op *command.Operation) bool {
	return len(op.Args) >= manyArgs && kw.mode != modeRead && kw.eval.request.Loader != nil && mayAwaitWarmUp(op)
}

// withLoader is withCached, but only for the reads of single keys that are made while reads wait for the disk.
func (kw *keyWriter) withLoader(work func()) {
	kw.read.view.loader = kw.eval.request.Loader
	work()
	kw.read.view.loader = nil
	kw.settleMiss()
}

// settleMiss keeps a miss from counting as a failure of the evaluator.
func (kw *keyWriter) settleMiss() {
	if errors.Is(kw.failure, engine.ErrNotCached) {
		kw.failure = nil
		kw.refuse(errNotCached) // again, in case the command has replaced the refusal
	}
}

// rawWaiting is raw, but waits for the disk instead of missing.
func (v *view) rawWaiting(key []byte) (value []byte, present bool) {
	waiting := *v
	waiting.loader = nil
	if v.waiting != nil {
		waiting.reader = v.waiting
	}
	return waiting.raw(key)
}

// readsOverwritten reports whether a command reads the record that it replaces in a slot. The size of a database with a
// limit needs that record when the entry is finished, which would be too late for a warm-up.
func (e *Evaluator) readsOverwritten(s katakv.Slot) bool {
	return e.limits.exist() && e.tx.read.view.waiting != nil || e.records.mayHaveExtraKeys(s)
}
