package channels

import (
	"context"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// A publisher with a connection pool may send its next message through another node as soon as it has a reply. That
// message must not overtake the first one. So the reply waits until the nodes with subscribers have queued the message
// for them.
//
// A node handles the publications and queries of a peer in order. The answer to any query therefore acknowledges all
// earlier publications, and a pipeline needs only one round trip.

// Audience lists the other nodes that have subscribers for published messages. See [Counts.Remote].
type Audience []katakv.NodeID

func (a *Audience) add(node katakv.NodeID) {
	if !slices.Contains(*a, node) {
		*a = append(*a, node)
	}
}

// barrierNames makes a query cheap: one without names would list all subscriptions.
var barrierNames = [][]byte{nil}

// AwaitDelivery waits until the nodes of an audience have passed this node's earlier messages to their subscribers. A
// node that takes longer than ackTimeout is late, and is not waited for again until it answers the [Exchange] in time.
func (b *Broker) AwaitDelivery(ctx context.Context, audience Audience) {
	barrier := &wire.SubscriptionsRequest{Names: barrierNames}
	answers := b.openQuery(barrier, len(audience))
	defer b.queries.Delete(barrier.ID)
	var asked []katakv.NodeID
	for _, node := range audience {
		if !b.Exchange.isLate(node) && b.links.Send(node, barrier) {
			asked = append(asked, node)
		}
	}
	collect(ctx, answers, len(asked), func(a answer) {
		asked = slices.DeleteFunc(asked, func(node katakv.NodeID) bool { return node == a.from })
	})
	if ctx.Err() != nil {
		return
	}
	for _, node := range asked {
		b.Exchange.markLate(node)
	}
}
