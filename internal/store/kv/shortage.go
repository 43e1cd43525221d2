package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/space"
)

// While a shard is short of disk space, its leader admits commands by their effects. It executes a command, compares
// each write with what that replaces, and rolls the command back if the data grows. This treats single commands,
// transactions, scripts and the patches of cross-shard commands alike.

// Shortage describes a shard whose replicas are short of disk space.
type Shortage struct {
	space.Allowance
	// Refusal is the error for commands that add data.
	Refusal *katakv.Error
}

var (
	errExceedsReserve = &katakv.Error{Code: katakv.CodeReadOnly, Message: "the disk is nearly full, and logging this " +
		"command needs more space than is left: nothing was changed; delete fewer keys or elements per command"}
	errBehindRefusal = &katakv.Error{Code: katakv.CodeReadOnly, Message: "the disk is nearly full, and an earlier " +
		"write of this pipeline was rejected: nothing was changed; send deletions in a pipeline of their own"}
)

const (
	// maxWeighedDeletions is for how many deletions of one command the old value is read. Further ones count with the
	// size of their keys, which is enough to tell that the command frees space.
	maxWeighedDeletions = 1024
	// maxWeighedRangeKeys is the same for the keys in a deleted range.
	maxWeighedRangeKeys = 16
)

// footprint is how the current command changes the size of clients' data. It is part of [writes], so that a rollback
// restores it.
type footprint struct {
	// measured is set while a command runs under a shortage.
	measured bool
	// growth is the size of what the command has written, minus the size of what it has replaced or deleted.
	growth    int
	deletions int
	// adds is set if the command has created a key, or is one that Redis rejects when it is out of memory.
	adds bool
}

// mayUseReserve is the admission check for a command while the disk is nearly full. It returns an error for a write
// that is ruled out whatever its effects are. For any other write it starts a savepoint and measures the effects, so
// that mustFitReserve can roll the command back if it adds data.
func (kw *keyWriter) mayUseReserve(op *command.Operation) *katakv.Error {
	e := kw.eval
	if !op.DeclaresWrites() || txn.IsReservation(op) {
		return nil
	}
	denyOOM := op.Spec.Flags.Has(command.SpecDenyOOM)
	switch {
	case e.request.refusedForSpace: // a retry of the earlier write must not overtake this one
		return errBehindRefusal
	case op.Internal: // a standby or a CDC stream must apply its changes in order
		return e.settings.Shortage.Refusal
	case denyOOM && op.Spec.Group != "": // only commands between nodes, such as patches, have no group
		return e.settings.Shortage.Refusal
	}
	kw.allowRollback()
	f := &e.pending.footprint
	f.measured, f.adds = true, f.adds || denyOOM || op.DB == slot.Indexes
	return nil
}

// mustFitReserve refuses the current command, while the disk is nearly full, if its writes so far need space that the
// shard does not have. A command may grow the data only if it creates no key, Redis would accept it when out of memory,
// and the shortage is not limited to deletions. Even a deletion is refused if logging it takes too much space.
func (kw *keyWriter) mustFitReserve() {
	e := kw.eval
	switch f := &e.pending.footprint; {
	case !f.measured:
	case f.growth > 0 && (f.adds || e.settings.Shortage.OnlyDeletions):
		kw.refuse(e.settings.Shortage.Refusal)
	case int64(e.pending.bytes-e.before.bytes) > e.settings.Shortage.CommandBytes:
		kw.refuse(errExceedsReserve)
	}
}

// weigh adds the net size change of a write to the current command's footprint, which decides whether the command is
// admitted on a nearly full disk. It must be called before the write is added to the list, while the old value is still
// visible.
func (w *writes) weigh(next *layout.Write) {
	f := &w.footprint
	switch layout.PrefixOf(next.Key) {
	case layout.PrefixRecord, layout.PrefixSubkey, layout.PrefixExpiry:
	default: // request ids and transactions are deleted again by themselves
		return
	}
	switch next.Effect {
	case layout.EffectDeleteRange:
		w.weighRange(engine.Span{Start: next.Key, End: next.Value})
	case layout.EffectDelete:
		// Reading old values is costly. After so many, the size of the key is enough to show that space is freed.
		if f.deletions++; f.deletions > maxWeighedDeletions {
			f.growth -= len(next.Key)
		} else {
			f.growth -= w.storedBytes(next.Key)
		}
	default:
		old := w.storedBytes(next.Key)
		f.growth += putBytes(next) - old
		f.adds = f.adds || old == 0 && layout.IsRecordKey(next.Key)
	}
}

// weighRange subtracts a range deletion from the current command's footprint, which decides whether the command is
// admitted on a nearly full disk. It reads only the first few keys: a lower bound is enough to show that space is
// freed.
func (w *writes) weighRange(span engine.Span) {
	left := maxWeighedRangeKeys
	w.footprint.growth -= len(span.Start) // its keys may not be applied yet
	w.view.fail(w.view.reader.Scan(span, func(key, value []byte) bool {
		w.footprint.growth -= len(key) + len(value)
		left--
		return left > 0
	}), "measure a deleted range")
}

// storedBytes returns the size of an engine key and its current value, or zero if the key is absent.
func (w *writes) storedBytes(key []byte) int {
	if at, ok := w.find(key); ok {
		if w.list[at].Effect != layout.EffectPut {
			return 0
		}
		return putBytes(&w.list[at])
	}
	if value, present := w.view.readBeforePending(key, engine.Reader.Get); present {
		return len(key) + len(value)
	}
	return 0
}

func putBytes(w *layout.Write) int {
	if w.Record != nil {
		return len(w.Key) + w.Record.Bytes()
	}
	return len(w.Key) + len(w.Value)
}

// overdraws reports whether the entry is so large that the rest of a pipeline should wait for the throttle.
func (e *Evaluator) overdraws() bool {
	shortage := e.settings.Shortage
	if shortage == nil || e.request.refusedForSpace {
		return false
	}
	return e.request.Yields && int64(e.pending.bytes) > shortage.CommandBytes
}
