package node

import (
	"context"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

// leaveTimeout is how long a graceful shutdown waits for another Sentinel master. Clients may be suspended meanwhile,
// so it is below their usual timeouts of two seconds or more.
const leaveTimeout = 1500 * time.Millisecond

// Members returns the cluster map and a report on each of its nodes, in the map's order. Both are nil while the node
// waits for a cluster.
func (n *Node) Members() (*placement.Map, []affinity.Report) {
	m := n.withLatestMaster(n.Topology().Map)
	if m == nil {
		return nil, nil
	}
	return m, n.machine.Living(m).Reports
}

// noteFailover lets the sentinel name the master of a received map even if the disk hangs or fails, which may be why
// this node has lost the role. The delay lets a healthy node adopt the whole map first.
func (n *Node) noteFailover(received *placement.Map) {
	known, next := n.withLatestMaster(n.Topology().Map), received.Affinity
	if received.Cluster != known.Cluster || next.MasterEpoch <= known.Affinity.MasterEpoch {
		return
	}
	n.group.Start(func() {
		if !clock.SleepUnless(n.group.Stopped(), learnTimeout) {
			return
		}
		for {
			old := n.clients.failover.Load()
			if old != nil && old.MasterEpoch >= next.MasterEpoch || n.clients.failover.CompareAndSwap(old, &next) {
				return
			}
		}
	})
}

// withLatestMaster returns a map, or a copy of it with the master that noteFailover has recorded.
func (n *Node) withLatestMaster(m *placement.Map) *placement.Map {
	latest := n.clients.failover.Load()
	if m == nil || latest == nil || latest.MasterEpoch <= m.Epoch || m.Node(latest.Master) == nil {
		return m
	}
	next := *m
	next.Affinity.Master, next.Affinity.MasterEpoch = latest.Master, latest.MasterEpoch
	return &next
}

// MembersChanged returns a channel, for a single receiver, that has a token after the cluster map or the liveness of a
// node has changed.
func (n *Node) MembersChanged() <-chan struct{} { return n.membersChanged }

func (n *Node) signalMembersChanged() {
	for _, changed := range [...]chan struct{}{n.membersChanged, n.clients.mapChanged} {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}

// Responds reports whether a node answers a request now. The failure detector needs about a second to notice a hang.
func (n *Node) Responds(ctx context.Context, id katakv.NodeID) bool {
	if id == n.Topology().Self {
		return true
	}
	address, known := n.resolve(id)
	if !known {
		return false
	}
	status, err := n.identify(ctx, address)
	return err == nil && status.Node == id
}

// MarkSentinelUsed records that the cluster has Sentinel clients. Gossip spreads the mark, so it outlasts rolling
// restarts.
func (n *Node) MarkSentinelUsed() {
	if !n.clients.sentinelUsed.Swap(true) {
		n.machine.GossipSoon()
		n.signalMembersChanged()
	}
}

// SentinelUsed reports whether a client has asked any sentinel of the cluster for the master.
func (n *Node) SentinelUsed() bool { return n.clients.sentinelUsed.Load() }

// ServesSentinelClients reports whether this node is the master of a cluster that has Sentinel clients. A standby
// has none, and neither has a cluster whose last Sentinel port was closed.
func (n *Node) ServesSentinelClients() bool {
	t := n.Topology()
	m := n.withLatestMaster(t.Map)
	if !n.SentinelUsed() || m == nil || m.Master().ID != t.Self || m.Settings.Follow != "" {
		return false
	}
	_, reports := n.Members()
	return slices.ContainsFunc(reports, func(r affinity.Report) bool { return r.Sentinel != "" })
}

// Leave begins a graceful shutdown: the node reports that it is not ready, and gives up the roles of Sentinel master
// and preferred node. It keeps serving. If it has Sentinel clients, Leave waits up to leaveTimeout until all sentinels
// name another master.
func (n *Node) Leave() {
	wasMaster := n.ServesSentinelClients()
	n.clients.leaving.Store(true)
	n.machine.Gossip()
	for start := clock.Monotonic(); wasMaster && clock.Monotonic()-start < leaveTimeout; {
		m, reports := n.Members()
		suspects, _ := n.machine.PeerStates()
		moved := m.Master().ID != n.Topology().Self
		if moved && n.allKnow(m.Affinity.MasterEpoch, suspects) || !moved && affinity.Failover(m, reports) == nil {
			return
		}
		<-clock.After(learnInterval)
	}
}
