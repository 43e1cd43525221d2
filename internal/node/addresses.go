package node

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// The cluster map has the address of every node. If nodes get new addresses while no majority can meet, the map cannot
// be changed. So each node searches for the members that do not answer it:
//
//	ask       the nodes at the addresses of cfg.Join, and the nodes that answer: who are you, and where are the others?
//	check     an address counts only if the node there says that it is that member of this cluster
//	connect   the member learns this node's address by gossip
//
// The addresses that were found are in Node.moved. Once there is a majority, each node has its own address changed in
// the map.

// seekTimeout limits one request: the network may drop packets to an address that is no longer in use.
const seekTimeout = 5 * time.Second

// seekBackoff is the time between two searches. It grows, since most nodes that do not answer are down.
var seekBackoff = backoff.Exponential{First: 500 * time.Millisecond, Max: 10 * time.Second}

// findMissingMembers searches for members that do not answer, until the node stops.
func (n *Node) findMissingMembers() {
	wait := seekBackoff.First
	for turn := 0; clock.Sleep(n.ctx, wait) == nil; turn++ {
		missing, heard := n.unheard()
		if len(missing) == 0 {
			wait = seekBackoff.First
			continue
		}
		n.askEverywhere(missing, heard, turn)
		wait = seekBackoff.Next(wait)
	}
}

// unheard returns the members that should answer this node and do not, and those that do.
func (n *Node) unheard() (missing, heard []katakv.NodeID) {
	t := n.Topology()
	if t.Map == nil {
		return nil, nil
	}
	_, heard = n.machine.PeerStates()
	for _, id := range t.Map.Others(t.Self) {
		if t.Map.Node(id).State != placement.NodeDead && !slices.Contains(heard, id) {
			missing = append(missing, id)
		}
	}
	return missing, heard
}

// askEverywhere asks at every address where a missing member may be or may be known.
func (n *Node) askEverywhere(missing, heard []katakv.NodeID, turn int) {
	addresses := slices.Clone(n.cfg.Join)
	if len(heard) > 0 { // one each time is enough: nodes that answer share what they know
		if address, ok := n.resolve(heard[turn%len(heard)]); ok {
			addresses = append(addresses, address)
		}
	}
	m := n.Topology().Map
	for _, id := range missing {
		if _, moved := n.moved.Load(id); moved && m.Node(id) != nil {
			addresses = append(addresses, m.Node(id).Addresses.Peer) // it may be back, or the map know better
		}
	}
	n.askAll(addresses, func(ctx context.Context, address string) { n.askForMembers(ctx, address, missing) })
}

// askAll calls ask for all addresses concurrently, since some may not answer, and waits for the end of all calls.
func (n *Node) askAll(addresses []string, ask func(ctx context.Context, address string)) {
	var asked sync.WaitGroup
	for _, address := range addresses {
		asked.Go(func() {
			ctx, cancel := context.WithTimeout(n.ctx, seekTimeout)
			defer cancel()
			ask(ctx, address)
		})
	}
	asked.Wait()
}

// askForMembers asks the node at an address who it is, and where the missing members are.
func (n *Node) askForMembers(ctx context.Context, address string, missing []katakv.NodeID) {
	if status, err := n.identify(ctx, address); err != nil || status.Cluster != n.Topology().Map.Cluster {
		return
	}
	answer, err := n.cfg.Dial.Ask(ctx, address, &wire.JoinRequest{Zone: n.cfg.Zone, Addresses: n.cfg.Advertised})
	if err != nil {
		return
	}
	reply, ok := answer.(*wire.JoinReply)
	if !ok || reply.Error != "" {
		return // an older version
	}
	told, err := placement.Decode(reply.Map)
	if err != nil {
		return
	}
	var elsewhere []string
	for _, id := range missing {
		here, _ := n.resolve(id)
		if there := told.Node(id); there != nil && there.Addresses.Peer != here && there.Addresses.Peer != address {
			elsewhere = append(elsewhere, there.Addresses.Peer)
		}
	}
	n.askAll(elsewhere, func(ctx context.Context, address string) {
		_, _ = n.identify(ctx, address) // errors are expected: the node may be down, or have moved again
	})
}

// identify asks the node at an address who it is. It records the address of a missing member, and adopts a newer
// cluster map.
func (n *Node) identify(ctx context.Context, address string) (*wire.NodeStatus, error) {
	answer, err := n.cfg.Dial.Ask(ctx, address, &wire.NodeStatusRequest{})
	if err != nil {
		n.stopIfOutdated(err)
		return nil, err
	}
	status, ok := answer.(*wire.NodeStatus)
	if !ok {
		return nil, fmt.Errorf("ask node at %s: it answered %T", address, answer)
	}
	if len(status.Map) > 0 {
		n.mapChanged(status.Map)
	}
	if missing, _ := n.unheard(); status.Cluster == n.Topology().Map.Cluster && slices.Contains(missing, status.Node) {
		n.noteAddress(status.Node, status.Addresses.Peer) // a member that answers already has a known address
	}
	return status, nil
}

// noteAddress records the peer address that a member reports for itself.
func (n *Node) noteAddress(id katakv.NodeID, peer string) {
	here, ok := n.resolve(id)
	if !ok || here == peer || peer == "" {
		return
	}
	if before, _ := n.moved.Swap(id, peer); before == any(peer) {
		return // another goroutine has recorded it already
	}
	n.cfg.Logger.Info("a node has another address than before", "node", id, "address", peer, "before", here)
	n.transport.Refresh(id)
}

// mapWithKnownAddresses returns the cluster map with the addresses at which this node reaches the others, for a member
// that cannot find them.
func (n *Node) mapWithKnownAddresses(m *placement.Map) *placement.Map {
	now := *m
	now.Nodes = slices.Clone(m.Nodes)
	for i := range now.Nodes {
		node := &now.Nodes[i]
		if node.ID == n.Topology().Self {
			node.Addresses = n.cfg.Advertised
		} else if address, ok := n.resolve(node.ID); ok {
			node.Addresses.Peer = address
		}
	}
	return &now
}
