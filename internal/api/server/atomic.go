package server

import (
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// On the plain port, transactions and single commands may use any keys. So may connections to the cluster port after
// KATA CROSSSLOT ON, and KATA TRANSACTION on both ports. The router's coordinator executes them, see
// docs/decisions/0046. Transactions within one slot need no coordinator, nor do reads such as MGET.

// acceptsSeveralSlots reports whether the client expects to use keys of several slots in one command.
func (r *routing) acceptsSeveralSlots() bool { return !r.clustered || r.crossSlotOn }

var errCrossSlotIdempotent = katakv.Errorf(katakv.CodeCrossSlot, "with a request id, the keys of a blocking command "+
	"or of XREADGROUP must be in one slot: give them one hash tag, or send the command without KATA ONCE")

// checkSlots returns a CROSSSLOT error if an operation has keys in several slots, and this connection has no way to
// execute it.
func (r *routing) checkSlots(op *command.Operation) *katakv.Error {
	runsInFragments := isDivisible(op) && r.acceptsSeveralSlots()
	switch {
	case runsInFragments, op.OneSlot():
		return nil
	case isCrossSlotTxn(op): // allowed on both ports
		return nil
	case !r.acceptsSeveralSlots():
		return crossSlotError(r.clustered)
	case pipeline.NeedsTransaction(op): // most commands, such as LMOVE and EVAL
		return nil
	case mayBlock(op) && op.Idempotent != nil:
		return errCrossSlotIdempotent
	case mayBlock(op): // such as BLPOP and XREAD, which [request.runBlocking] executes in each slot
		return nil
	}
	return crossSlotError(r.clustered) // other commands on streams, and those of KATA, have no cross-slot form
}

// isDivisible reports whether a command can run as one fragment for each slot, whose replies are joined, as MGET can.
func isDivisible(op *command.Operation) bool { return op.Spec.Join != command.JoinNone }

// kataCrossSlot answers KATA CROSSSLOT ON | OFF, which lets a connection to the cluster port use keys of several slots
// in one command or transaction.
func (r *request) kataCrossSlot() {
	switch word := strings.ToLower(string(r.Args[2])); {
	case word != "on" && word != "off":
		r.Fail("syntax error")
	default:
		r.routing.crossSlotOn = word == "on"
		r.OK()
	}
}

// kataConflicts answers KATA CONFLICTS with the keys for which this node's cross-shard transactions have competed most.
// The plain port's own database 0, internally slot.Single, is shown as 0.
func (r *request) kataConflicts() {
	conflicts := r.server.config.Backend.Conflicts()
	r.W.ArrayHeader(len(conflicts))
	for _, c := range conflicts {
		r.W.MapHeader(3)
		r.W.Strings("key", c.Key)
		r.W.IntField("database", int64(c.DB%slot.Single))
		r.W.IntField("conflicts", int64(c.Count))
	}
}

// isCrossSlotTxn reports whether an operation is a KATA TRANSACTION with keys in several slots.
func isCrossSlotTxn(op *command.Operation) bool {
	t := txn.Of(op)
	return t != nil && !t.OneSlot()
}

// crossSlotTxn is a transaction with keys in several slots or databases.
type crossSlotTxn struct {
	encoding command.Encoding // see [router.Atomic.Encoding]
	commands []command.Operation
	watched  []txn.WatchedIn
	// tracked is set if CLIENT TRACKING covers the keys that the commands read.
	tracked bool
	// publishes is set if PUBLISH is among the commands that do not run on shards.
	publishes bool
}

// inOneDatabase converts the transaction into the form that a single shard executes. It also reports whether all
// commands and watched keys are in one database; if not, that form is unusable. t must not be empty.
func (t *crossSlotTxn) inOneDatabase() (*txn.Transaction, bool) {
	one := &txn.Transaction{Commands: t.commands}
	if len(t.commands) > 0 {
		one.DB = t.commands[0].DB
	} else {
		one.DB = t.watched[0].DB
	}
	for _, w := range t.watched {
		one.Watched = append(one.Watched, w.Watched)
		if w.DB != one.DB {
			return one, false
		}
	}
	return one, !slices.ContainsFunc(t.commands, func(op command.Operation) bool { return op.DB != one.DB })
}

// flushesOtherShards reports whether the transaction has a flush that the shard of its keys cannot execute alone.
func (t *crossSlotTxn) flushesOtherShards(oneDatabase bool) bool {
	return slices.ContainsFunc(t.commands, func(op command.Operation) bool {
		return isFlush(op.Spec) && (op.Spec.Name == "flushall" || op.DB == 0 || !oneDatabase)
	})
}

// flushOfSlots converts FLUSHDB or FLUSHALL into a flush of a slot range, which the coordinator divides among the
// shards. Each database but 0 has a single slot, so its FLUSHDB covers only that slot.
func flushOfSlots(flush *command.Operation) command.Operation {
	slots, all := slot.All, flush.Spec.Name == "flushall"
	if home := slot.In(flush.DB, nil); flush.DB != 0 && !all {
		slots = slot.Range{First: home, Last: home}
	}
	op := keyspace.FlushRange(slots, all)
	op.DB = flush.DB
	return op
}

// runCrossSlot executes a transaction with keys in several slots or databases, through the cross-shard coordinator. id
// is the request id, or nil.
func (r *request) runCrossSlot(t *crossSlotTxn, id *command.Idempotent, e envelope) *router.Call {
	atomic, calls := &router.Atomic{Watched: t.watched, Encoding: t.encoding}, make([]router.Call, len(t.commands))
	for i, op := range t.commands {
		if isFlush(op.Spec) {
			op = flushOfSlots(&op)
		}
		calls[i] = t.call(op)
	}
	if router.AnyWrites(calls) {
		atomic.Idempotent = id
	}
	return r.runAtomically(calls, atomic, e)
}

// call returns the call for all or one of the transaction's commands.
func (t *crossSlotTxn) call(op command.Operation) router.Call {
	// With a queued PUBLISH, the messages of scripts stay in the reply, so that all are published in order.
	return router.Call{Operation: op, Tracked: t.tracked, KeepsMessages: t.publishes}
}
