package mapchange

import (
	"context"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// awaitReadOnly waits until the cluster is really read-only, after the map of an epoch has enabled that mode: every
// reachable node has the map, and no client write in flight can still take effect.
func (x *Changer) awaitReadOnly(ctx context.Context, epoch katakv.Epoch) error {
	for {
		// Nodes that no other node can reach cannot commit a write alone, and get the map as soon as they are reachable
		// again.
		if !x.AwaitKnown(ctx, epoch, x.silentToAll) {
			return katakv.Errorf(katakv.CodeUnknown, "read-only mode is committed, but nodes %v have not confirmed "+
				"it and may still accept writes: retry, and stop them if their disks hang",
				x.NodesBehind(epoch, x.silentToAll()))
		}
		// Each leader confirms that it leads, applies what it has accepted, and ends the transactions that are
		// prepared. So nothing that a silent node has accepted as an earlier leader can be committed later.
		if err := x.writeBarrier(ctx); err != nil {
			return err
		}
		// A node that has become reachable meanwhile may have been one of those leaders: it must have the map, too.
		if x.AllKnow(epoch, x.silentToAll()) {
			return nil
		}
	}
}

// silentToAll returns the nodes for which a switch to read-only mode need not wait: those that this node suspects, and
// that every peer it can reach suspects too. A node that some peer still reaches could commit writes with that peer.
// For a dead or removed node, this node's suspicion is enough.
func (x *Changer) silentToAll() []katakv.NodeID {
	silent := x.Silent()
	clusterMap := x.cfg.Node.Topology().Map
	return slices.DeleteFunc(slices.Clone(silent), func(id katakv.NodeID) bool {
		return clusterMap.Node(id) != nil && clusterMap.Node(id).State != placement.NodeDead &&
			slices.ContainsFunc(clusterMap.Nodes, func(other placement.Node) bool {
				if other.ID == x.cfg.Node.Topology().Self || slices.Contains(silent, other.ID) {
					return false
				}
				gossip := x.cfg.Reactor.LastGossip(other.ID)
				return gossip == nil || !slices.Contains(gossip.Suspects, id)
			})
	})
}

// writeBarrier is a write barrier across all data shards: it returns once every leader has applied the writes that it
// had accepted before, and its prepared transactions are decided. Its own operations are marked as internal or only
// read, so a read-only cluster accepts them.
func (x *Changer) writeBarrier(ctx context.Context) error {
	keys := keyInEach(x.cfg.Node.Topology())
	writes, reads := make([]router.Call, len(keys)), make([]router.Call, len(keys))
	for i, key := range keys {
		// A write that changes nothing is answered when all writes before it are applied.
		writes[i].Operation = command.New("del", key)
		writes[i].Operation.Internal = true
		// A read that may need any key waits until prepared transactions are decided.
		s := slot.Of(key)
		reads[i].Operation = keyspace.ListRange(slot.Range{First: s, Last: s}, []byte("*"), 2*katakv.MaxKeyBytes, 1)
	}
	for _, calls := range [][]router.Call{writes, reads} {
		x.cfg.Node.Run(ctx, router.Batch{Mode: router.Forward, Calls: calls})
		for i := range calls {
			if err := calls[i].Reply.Err; err != nil {
				return err
			}
		}
	}
	return nil
}

// keyInEach returns one unused key for each data shard, so that a barrier can be routed to every shard. It tries
// numbered names until one has hashed to each shard.
func keyInEach(t *router.Topology) (keys [][]byte) {
	left := map[katakv.ShardID]bool{}
	for _, id := range t.Map.DataShards() {
		left[id] = true
	}
	for i := int64(0); len(left) > 0; i++ {
		key := strconv.AppendInt([]byte("katakv:closed:"), i, 10)
		if shard, _ := t.ShardAt(slot.Of(key)); left[shard.ID] {
			delete(left, shard.ID)
			keys = append(keys, key)
		}
	}
	return keys
}
