package pubsub

import (
	"context"
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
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

// Run runs a batch, and tracks the keys that it has read if the connection uses CLIENT TRACKING.
func (c *Client) Run(ctx context.Context, batch router.Batch, topology *router.Topology) {
	backend, t := c.port.Backend, c.tracking.Load()
	if t == nil || t.broadcast {
		backend.Run(ctx, batch)
		return
	}
	k := trackedKeys{
		tracker: t, began: backend.Tracking().Mark(), before: topology,
		reads: make(map[shardKey]tracking.Read),
	}
	for i := range batch.Calls {
		call := &batch.Calls[i]
		call.Operation.ReportsReads = call.Tracked && call.Operation.MayHaveScripts() &&
			topology.Map.FeatureLevel >= feature.AnySlotScripts
		if t.skipOwnWrite && !batch.Waits() {
			eachCommand(call, k.suspend)
		}
	}
	backend.Run(ctx, batch)
	k.after = backend.Topology()
	c.Hold() // an invalidation that overtook the reply would leave a stale value in the client's cache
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

// eachCommand calls visit for the operation of a call, or for each command if it is a transaction. The reply is nil for
// commands of a transaction that was not executed.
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

// suspend holds back the invalidations of the keys of a write, until its reply shows whether it has modified them.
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

// addCall adds the reads of a call that has its reply, and with NOLOOP its writes.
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
		k.tracker.Invalidate(nil)
	default:
		for name := range reads.Keys.All() {
			k.addRead(call, name)
		}
	}
}

func (k *trackedKeys) addRead(call *router.Call, name []byte) {
	if key, served, known := k.locate(call, name); known {
		k.add(key, tracking.Read{Began: k.began, Served: served})
	} else {
		k.untrackable = append(k.untrackable, key.name)
	}
}

// add adds a read. Of several reads of a key the oldest state counts, and an own write between them is reported.
func (k *trackedKeys) add(key shardKey, read tracking.Read) {
	if earlier, known := k.reads[key]; known {
		read.Served = min(read.Served, earlier.Served)
	} else {
		k.order = append(k.order, key)
	}
	k.reads[key] = read
}

func (k *trackedKeys) addOwnWrite(call *router.Call, name []byte) {
	key, served, known := k.locate(call, name)
	if read, tracked := k.reads[key]; known && tracked && read.OwnWrite == 0 {
		read.OwnWrite = served
		k.reads[key] = read
	}
}

// locate returns the shard of a key that a call has used, and the index at which the shard has answered. known is false
// if the shard has not answered, or was split meanwhile.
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

// InvalidateReads invalidates the keys of a command that has been executed without tracking, because CLIENT TRACKING ON
// came before it in the same transaction.
func (c *Client) InvalidateReads(op *command.Operation) {
	if !c.TracksReads() || !mayBeCached(op) {
		return
	}
	c.Hold()
	if op.Spec.Flags.Has(command.SpecScript) { // it may have read any key
		c.tracking.Load().Invalidate(nil)
		return
	}
	for i := range op.NumKeys() {
		c.tracking.Load().Invalidate([]string{string(op.Key(i))})
	}
}
