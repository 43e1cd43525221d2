package blocking

import (
	"context"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// pop is the [attempter] for commands that take from lists or sorted sets.
type pop struct{ *waiter }

func (pop) after(int) string { return "" }

// attempt tries a blocking pop on several shards, such as BLPOP, once without blocking, and sets the command's reply.
// The reply is also nil if the elements are for clients that have waited longer. blocked says that the command has
// found its keys empty before.
func (p pop) attempt(ctx context.Context, blocked bool) (conclusive bool) {
	call := &p.batch.Calls[0]
	ignoresType := blocked && call.Operation.Wait.Keys > 1 // as in Redis, only a new command fails with WRONGTYPE
	first := p.expectedKey()
	perShard := p.hub.popsPerShard()
	needsProbe := first < 0 || perShard
	if needsProbe && !p.timedOut {
		found, torn := p.probe(ctx)
		first = slices.IndexFunc(found, func(r command.Reply) bool { return r.Int > 0 || r.Err != nil })
		failed := first >= 0 && found[first].Err != nil && !found[first].WrongType()
		if failed {
			call.Reply = found[first]
			return false
		}
		mayPop := p.recordProbe(found, first)
		// A full database refuses BLMOVE even if it would block, which a probe does not tell.
		mayBeRefused := first < 0 && !blocked && call.Operation.DenyOOM()
		if !mayPop && !mayBeRefused {
			call.Reply = command.Reply{Kind: command.ReplyNilArray}
			return first < 0 && !torn
		}
	}
	// A pop from the first key depends on no other shard, and so needs no cross-shard transaction.
	popsAlone := first == 0 || first > 0 && perShard && !p.timedOut
	if popsAlone && call.Operation.Wait.Keys > 1 {
		p.take(ctx, call.Operation.AtOnce(first))
		if !call.Reply.NoElements() && !call.Reply.WrongType() {
			return false
		}
	}
	whole := call.Operation
	whole.Wait = nil
	p.take(ctx, whole)
	conclusive = !call.Reply.WrongType() // a new client must not rely on an attempt that has ignored a key
	for ignoresType && call.Reply.WrongType() {
		p.takeFromOwnType(ctx)
	}
	if call.Reply.NoElements() {
		p.recordProbe(make([]command.Reply, call.Operation.Wait.Keys), -1)
	}
	return conclusive && ctx.Err() == nil
}

// expectedKey returns the first key from which the client may pop without a probe, or -1.
func (p pop) expectedKey() int {
	p.hub.mu.Lock()
	defer p.hub.mu.Unlock()
	if p.client == nil {
		return -1
	}
	return p.client.claimKey()
}

// recordProbe gives the queues the lengths of their keys. It reports whether the client may go on to pop from the key
// at position first, or to get WRONGTYPE.
func (p pop) recordProbe(found []command.Reply, first int) (mayPop bool) {
	p.hub.mu.Lock()
	defer p.hub.mu.Unlock()
	if p.client == nil {
		return first >= 0
	}
	for i, place := range p.client.places {
		place.spare = found[i].Int - surplusElements
	}
	return first >= 0 && (found[first].Err != nil || p.client.claimKey() >= 0)
}

// probe returns the number of elements of each key, or an error. torn says that the numbers may be from different
// times.
func (p pop) probe(ctx context.Context) (found []command.Reply, torn bool) {
	call := &p.batch.Calls[0]
	op := &call.Operation
	reads := make([]command.Operation, op.Wait.Keys)
	for i := range reads {
		reads[i] = p.hub.countElements(op.DB, op.Key(i), op.Wait.Type)
	}
	strong := *p.batch // a stale replica could hide an element
	strong.Read, strong.Dated = katakv.Consistency{}, len(reads) > 1
	found, call.ServedByShard, torn = p.hub.executeEach(ctx, &strong, reads)
	return found, torn
}

// takeFromOwnType executes the command without the keys that hold another type of value.
func (p pop) takeFromOwnType(ctx context.Context) {
	call := &p.batch.Calls[0]
	found, _ := p.probe(ctx)
	var keys []int
	for i := range found {
		if !found[i].WrongType() {
			keys = append(keys, i)
		}
	}
	if len(keys) == 0 {
		call.Reply = command.Reply{Kind: command.ReplyNilArray}
		return
	}
	p.take(ctx, call.Operation.AtOnce(keys...))
}

// take executes op atomically and without blocking, and makes its result that of the command. On several slots, it runs
// in the cross-shard executor like LMPOP, and shares a transaction with the node's concurrent pops.
func (p pop) take(ctx context.Context, op command.Operation) {
	call := &p.batch.Calls[0]
	if ctx.Err() != nil { // the client may have gone, and would lose the element
		call.Reply = command.Reply{Kind: command.ReplyNilArray}
		return
	}
	batch := *p.batch
	batch.Calls = []router.Call{{Operation: op}}
	result := &batch.Calls[0]
	if op.OneSlot() { // blocking commands do not block in a transaction
		alone := txn.Transaction{DB: op.DB, Commands: []command.Operation{op}}
		result.Operation, _ = alone.Operation()
	} else {
		batch.Atomic = &router.Atomic{}
	}
	p.hub.config.Execute(ctx, &batch)
	if batch.Atomic == nil && result.Reply.Kind == command.ReplyArray && len(result.Reply.Array) == 1 {
		result.Reply = result.Reply.Array[0]
	}
	if result.Reply.NoElements() { // BLMOVE has another nil where it cannot block
		result.Reply.Kind = command.ReplyNilArray
	}
	call.Reply, call.Repeated = result.Reply, result.Repeated
	call.Served, call.ServedByShard = result.Served, result.ServedByShard
}
