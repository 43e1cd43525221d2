package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
)

// bulkInterval is the time between two parts of a bulk.
const bulkInterval = 200 * time.Millisecond

// bulk stands for the nominal bytes of a new replica, in a cluster with [Options.Capacity]. They precede the chunks of
// its snapshot, so that the copy takes time and space, and starts again if its target does.
type bulk struct {
	sentBytes, leftBytes int64
	// targetLife is the life of the target that has received sentBytes.
	targetLife int
	advancedAt time.Duration
}

// newBulk returns the bulk of a snapshot, or nil if it has none.
func (n *Node) newBulk(out *outgoingSnapshot) *bulk {
	c := n.cluster
	if !c.hasCapacity() {
		return nil
	}
	r, _ := n.savedMap.Shard(out.Shard).Replica(katakv.ReplicaID(out.Message.GetTo()))
	bytes, target := c.opts.Capacity.shardBytes(out.Shard, c.Now()), c.node(out.To)
	if !r.Learner || bytes == 0 || target == nil {
		return nil
	}
	return &bulk{leftBytes: bytes, targetLife: target.life, advancedAt: c.Now()}
}

// pumpBulk sends the next part of a bulk, if its target can receive it.
func (n *Node) pumpBulk(stream uint64, out *outgoingSnapshot) {
	c, b, target := n.cluster, out.bulk, n.cluster.node(out.To)
	replica := katakv.ReplicaID(out.Message.GetTo())
	leader, _ := n.router.Leader(out.Shard)
	isWanted := leader == n.id && reactor.HasReplica(n.router.Topology().Map, out.Shard, replica)
	if !isWanted || !target.up || target.life != b.targetLife || c.Now()-b.advancedAt > snapshotPatience {
		n.snapshotEnds(stream, false)
		return
	}
	cuts := c.network.link(n.id, out.To).cuts + c.network.link(out.To, n.id).cuts
	if cuts == 0 && !target.paused {
		part := min(b.leftBytes, int64(float64(c.opts.Capacity.CopyRate)*bulkInterval.Seconds()))
		b.sentBytes, b.leftBytes, b.advancedAt = b.sentBytes+part, b.leftBytes-part, c.Now()
		c.fail(c.placements.checkReserve(target, out.Shard, replica))
	}
	out.readyAt = c.Now() + bulkInterval
	if b.leftBytes == 0 {
		out.Delivery = out.deliver() // its timeout begins only now
	}
	n.pumpAt(stream, c.Now())
}

// runningCopies returns the snapshots with a bulk that the node is sending, the oldest first.
func (n *Node) runningCopies() (copies []*outgoingSnapshot) {
	if !n.up {
		return nil
	}
	for _, stream := range slices.Sorted(maps.Keys(n.sending)) {
		if out := n.sending[stream]; out.bulk != nil {
			copies = append(copies, out)
		}
	}
	return copies
}
