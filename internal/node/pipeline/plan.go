package pipeline

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
)

const (
	// minOwnStage is the length from which commands that need no transaction are worth a stage of their own.
	minOwnStage = 8
	// maxWriteStages is how many stages with writes wait for each other before one transaction replaces them. The
	// transaction replies after one consensus round, but writes twice as many log entries and locks its keys.
	maxWriteStages = 3
	// maxStages is the same limit for all stages. Those that only read take a network round trip at most.
	maxStages = 2 * maxWriteStages
	// maxJoinedBytes limits the commands of a joined stage, because a transaction logs its values twice.
	maxJoinedBytes = 1 << 20
)

// kind is how a stage keeps its calls in order; see the package comment.
type kind uint8

const (
	parallel kind = iota
	serial
	reads
	joined
)

// step is a stage of the first calls of a list.
type step struct {
	kind   kind
	length int
}

// planner chooses the next stage.
type planner struct {
	topology *router.Topology
	order    router.Order
	read     katakv.Consistency
	// maxJoined limits the calls of a joined stage.
	maxJoined int
	// minJoined is [Sequence.MinJoined].
	minJoined func() int
	// anySlot is set if operations may use all slots of their shard.
	anySlot bool
}

// NeedsTransaction reports whether an operation is atomic over several slots, and so cannot go to one shard or be
// divided. Reads such as MGET are validated instead. Blocking commands and those on several streams are not atomic.
func NeedsTransaction(op *command.Operation) bool {
	if op.Spec.Join != command.JoinNone {
		return op.Writes() && op.AtomicAcrossSlots()
	}
	return op.Wait == nil && op.Spec.Group != command.GroupStream && op.Spec.Group != command.GroupKata && !op.OneSlot()
}

// MayUseOtherKeys reports whether an operation may use keys that it does not name.
func MayUseOtherKeys(op *command.Operation) bool {
	return op.MayHaveScripts() || op.Spec.DerivesKeys != nil
}

// plan chooses how to execute the next commands of a client's pipeline in order: it returns the kind and length of the
// next stage. It prefers a stage without a transaction. If the commands would need many such stages, each waiting for
// the previous one, it joins them into one cross-shard transaction instead.
func (p *planner) plan(calls []router.Call) step {
	first := p.firstStep(calls)
	if first.length == len(calls) || p.order == router.Unordered || !p.order.AcrossShards() && first.kind != joined {
		return first
	}
	length := p.joinable(calls)
	if tail := trailingReads(calls[:length]); tail >= minOwnStage { // validation is cheaper than locks
		length -= tail
	}
	// A transaction gains little if the plain stage already covers many commands, and at least half of these.
	if length <= first.length || first.length >= max(minOwnStage, length/2) || !p.worthJoining(calls[:length]) {
		return first
	}
	if p.minJoined != nil && length < p.minJoined() {
		return first
	}
	return step{joined, length}
}

// firstStep returns the longest prefix of a pipeline that can be sent at once without a transaction, and still keeps
// the order that the client needs: commands on one shard, or reads that are validated. If the first call itself spans
// shards, it returns a transaction of only that call.
func (p *planner) firstStep(calls []router.Call) step {
	switch {
	case p.isCrossShard(&calls[0]):
		return step{joined, 1}
	case len(calls) == 1:
		return step{parallel, 1}
	case !p.order.AcrossShards():
		return step{parallel, p.unorderedRun(calls)}
	}
	best := step{parallel, 1}
	if n := p.shardRun(calls); n > best.length {
		if best = (step{serial, n}); n == len(calls) {
			return best
		}
	}
	if n := p.readRun(calls); n > best.length {
		best = step{reads, n}
	}
	return best
}

// isCrossShard reports whether a call needs a cross-shard transaction even if it is alone. Such calls are a script that
// has failed on its shard for lack of other slots, and a MULTI or atomic command over several slots.
func (p *planner) isCrossShard(call *router.Call) bool {
	op := &call.Operation
	return call.Reply.LacksSlots() || call.Multi == router.MultiInSeveralSlots && !p.fitsOneShard(op) ||
		p.order != router.Unordered && NeedsTransaction(op) && !p.fitsOneEntry(op)
}

// fitsOneEntry reports whether one shard can execute an operation on several slots, as it does one on a single slot.
// With a request id it cannot: a retry after a split would not find the remembered reply.
func (p *planner) fitsOneEntry(op *command.Operation) bool {
	return p.anySlot && op.Idempotent == nil && p.topology.InOneShard(op)
}

// usesAnySlot reports whether an operation that goes to one shard needs [command.Operation.AnySlot].
func (p *planner) usesAnySlot(op *command.Operation) bool {
	ordered := p.order != router.Unordered
	return p.anySlot && (ordered && (op.Spec.Flags.Has(command.SpecScript) || NeedsTransaction(op)) ||
		MayUseOtherKeys(op) && op.OneSlot())
}

// worthJoining reports whether one cross-shard transaction executes calls faster than a series of stages. It simulates
// that series: each stage with writes costs a consensus round, and each other one a round trip. If the series needs a
// transaction anyway, joining always pays.
func (p *planner) worthJoining(calls []router.Call) bool {
	for stages, writing := 1, 0; len(calls) > 0; stages++ {
		next := p.firstStep(calls)
		if lastWrite(calls[:next.length]) >= 0 {
			writing++
		}
		if next.kind == joined || stages > maxStages || writing > maxWriteStages {
			return true
		}
		calls = calls[next.length:]
	}
	return false
}

// joinable returns how many leading calls of a pipeline can be combined into one cross-shard transaction. It stops at
// the limits on count and size, and at a call that cannot be part of one, such as a call with its own request id.
func (p *planner) joinable(calls []router.Call) int {
	size := 0
	return leading(calls[:min(len(calls), p.maxJoined)], func(call *router.Call) bool {
		op := &call.Operation
		size += op.Bytes()
		if op.Spec.Flags.Has(command.SpecScript) { // the source is not logged
			source, _ := scripting.ScriptOf(op)
			size -= len(source)
		} else if op.NumKeys() == 0 || op.Spec.Group == command.GroupKata {
			return false
		}
		return size <= maxJoinedBytes && op.Idempotent == nil &&
			(isMulti(call) || op.Spec.AllowedInTransaction() && txn.Of(op) == nil)
	})
}

// shardRun returns how many leading calls of a pipeline can be executed entirely by the shard of the first. Its leader
// executes them in order, so they can be sent together.
func (p *planner) shardRun(calls []router.Call) int {
	first, _ := p.topology.ShardAt(calls[0].Operation.Slot())
	return leading(calls, func(call *router.Call) bool {
		op := &call.Operation
		shard, _ := p.topology.ShardAt(op.Slot())
		return shard == first && (op.OneSlot() || NeedsTransaction(op)) && !p.isCrossShard(call)
	})
}

// readRun returns how many leading calls of a pipeline are reads that can be sent to their shards in parallel, and
// checked for order afterwards by the versions of their keys.
func (p *planner) readRun(calls []router.Call) int {
	return leading(calls, func(call *router.Call) bool {
		op := &call.Operation
		return !op.Writes() && !op.PerShard && !op.UsesKeyspace() && !p.isCrossShard(call)
	})
}

// unorderedRun returns how many of the first calls can be sent together if only the calls on one shard keep their
// order. A write waits for a read such as MGET before it, because that read may be repeated.
func (p *planner) unorderedRun(calls []router.Call) int {
	mayRepeat := false
	return leading(calls, func(call *router.Call) bool {
		op := &call.Operation
		mayRepeat = mayRepeat || p.topology.NeedsSnapshot(op, p.read)
		return (!mayRepeat || !op.Writes()) && !p.isCrossShard(call)
	})
}

// leading returns how many of the first calls satisfy a condition.
func leading(calls []router.Call, condition func(*router.Call) bool) int {
	for i := range calls {
		if !condition(&calls[i]) {
			return i
		}
	}
	return len(calls)
}

// lastWrite returns the position of the last call that writes, or -1.
func lastWrite(calls []router.Call) int {
	i := len(calls) - 1
	for i >= 0 && !calls[i].Operation.Writes() {
		i--
	}
	return i
}

// trailingReads returns how many calls follow the last write, or zero if there is no write.
func trailingReads(calls []router.Call) int {
	if last := lastWrite(calls); last >= 0 {
		return len(calls) - 1 - last
	}
	return 0
}
