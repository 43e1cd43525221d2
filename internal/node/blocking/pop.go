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
	if p.timedOut {
		return p.takeFromAnyKey(ctx, blocked)
	}
	call, perShard := &p.batch.Calls[0], p.hub.popsPerShard()
	if !perShard {
		p.takeClaimed(ctx, p.claimWithoutProbe())
		if p.isAnswered() {
			return false
		}
	}
	found, torn := p.probe(ctx)
	first := slices.IndexFunc(found, func(r command.Reply) bool { return r.Int > 0 || r.Err != nil })
	claimed := p.claimAfterProbe(found, first)
	call.Reply = command.Reply{Kind: command.ReplyNilArray}
	switch {
	case first < 0:
		// A full database refuses BLMOVE even if it would block, which a probe does not tell.
		mayBeRefused := !blocked && call.Operation.DenyOOM()
		if !mayBeRefused {
			return !torn
		}
	case found[first].WrongType(): // only the command itself can tell whether that is an error
	case found[first].Err != nil:
		call.Reply = found[first]
		return false
	case claimed == noClaim:
		return false
	case perShard:
		p.take(ctx, call.Operation.AtOnce(first), nil)
	default:
		p.takeClaimed(ctx, claimed)
	}
	if p.isAnswered() {
		return false
	}
	return p.takeFromAnyKey(ctx, blocked)
}

// isAnswered reports whether a pop from some of the keys has the reply of the whole command.
func (p pop) isAnswered() bool {
	reply := &p.batch.Calls[0].Reply
	return !reply.NoElements() && !reply.WrongType()
}

// claimWithoutProbe returns the claim that the client has by a turn, or by the probes of others.
func (p pop) claimWithoutProbe() claim {
	p.hub.mu.Lock()
	defer p.hub.mu.Unlock()
	if p.client == nil {
		return noClaim
	}
	return p.client.claimFrom(0)
}

// claimAfterProbe gives the queues the lengths of their keys, and returns the client's claim. first is the position of
// the first key that is not empty, or -1.
func (p pop) claimAfterProbe(found []command.Reply, first int) claim {
	p.hub.mu.Lock()
	defer p.hub.mu.Unlock()
	if p.client == nil {
		return claim{key: first}
	}
	for i := range found {
		p.client.places[i].spare = found[i].Int - surplusElements
	}
	if first < 0 {
		return noClaim
	}
	claimed := p.client.claimFrom(first)
	if claimed.serial && claimed.key > first {
		return noClaim
	}
	return claimed
}

// probe returns the number of elements of each key, or an error. torn says that the numbers may be from different
// times. It leaves out the keys from a shard without a leader on, if an earlier key has elements.
func (p pop) probe(ctx context.Context) (found []command.Reply, torn bool) {
	op := &p.batch.Calls[0].Operation
	available := 0
	for available < op.Wait.Keys && p.hub.config.HasLeader(op.KeySlot(available)) {
		available++
	}
	if 0 < available && available < op.Wait.Keys {
		found, torn = p.probeFirst(ctx, available)
		if slices.ContainsFunc(found, func(r command.Reply) bool { return r.Int > 0 }) {
			return found, torn
		}
	}
	return p.probeFirst(ctx, op.Wait.Keys)
}

// probeFirst is [pop.probe] for the first n keys.
func (p pop) probeFirst(ctx context.Context, n int) (found []command.Reply, torn bool) {
	call := &p.batch.Calls[0]
	op := &call.Operation
	reads := make([]command.Operation, n)
	for i := range reads {
		reads[i] = p.hub.countElements(op.DB, op.Key(i), op.Wait.Type)
	}
	strong := *p.batch // a stale replica could hide an element
	strong.Read, strong.Dated = katakv.Consistency{}, n > 1
	found, call.ServedByShard, torn = p.hub.executeEach(ctx, &strong, reads)
	return found, torn
}

// takeClaimed executes the command on its keys up to the claimed one, so that it neither waits for the shards of later
// keys nor takes their elements. With a serial claim, it takes nothing unless the earlier keys are absent.
func (p pop) takeClaimed(ctx context.Context, claimed claim) {
	call := &p.batch.Calls[0]
	if claimed == noClaim {
		call.Reply = command.Reply{Kind: command.ReplyNilArray}
		return
	}
	op := &call.Operation
	var keys []int
	var absent []txn.WatchedIn
	for i := range claimed.key {
		keys = append(keys, i)
		if claimed.serial {
			absent = append(absent, txn.WatchedIn{DB: op.DB, Watched: txn.Watched{Key: op.Key(i)}})
		}
	}
	p.take(ctx, op.AtOnce(append(keys, claimed.key)...), absent)
}

// takeFromAnyKey executes the whole command, whoever has waited longer. That settles what probes and claims cannot: a
// timeout, an error, or keys that keep changing.
func (p pop) takeFromAnyKey(ctx context.Context, blocked bool) (conclusive bool) {
	call := &p.batch.Calls[0]
	whole := call.Operation
	whole.Wait = nil
	p.take(ctx, whole, nil)
	// As in Redis, only a new command fails with WRONGTYPE. So it must not rely on an attempt that ignores a key.
	conclusive = !call.Reply.WrongType()
	ignoresType := blocked && call.Operation.Wait.Keys > 1
	for ignoresType && call.Reply.WrongType() {
		p.takeFromOwnType(ctx)
	}
	if call.Reply.NoElements() {
		p.claimAfterProbe(make([]command.Reply, call.Operation.Wait.Keys), -1)
	}
	return conclusive && ctx.Err() == nil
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
	p.take(ctx, call.Operation.AtOnce(keys...), nil)
}

// take executes op atomically and without blocking, and makes its result that of the command. That is nil if a watched
// key has changed. On several slots, op runs in the cross-shard executor like LMPOP, and shares a transaction with the
// node's concurrent pops.
func (p pop) take(ctx context.Context, op command.Operation, watched []txn.WatchedIn) {
	call := &p.batch.Calls[0]
	if ctx.Err() != nil { // the client may have gone, and would lose the element
		call.Reply = command.Reply{Kind: command.ReplyNilArray}
		return
	}
	batch := *p.batch
	batch.Calls = []router.Call{{Operation: op}}
	result := &batch.Calls[0]
	if op.OneSlot() && watched == nil { // blocking commands do not block in a transaction
		alone := txn.Transaction{DB: op.DB, Commands: []command.Operation{op}}
		result.Operation, _ = alone.Operation()
	} else {
		batch.Atomic = &router.Atomic{Watched: watched}
	}
	p.hub.config.Execute(ctx, &batch)
	if batch.Atomic == nil && result.Reply.Kind == command.ReplyArray && len(result.Reply.Array) == 1 {
		result.Reply = result.Reply.Array[0]
	}
	changed := batch.Atomic != nil && batch.Atomic.Changed
	if changed || result.Reply.NoElements() { // BLMOVE has another nil where it cannot block
		result.Reply = command.Reply{Kind: command.ReplyNilArray}
	}
	call.Reply, call.Repeated = result.Reply, result.Repeated
	call.Served, call.ServedByShard = result.Served, result.ServedByShard
}
