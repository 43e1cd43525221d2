package peermemory

import (
	"context"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/internal/node/router"
)

// queryTimeout is how long a node may take to answer, before it is skipped.
const queryTimeout = 2 * pollTime

// Borrower reserves memory for the batches of this node's clients.
type Borrower struct {
	hub *activity.Hub
	// turn has a token while a batch reserves or runs, and guards batch.
	turn  chan struct{}
	batch int64
}

// NewBorrower returns a borrower that reaches other nodes through hub.
func NewBorrower(hub *activity.Hub) *Borrower {
	return &Borrower{hub: hub, turn: make(chan struct{}, 1), batch: clock.Wall().UnixNano()}
}

// Holders returns, in order, this node and those with replicas of the keys that the calls name.
func Holders(t *router.Topology, calls []router.Call) []katakv.NodeID {
	nodes, seen := map[katakv.NodeID]bool{t.Self: true}, map[katakv.ShardID]bool{}
	for i := 0; i < len(calls) && t.Map != nil; i++ {
		op := &calls[i].Operation
		for k := range op.NumKeys() {
			shard, _ := t.ShardAt(op.KeySlot(k))
			if seen[shard.ID] {
				continue
			}
			seen[shard.ID] = true
			for _, replica := range shard.Replicas {
				nodes[replica.Node] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(nodes))
}

// Reserve waits for bytes on each of the [Holders]. For self it calls reserveOwn, whose error it returns. Unless there
// is an error, the caller must call release, and return its own reservation too.
func (b *Borrower) Reserve(
	ctx context.Context, holders []katakv.NodeID, self katakv.NodeID, bytes int, reserveOwn func() error,
) (release func(), err error) {
	select {
	case b.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	b.batch++
	ending := query{Kind: activity.QueryMemory, From: self, Batch: b.batch}
	asking := ending
	asking.Bytes = bytes
	var asked []katakv.NodeID
	release = func() {
		for _, node := range asked {
			activity.Ask[response](ctx, b.hub, node, ending, 0) // the answer is of no use
		}
		<-b.turn
	}
	for _, node := range holders {
		if node != self {
			asked = append(asked, node)
			b.await(ctx, node, asking)
			continue
		}
		err = reserveOwn()
		if err != nil {
			release()
			return nil, err
		}
	}
	return release, nil
}

// await returns once a node has reserved the memory, or does not answer.
func (b *Borrower) await(ctx context.Context, node katakv.NodeID, q query) {
	for waits := true; waits; {
		answer := activity.Ask[response](ctx, b.hub, node, q, queryTimeout)
		waits = answer != nil && answer.Waits
	}
}
