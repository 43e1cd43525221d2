package pubsub

import (
	"context"
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/node/tracking"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// trackedKeys collects the keys that CLIENT TRACKING must track after one batch.
type trackedKeys struct {
	tracker *tracker
	began   tracking.Mark
	// before and after are the topologies before and after the batch.
	before, after *router.Topology
	reads         map[shardKey]tracking.Read
	order         []shardKey
	// untrackable are keys for which it is unknown which shard has served them. They are invalidated at once.
	untrackable []string
}

// shardKey is a key in a shard.
type shardKey struct {
	shard katakv.ShardID
	name  string
}

// Run executes a batch for the connection. If the connection uses CLIENT TRACKING, Run then registers the keys that the
// batch has read, so that the client gets an invalidation when one changes. BCAST mode needs no registration, since it
// tracks prefixes.
func (c *Client) Run(ctx context.Context, batch router.Batch) {
	hasScripts := func(call router.Call) bool { return call.Operation.MayHaveScripts() }
	if c.Active() && slices.ContainsFunc(batch.Calls, hasScripts) { // they may count subscribers
		c.awaitAnnounced()
	}
	// The node publishes a script's messages before the reply is written, unless the call keeps them.
	mayPublish := func(call router.Call) bool { return hasScripts(call) && !call.KeepsMessages }
	if c.Subscribed() && slices.ContainsFunc(batch.Calls, mayPublish) {
		c.holdOwnMessages()
	}
	backend, t := c.port.Backend, c.tracking.Load()
	if t == nil || t.broadcast {
		backend.Run(ctx, batch)
		return
	}
	topology := backend.Topology()
	// Keys are registered only after they are read. The mark lets the tracking table find the writes that were reported
	// in between.
	k := trackedKeys{
		tracker: t, began: backend.Tracking().Mark(), before: topology,
		reads: make(map[shardKey]tracking.Read),
	}
	for i := range batch.Calls {
		call := &batch.Calls[i]
		// A script may read keys that it has not declared, so the shard must report them.
		call.Operation.ReportsReads = call.Tracked && call.Operation.MayHaveScripts()
		// With NOLOOP, the client's own writes must not cause invalidations. A blocking command is exempt, because the
		// invalidations of its keys would be suspended for as long as it blocks.
		if t.skipOwnWrite && !batch.Waits() {
			eachCommand(call, k.suspend)
		}
	}
	backend.Run(ctx, batch)
	k.after = backend.Topology()
	c.Hold() // an invalidation that overtook the reply would leave a stale value in the client's cache
	// A transaction that WATCH has aborted has no replies.
	if batch.Atomic == nil || !batch.Atomic.Changed {
		for i := range batch.Calls {
			k.addCall(&batch.Calls[i])
		}
	}
	for _, key := range k.order {
		backend.Tracking().Track(k.tracker, key.shard, key.name, k.reads[key])
	}
	if len(k.untrackable) > 0 {
		k.tracker.Invalidate(k.untrackable)
	}
}

// eachCommand calls visit with each command in a call and its reply, so that CLIENT TRACKING can examine the keys of
// each. A call is a single command or a whole transaction. The reply is nil for the commands of a transaction that was
// not executed.
func eachCommand(call *router.Call, visit func(op *command.Operation, reply *command.Reply)) {
	t := txn.Of(&call.Operation)
	if t == nil {
		visit(&call.Operation, &call.Reply)
		return
	}
	for i := range t.Commands {
		var reply *command.Reply
		if i < len(call.Reply.Array) {
			reply = &call.Reply.Array[i]
		}
		t.Commands[i].DB = t.DB
		visit(&t.Commands[i], reply)
	}
}

// mayBeCached reports whether a client may cache the reply to a command: that of a read, or of a script.
func mayBeCached(op *command.Operation) bool {
	return !op.Writes() || op.Spec.Flags.Has(command.SpecScript)
}

// suspend implements the option NOLOOP of CLIENT TRACKING, before a write runs. It stops tracking the write's keys for
// this client, so that the client gets no invalidation for its own change. The keys that were tracked are recorded as
// reads. They are therefore registered again after the batch, when the reply shows whether the write has modified them,
// and changes by other clients in between are still reported.
func (k *trackedKeys) suspend(op *command.Operation, _ *command.Reply) {
	if mayBeCached(op) {
		return
	}
	for i := range op.NumKeys() {
		shard, _ := k.before.ShardAt(op.KeySlot(i))
		key := shardKey{shard.ID, string(op.Key(i))}
		if k.tracker.port.Backend.Tracking().Suspend(k.tracker, key.shard, key.name) {
			k.add(key, tracking.Read{Began: k.began, Served: tracking.Tracked})
		}
	}
}

// addCall collects the keys of an answered call for CLIENT TRACKING: those that the client may now cache and, with
// NOLOOP, those that the client itself has modified. It includes the undeclared keys that scripts have read.
func (k *trackedKeys) addCall(call *router.Call) {
	eachCommand(call, func(op *command.Operation, reply *command.Reply) {
		if reply == nil {
			return
		}
		for i := range op.NumKeys() {
			switch {
			case call.Tracked && mayBeCached(op):
				k.addRead(call, op.Key(i))
			case k.tracker.skipOwnWrite && op.Modified(i, reply):
				k.addOwnWrite(call, op.Key(i))
			}
		}
	})
	switch reads := call.ScriptReads; {
	case reads == nil || !call.Tracked:
	case reads.Truncated:
		// The list of the script's reads is incomplete, so the client must drop its whole cache.
		k.tracker.Invalidate(nil)
	default:
		for name := range reads.Keys.All() {
			k.addRead(call, name)
		}
	}
}

// addRead records a key that a call has read. If it is unknown at which index the key was read, later changes cannot be
// recognized, so the key is marked for immediate invalidation.
func (k *trackedKeys) addRead(call *router.Call, name []byte) {
	if key, served, known := k.locate(call, name); known {
		k.add(key, tracking.Read{Began: k.began, Served: served})
	} else {
		k.untrackable = append(k.untrackable, key.name)
	}
}

// add records a read of a key, to be registered for CLIENT TRACKING after the batch. Of several reads of a key, the
// lowest log index is kept, since the client may have cached the oldest value. A read also clears an earlier OwnWrite
// of the key, so a write of the client between two reads does cause an invalidation.
func (k *trackedKeys) add(key shardKey, read tracking.Read) {
	if earlier, known := k.reads[key]; known {
		read.Served = min(read.Served, earlier.Served)
	} else {
		k.order = append(k.order, key)
	}
	k.reads[key] = read
}

// addOwnWrite records the log index at which a client with NOLOOP has itself modified a tracked key, so that this write
// causes no invalidation. Only the first write after a read is recorded, because its report ends the tracking.
func (k *trackedKeys) addOwnWrite(call *router.Call, name []byte) {
	key, served, known := k.locate(call, name)
	if read, tracked := k.reads[key]; known && tracked && read.OwnWrite == 0 {
		read.OwnWrite = served
		k.reads[key] = read
	}
}

// locate returns the shard of a key that a call has used, and the log index at which that shard has answered. CLIENT
// TRACKING compares the index with those of later writes. If the shard has answered several fragments of the call, the
// lowest index is returned, so that no write is missed. known is false if the shard has not answered, or if a split has
// moved the key to another shard during the batch.
func (k *trackedKeys) locate(call *router.Call, name []byte) (key shardKey, served katakv.Index, known bool) {
	at := slot.In(call.Operation.DB, name)
	before, _ := k.before.ShardAt(at)
	after, _ := k.after.ShardAt(at)
	served = math.MaxUint64
	for _, fragment := range append(slices.Clip(call.ServedByShard), call.Served) {
		if fragment.Shard == before.ID && fragment.Index != 0 {
			served, known = min(served, fragment.Index), before.ID == after.ID
		}
	}
	return shardKey{before.ID, string(name)}, served, known
}

// InvalidateReads sends invalidations for the keys that a command of a transaction has read. It is for a command that
// follows CLIENT TRACKING ON in the same transaction. The client regards its keys as tracked, but tracking began only
// after the command had run, so the client must not cache the reply.
func (c *Client) InvalidateReads(op *command.Operation) {
	if !c.TracksReads() || !mayBeCached(op) {
		return
	}
	// The invalidations must follow the reply.
	c.Hold()
	if op.Spec.Flags.Has(command.SpecScript) { // it may have read any key
		c.tracking.Load().Invalidate(nil)
		return
	}
	for i := range op.NumKeys() {
		c.tracking.Load().Invalidate([]string{string(op.Key(i))})
	}
}
