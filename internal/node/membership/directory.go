package membership

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/backoff"
	"github.com/katakv/katakv/internal/base/doze"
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
// The addresses that were found are in Directory.moved. Once there is a majority, each node has its own address
// changed in the map.

// seekTimeout limits one request: the network may drop packets to an address that is no longer in use.
const seekTimeout = 5 * time.Second

// seekBackoff is the time between two searches. It grows, since most nodes that do not answer are down.
var seekBackoff = backoff.Exponential{First: 500 * time.Millisecond, Max: 10 * time.Second}

// Directory knows the peer addresses of the cluster's members.
type Directory struct {
	ctx context.Context
	cfg *Config

	// moved has the peer addresses (NodeID to string) of nodes that have reported another one than the map has.
	moved  sync.Map
	asking atomic.Bool // a request for another node's cluster map is under way
}

// Resolve returns the address at which another node accepts connections from peers. It must not block. It may return
// false only for nodes that are not in the map, since transport then closes all connections with them.
func (d *Directory) Resolve(id katakv.NodeID) (string, bool) {
	node := d.cfg.Host.Topology().Node(id)
	if node == nil {
		return "", false
	}
	if address, ok := d.moved.Load(id); ok {
		return address.(string), true
	}
	return node.Addresses.Peer, true
}

// Removed reports whether a node was in the cluster and no longer is. Id 0, which no member has, counts as removed.
func (d *Directory) Removed(id katakv.NodeID) bool {
	m := d.cfg.Host.Topology().Map
	return m != nil && (id == 0 || m.Removed(id))
}

// MapVersion returns the feature level and the epoch of this node's map; transport calls it.
func (d *Directory) MapVersion() (katakv.FeatureLevel, katakv.Epoch) {
	m := d.cfg.Host.Topology().Map
	if m == nil {
		return 0, 0
	}
	return m.FeatureLevel, m.Epoch
}

// StopIfTooOld stops the node if err says that its cluster has a feature level which this program does not support.
// It reports whether it did.
func (d *Directory) StopIfTooOld(err error) bool {
	level, ok := errors.AsType[*placement.LevelError](err)
	if ok = ok && level.Cluster == d.cfg.Transport.Identity().Cluster; ok {
		d.cfg.Host.Fail(level)
	}
	return ok
}

// FindMissing searches for the new addresses of members that do not answer, until the node stops. The cluster map
// cannot provide them if so many nodes have moved that the meta shard has no quorum. Searches back off, since most
// nodes that do not answer are simply down.
func (d *Directory) FindMissing(gate *doze.Gate) {
	wait := seekBackoff.First
	for attempt := 0; gate.Sleep(d.ctx.Done(), wait); attempt++ {
		missing, heard := d.Unheard()
		if len(missing) == 0 {
			wait = seekBackoff.First
			continue
		}
		d.askEverywhere(missing, heard, attempt)
		wait = seekBackoff.Next(wait)
	}
}

// Unheard returns the peers that do not answer this node's probes although they are not declared dead, and the peers
// that do answer.
func (d *Directory) Unheard() (missing, heard []katakv.NodeID) {
	t := d.cfg.Host.Topology()
	if t.Map == nil {
		return nil, nil
	}
	_, heard = d.cfg.Reactor.PeerStates()
	for _, id := range t.Map.Others(t.Self) {
		if t.Map.Node(id).State != placement.NodeDead && !slices.Contains(heard, id) {
			missing = append(missing, id)
		}
	}
	return missing, heard
}

// askEverywhere runs one search for the new addresses of unreachable members. It queries the addresses of --join, one
// reachable peer, which rotates with attempt, and the map's address of each member that was last found elsewhere.
func (d *Directory) askEverywhere(missing, heard []katakv.NodeID, attempt int) {
	addresses := slices.Clone(d.cfg.Join)
	if len(heard) > 0 { // one each time is enough: nodes that answer share what they know
		if address, ok := d.Resolve(heard[attempt%len(heard)]); ok {
			addresses = append(addresses, address)
		}
	}
	m := d.cfg.Host.Topology().Map
	for _, id := range missing {
		if _, moved := d.moved.Load(id); moved && m.Node(id) != nil {
			addresses = append(addresses, m.Node(id).Addresses.Peer) // it may have returned, or the map is newer
		}
	}
	d.askAll(addresses, func(ctx context.Context, address string) { d.askForMembers(ctx, address, missing) })
}

// askAll calls ask for all addresses concurrently, since some may not answer, and waits for the end of all calls.
func (d *Directory) askAll(addresses []string, ask func(ctx context.Context, address string)) {
	var asked sync.WaitGroup
	for _, address := range addresses {
		asked.Go(func() {
			ctx, cancel := context.WithTimeout(d.ctx, seekTimeout)
			defer cancel()
			ask(ctx, address)
		})
	}
	asked.Wait()
}

// askForMembers queries the node at an address for the current addresses of unreachable members, if that node belongs
// to this cluster. Its answers may be stale, so each new address is recorded only after the node there has identified
// itself as that member.
func (d *Directory) askForMembers(ctx context.Context, address string, missing []katakv.NodeID) {
	if status, err := d.identify(ctx, address); err != nil || status.Cluster != d.cfg.Host.Topology().Map.Cluster {
		return
	}
	// A join request without a token adds no node. It returns the map with the addresses that the peer uses.
	answer, err := d.cfg.Client.Ask(ctx, address, &wire.JoinRequest{Zone: d.cfg.Zone, Addresses: d.cfg.Advertised})
	if err != nil {
		return
	}
	reply, ok := answer.(*wire.JoinReply)
	if !ok || reply.Error != "" {
		return
	}
	told, err := placement.Decode(reply.Map)
	if err != nil {
		return
	}
	var elsewhere []string
	for _, id := range missing {
		here, _ := d.Resolve(id)
		if there := told.Node(id); there != nil && there.Addresses.Peer != here && there.Addresses.Peer != address {
			elsewhere = append(elsewhere, there.Addresses.Peer)
		}
	}
	d.askAll(elsewhere, func(ctx context.Context, address string) {
		_, _ = d.identify(ctx, address) // errors are expected: the node may be down, or have moved again
	})
}

// identify requests the status of the node at an address. If that node is a member that this one could not reach, its
// address is recorded. A newer cluster map in the response is adopted. If the cluster's feature level is too high for
// this program, this node stops.
func (d *Directory) identify(ctx context.Context, address string) (*wire.NodeStatus, error) {
	status, err := askMember(ctx, d.cfg.Client, address, d.cfg.Transport.Identity().Cluster)
	if err != nil {
		d.StopIfTooOld(err)
		return nil, err
	}
	if len(status.Map) > 0 {
		d.cfg.Host.Adopt(status.Map)
	}
	missing, _ := d.Unheard()
	if status.Cluster == d.cfg.Host.Topology().Map.Cluster && slices.Contains(missing, status.Node) {
		d.RecordAddress(status.Node, status.Addresses.Peer) // a member that answers already has a known address
	}
	return status, nil
}

// RecordAddress records the peer address that a member reports for itself, and makes the transport reconnect if it has
// changed. The address overrides that in the cluster map, which cannot be updated without a quorum.
func (d *Directory) RecordAddress(id katakv.NodeID, peer string) {
	here, ok := d.Resolve(id)
	if !ok || here == peer || peer == "" {
		return
	}
	if before, _ := d.moved.Swap(id, peer); before == any(peer) {
		return // another goroutine has recorded it already
	}
	d.cfg.Logger.Info("a node's peer address has changed", "node", id, "address", peer, "before", here)
	d.cfg.Transport.Refresh(id)
}

// mapWithKnownAddresses returns the cluster map with the addresses at which this node reaches the others, for a member
// that cannot find them.
func (d *Directory) mapWithKnownAddresses(m *placement.Map) *placement.Map {
	now := *m
	now.Nodes = slices.Clone(m.Nodes)
	for i := range now.Nodes {
		node := &now.Nodes[i]
		if node.ID == d.cfg.Host.Topology().Self {
			node.Addresses = d.cfg.Advertised
		} else if address, ok := d.Resolve(node.ID); ok {
			node.Addresses.Peer = address
		}
	}
	return &now
}

// Responds reports whether a node answers a status request right now. A manual Sentinel failover checks its candidate
// with it, because the failure detector needs about a second to notice a hang.
func (d *Directory) Responds(ctx context.Context, id katakv.NodeID) bool {
	if id == d.cfg.Host.Topology().Self {
		return true
	}
	address, known := d.Resolve(id)
	if !known {
		return false
	}
	status, err := d.identify(ctx, address)
	return err == nil && status.Node == id && status.Starting == ""
}

// PeerDenied is called by the transport when the node at a peer's address has refused this one. That node may have a
// newer map that lacks this node or the peer. No gossip reaches a refused node, so this one requests the map. The
// request also reveals if another member now has the peer's old address.
func (d *Directory) PeerDenied(_ katakv.NodeID, address string) { d.pullMap(address) }

// pullMap fetches the cluster map from the node at an address in the background, and adopts it if it is newer. Only one
// such request runs at a time. Errors are ignored, because the next handshake that needs the map calls pullMap again.
func (d *Directory) pullMap(address string) {
	if d.asking.Swap(true) {
		return
	}
	d.cfg.Group.Start(func() {
		defer d.asking.Store(false)
		ctx, cancel := context.WithTimeout(d.ctx, seekTimeout)
		defer cancel()
		_, _ = d.identify(ctx, address) // the next refusal asks again
	})
}

// RefreshConnections closes the connections to nodes that a new cluster map has removed or given another address. It
// also drops a discovered address once the node is removed, or the map has that same address.
func (d *Directory) RefreshConnections(before, now *placement.Map) {
	for i := range before.Nodes {
		old := &before.Nodes[i]
		node := now.Node(old.ID)
		if node == nil {
			d.moved.Delete(old.ID)
		}
		if node == nil || node.Addresses.Peer != old.Addresses.Peer {
			if node != nil {
				d.moved.CompareAndDelete(old.ID, node.Addresses.Peer)
			}
			d.cfg.Transport.Refresh(old.ID)
		}
	}
}
