package blocking

import (
	"context"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// maxTorn is how often a snapshot is read without locks. The first attempt may only bring the router's versions up to
// date. Each further one fails only if a key changes within about a round trip.
const maxTorn = 3

// executeEach executes operations as one batch, with the options of another one, such as its session and consistency
// level. It returns their replies, and the distinct shard positions at which they were served. torn is set if the batch
// is [router.Batch.Dated], and the replies may be from different times.
func (h *Hub) executeEach(
	ctx context.Context, options *router.Batch, operations []command.Operation,
) (replies []command.Reply, served []katakv.Served, torn bool) {
	batch := *options
	batch.Calls, replies = make([]router.Call, len(operations)), make([]command.Reply, len(operations))
	for i := range operations {
		batch.Calls[i].Operation = operations[i]
	}
	h.config.Execute(ctx, &batch)
	for i := range batch.Calls {
		call := &batch.Calls[i]
		replies[i], served = call.Reply, appendServed(served, call.Served)
		torn = torn || call.Torn
	}
	return replies, append(served, batch.Calls[0].ServedByShard...), torn
}

func appendServed(all []katakv.Served, served katakv.Served) []katakv.Served {
	if served.Index == 0 || slices.Contains(all, served) {
		return all
	}
	return append(all, served)
}

// executeAtomically is [Hub.executeEach] as one cross-shard transaction.
func (h *Hub) executeAtomically(
	ctx context.Context, options *router.Batch, operations []command.Operation,
) ([]command.Reply, []katakv.Served) {
	atomic := *options
	atomic.Atomic = &router.Atomic{}
	replies, served, _ := h.executeEach(ctx, &atomic, operations)
	return replies, served
}

// readSnapshot is [Hub.executeEach] for reads that must see one consistent snapshot if they are strong. Like MGET, it
// validates them by the versions of their keys, and locks keys that keep changing. A read-only cluster has no locks.
func (h *Hub) readSnapshot(
	ctx context.Context, options *router.Batch, reads []command.Operation,
) ([]command.Reply, []katakv.Served) {
	dated := *options
	dated.Dated = len(reads) > 1 && options.Read.Level == katakv.LevelStrong && !h.readOnly()
	if dated.Dated && options.TornReads.ShouldLock() {
		return h.executeAtomically(ctx, options, reads)
	}
	for range maxTorn {
		replies, served, torn := h.executeEach(ctx, &dated, reads)
		if !torn {
			options.TornReads.Record(false)
			return replies, served
		}
	}
	options.TornReads.Record(true)
	return h.executeAtomically(ctx, options, reads)
}

// hasTickets reports whether all leaders understand [internode.AwaitTurn] and [internode.CountElements].
func (h *Hub) hasTickets() bool {
	m := h.config.Topology().Map
	return m != nil && m.FeatureLevel >= feature.WaitTickets
}

// countElements returns the read of the length of a list or sorted set.
func (h *Hub) countElements(database uint8, key []byte, of command.Type) (op command.Operation) {
	switch {
	case h.hasTickets():
		op = internode.CountElements(key, of)
	case of == command.TypeList:
		op = command.New("llen", key)
	default:
		op = command.New("zcard", key)
	}
	op.DB, op.NoTouch = database, true
	return op
}
