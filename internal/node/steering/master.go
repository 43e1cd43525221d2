package steering

import (
	"slices"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/mapchange"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

// leaveTimeout is how long a graceful shutdown waits for another Sentinel master. Clients may be suspended meanwhile,
// so it is below their usual timeouts of two seconds or more.
const leaveTimeout = 1500 * time.Millisecond

// Members returns the cluster map and a report on each of its nodes, in the map's order. Both are nil while the node
// waits for a cluster.
func (d *Director) Members() (*placement.Map, []affinity.Report) {
	m := d.withLatestMaster(d.cfg.Topology().Map)
	if m == nil {
		return nil, nil
	}
	return m, d.cfg.Machine.Living(m).Reports
}

// RecordFailover lets the sentinel name the master of a received map even if the disk hangs or fails, which may be why
// this node has lost the role. The delay lets a healthy node adopt the whole map first.
func (d *Director) RecordFailover(received *placement.Map) {
	known, next := d.withLatestMaster(d.cfg.Topology().Map), received.Affinity
	if received.Cluster != known.Cluster || next.MasterEpoch <= known.Affinity.MasterEpoch {
		return
	}
	d.cfg.Group.After(mapchange.BriefWait, func() {
		for {
			old := d.failover.Load()
			if old != nil && old.MasterEpoch >= next.MasterEpoch || d.failover.CompareAndSwap(old, &next) {
				return
			}
		}
	})
}

// withLatestMaster returns a map, or a copy of it with the master that RecordFailover has recorded.
func (d *Director) withLatestMaster(m *placement.Map) *placement.Map {
	latest := d.failover.Load()
	if m == nil || latest == nil || latest.MasterEpoch <= m.Epoch || m.Node(latest.Master) == nil {
		return m
	}
	next := *m
	next.Affinity.Master, next.Affinity.MasterEpoch = latest.Master, latest.MasterEpoch
	return &next
}

// MembersChanged returns a channel, for a single receiver, that has a token after the cluster map or the liveness of a
// node has changed.
func (d *Director) MembersChanged() <-chan struct{} { return d.membersChanged }

// SignalMembersChanged must be called after the cluster map or the liveness of a node has changed.
func (d *Director) SignalMembersChanged() {
	for _, changed := range [...]chan struct{}{d.membersChanged, d.mapChanged} {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}

// MarkSentinelUsed records that the cluster has Sentinel clients. Gossip spreads the mark, so it outlasts rolling
// restarts.
func (d *Director) MarkSentinelUsed() {
	if !d.sentinelUsed.Swap(true) {
		d.cfg.Machine.GossipSoon()
		d.SignalMembersChanged()
	}
}

// ServesSentinelClients reports whether this node is the master of a cluster that has Sentinel clients. A standby
// has none, and neither has a cluster whose last Sentinel port was closed.
func (d *Director) ServesSentinelClients() bool {
	t := d.cfg.Topology()
	m := d.withLatestMaster(t.Map)
	if !d.sentinelUsed.Load() || m == nil || m.Master().ID != t.Self || m.Settings.Follow != "" {
		return false
	}
	_, reports := d.Members()
	return slices.ContainsFunc(reports, func(r affinity.Report) bool { return r.Sentinel != "" })
}

// Leave begins a graceful shutdown: the node reports that it is not ready, and gives up the roles of Sentinel master
// and preferred node. It keeps serving. If it has Sentinel clients, Leave waits up to leaveTimeout until all sentinels
// name another master.
func (d *Director) Leave() {
	wasMaster := d.ServesSentinelClients()
	d.leaving.Store(true)
	d.cfg.Machine.Gossip()
	for start := clock.Monotonic(); wasMaster && clock.Monotonic()-start < leaveTimeout; {
		m, reports := d.Members()
		suspects, _ := d.cfg.Machine.PeerStates()
		moved := m.Master().ID != d.cfg.Topology().Self
		if moved && d.cfg.AllKnow(m.Affinity.MasterEpoch, suspects) || !moved && affinity.Failover(m, reports) == nil {
			return
		}
		<-clock.After(mapchange.ConfirmInterval)
	}
}
