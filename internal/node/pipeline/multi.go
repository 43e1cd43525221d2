package pipeline

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// MultiCall packs the commands between MULTI and EXEC into one call, so that the transaction can be executed together
// with other commands of a pipeline instead of costing its own consensus round. It returns false unless they are
// [Packable]. All must be in one database.
func MultiCall(commands []command.Operation) (call router.Call, ok bool) {
	if !Packable(commands) {
		return call, false
	}
	return pack(commands), true
}

// LookupCall is [MultiCall] for a transaction that reads one value of one key, and perhaps its expiry or type, as
// client-side caches do. Other reads may exceed a shard's reply limit, and must then be repeated before later writes.
func LookupCall(commands []command.Operation) (call router.Call, ok bool) {
	values := 0
	for i := range commands {
		op := &commands[i]
		if !isPackable(op) || !op.Spec.Flags.Has(command.SpecReadOnly|command.SpecFast) || op.Spec.Arity < 0 ||
			op.NumKeys() != 1 || !bytes.Equal(op.Key(0), commands[0].Key(0)) {
			return call, false
		}
		if op.Spec.Group != command.GroupKeyspace {
			values++
		}
	}
	if values != 1 {
		return call, false
	}
	return pack(commands), true
}

// Packable reports whether a transaction may be a [router.Call.Multi]: at least one command writes, and all name keys
// or are scripts.
func Packable(commands []command.Operation) bool {
	writes := false
	for i := range commands {
		if !isPackable(&commands[i]) {
			return false
		}
		writes = writes || commands[i].Writes()
	}
	return writes
}

// fitsOneShard reports whether a packed transaction on several slots is first tried as one log entry, which takes one
// sync instead of two.
//
// With several nodes it is not, because only the coordinator learns the outcome if the leader fails. Scripts and large
// transactions keep the limits that they have across shards.
func (p *planner) fitsOneShard(packed *command.Operation) bool {
	if !p.anySlot || !p.topology.Standalone() || packed.Bytes() > maxJoinedBytes {
		return false
	}
	hasScripts := false
	txn.EachScript(packed, func(*command.Operation) { hasScripts = true })
	return !hasScripts
}

func isPackable(op *command.Operation) bool {
	return op.Spec.AllowedInTransaction() && op.Spec.Group != command.GroupKata &&
		(op.NumKeys() > 0 || op.Spec.Flags.Has(command.SpecScript))
}

func pack(commands []command.Operation) router.Call {
	op, oneSlot := (&txn.Transaction{DB: commands[0].DB, Commands: commands}).Operation()
	if oneSlot {
		return router.Call{Operation: op, Multi: router.MultiInOneSlot}
	}
	return router.Call{Operation: op, Multi: router.MultiInSeveralSlots}
}

func isMulti(call *router.Call) bool { return call.Multi != router.NoMulti }

// flattened is a joined stage in which the commands of each [MultiCall] are calls of their own.
type flattened struct {
	calls []router.Call
	// counts has the number of those calls for each original one.
	counts []int
}

// flatten expands each packed MULTI ... EXEC among the calls into its commands, because the calls are about to become
// one cross-shard transaction, and transactions do not nest. It returns nil if no call is a [MultiCall]. Watched
// keys go to atomic; a call that has any is alone in its batch.
func flatten(calls []router.Call, atomic *router.Atomic) *flattened {
	if leading(calls, func(call *router.Call) bool { return !isMulti(call) }) == len(calls) {
		return nil
	}
	f := &flattened{calls: make([]router.Call, 0, 2*len(calls)), counts: slices.Repeat([]int{1}, len(calls))}
	for i := range calls {
		if !isMulti(&calls[i]) {
			f.calls = append(f.calls, calls[i])
			continue
		}
		t := txn.Of(&calls[i].Operation)
		atomic.Watched = t.AppendWatched(atomic.Watched)
		f.calls, f.counts[i] = calls[i].AppendCommands(f.calls, t), len(t.Commands)
	}
	return f
}

// fold is the inverse of flatten: after the cross-shard transaction, it copies the replies back to the original calls.
// The replies of a MULTI ... EXEC become one array, as EXEC returns it.
func (f *flattened) fold(calls []router.Call, atomic *router.Atomic) {
	rest := f.calls
	for i, n := range f.counts {
		if isMulti(&calls[i]) {
			own := router.Batch{Calls: rest[:n], Atomic: atomic}
			own.FoldInto(&calls[i])
		} else {
			calls[i] = rest[0]
		}
		for k := range n {
			if atomic.Stopped == &rest[k] {
				atomic.Stopped = &calls[i]
			}
		}
		rest = rest[n:]
	}
}
