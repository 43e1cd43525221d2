package node

import (
	"context"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

var errFlushAbandoned = katakv.Errorf(katakv.CodeTryAgain,
	"the client disconnected while the flush waited for a shard; nothing was changed: try again")

// awaitFlushedShards waits until all shards that a transaction flushes answer a strong read, or returns an error.
// A flush locks all keys of its shards. If it waited for one shard only then, it would block all others meanwhile.
func (n *Node) awaitFlushedShards(ctx context.Context, stage *router.Batch, t *router.Topology) *katakv.Error {
	reads := readsOfFlushedShards(stage, t)
	if len(reads) == 0 {
		return nil
	}
	began := clock.Monotonic()
	for _, call := range n.Ask(ctx, reads...) {
		if call.Reply.Err != nil {
			return call.Reply.Err
		}
	}
	// The time limits of the write begin only now. A client that has timed out may already rely on its data again.
	isStale := clock.Monotonic()-began >= router.StaleTime
	if isStale && stage.Abandoned() {
		return errFlushAbandoned
	}
	return nil
}

// readsOfFlushedShards returns a read for each shard, if the stage is a transaction that flushes several.
func readsOfFlushedShards(stage *router.Batch, t *router.Topology) (reads []command.Operation) {
	if stage.Atomic == nil || t.Map == nil || !t.Sharded() {
		return nil
	}
	flushesAll := false
	for i := range stage.Calls {
		slots, _, flushes := keyspace.FlushRangeOf(&stage.Calls[i].Operation)
		flushesAll = flushesAll || flushes && slots.Len() == katakv.SlotCount
	}
	if !flushesAll {
		return nil
	}
	for i := range t.Map.Shards {
		if slots := t.Map.Shards[i].Slots; slots != nil {
			reads = append(reads, internode.LastChange(slots.First))
		}
	}
	return reads
}
