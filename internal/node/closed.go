package node

import (
	"context"
	"slices"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

// awaitClosed returns once no write of a client can take effect any more, after the map of an epoch has closed the
// cluster:
//
//   - All nodes have that map, except those that nobody hears. These cannot commit a write alone, and get the map as
//     soon as they are heard again.
//   - Then the leader of each shard confirms that it leads, and applies what was accepted before. So nothing that a
//     silent node has accepted as an earlier leader can be committed later.
//   - Transactions over several slots whose parts are logged are ended.
//   - A node that was heard again meanwhile may have been that leader: it must have the map, too.
func (n *Node) awaitClosed(ctx context.Context, epoch katakv.Epoch) error {
	for {
		if !n.awaitKnown(ctx, epoch, n.silentToAll) {
			return katakv.Errorf(katakv.CodeUnknown, "the cluster is being closed for writes, but nodes %v do "+
				"not have the new cluster map yet, and may still take some: ask for it again, and stop them if "+
				"their disks hang", n.nodesBehind(epoch, n.silentToAll()))
		}
		if err := n.awaitLogged(ctx); err != nil {
			return err
		}
		if n.allKnow(epoch, n.silentToAll()) {
			return nil
		}
	}
}

// awaitBriefly gives the reachable nodes up to learnTimeout to get the map of an epoch.
func (n *Node) awaitBriefly(ctx context.Context, epoch katakv.Epoch) {
	ctx, cancel := context.WithTimeout(ctx, learnTimeout)
	defer cancel()
	n.awaitKnown(ctx, epoch, n.silent)
}

// silent returns the nodes that this one does not hear.
func (n *Node) silent() []katakv.NodeID {
	silent, _ := n.machine.PeerStates()
	return silent
}

// silentToAll returns the nodes that neither this node hears nor any that it hears.
func (n *Node) silentToAll() []katakv.NodeID {
	silent := n.silent()
	clusterMap := n.Topology().Map
	return slices.DeleteFunc(slices.Clone(silent), func(id katakv.NodeID) bool {
		return clusterMap.Node(id) != nil && clusterMap.Node(id).State != placement.NodeDead &&
			slices.ContainsFunc(clusterMap.Nodes, func(other placement.Node) bool {
				if other.ID == n.Topology().Self || slices.Contains(silent, other.ID) {
					return false
				}
				gossip := n.machine.LastGossip(other.ID)
				return gossip == nil || !slices.Contains(gossip.Suspects, id)
			})
	})
}

// awaitKnown waits until all nodes but some have the map of an epoch, and reports whether they do.
func (n *Node) awaitKnown(ctx context.Context, epoch katakv.Epoch, but func() []katakv.NodeID) bool {
	return clock.Poll(ctx, learnInterval, func() bool { return n.allKnow(epoch, but()) })
}

// awaitLogged returns once leaders have applied all writes that they had accepted before.
func (n *Node) awaitLogged(ctx context.Context) error {
	keys := keyInEach(n.Topology())
	writes, reads := make([]router.Call, len(keys)), make([]router.Call, len(keys))
	for i, key := range keys {
		// A write that changes nothing is answered when all writes before it are applied.
		writes[i].Operation = command.New("del", key)
		writes[i].Operation.Internal = true
		// A read that may need any key waits for the parts of transactions.
		s := slot.Of(key)
		reads[i].Operation = keyspace.ListRange(slot.Range{First: s, Last: s}, []byte("*"), 2*katakv.MaxKeyBytes, 1)
	}
	for _, calls := range [][]router.Call{writes, reads} {
		n.Execute(ctx, router.Forward, calls)
		for i := range calls {
			if err := calls[i].Reply.Err; err != nil {
				return err
			}
		}
	}
	return nil
}

// allKnow reports whether all nodes but some have the map of an epoch, or a newer one.
func (n *Node) allKnow(epoch katakv.Epoch, but []katakv.NodeID) bool {
	return len(n.nodesBehind(epoch, but)) == 0
}

// keyInEach returns a key for each shard that holds keys. Nobody uses these keys.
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
