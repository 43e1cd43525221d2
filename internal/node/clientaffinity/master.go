package clientaffinity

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
	return m, d.cfg.Reactor.Liveness(m).Reports
}

// RecordFailover keeps the new Sentinel master of a received cluster map in memory, before the map is stored. So this
// node's Sentinel port names the new master even if its disk hangs or fails, which may be why this node has lost the
// role. The short delay lets a healthy node adopt the whole map first.
func (d *Director) RecordFailover(received *placement.Map) {
	known, next := d.withLatestMaster(d.cfg.Topology().Map), received.Affinity
	if received.Cluster != known.Cluster || next.MasterEpoch <= known.Affinity.MasterEpoch {
		return
	}
	d.cfg.Group.After(mapchange.BriefWait, func() {
		for {
			// The timers of several maps may fire in any order, and the highest epoch must win.
			old := d.failover.Load()
			if old != nil && old.MasterEpoch >= next.MasterEpoch || d.failover.CompareAndSwap(old, &next) {
				return
			}
		}
	})
}

// withLatestMaster returns the cluster map m with the newest known Sentinel master. If [Director.RecordFailover] has
// seen a later failover than m has, the result is a copy of m with that master.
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

// SignalMembersChanged wakes, without blocking, the receiver of [Director.MembersChanged] and the goroutine of the
// client handoff. It must be called after the cluster map or the liveness of a node has changed.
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
		d.cfg.Reactor.GossipSoon()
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

// Leave begins a graceful shutdown: the node reports that it is not ready, and gives up its leaderships and the roles
// of Sentinel master and preferred node. It keeps serving, so cluster clients are redirected while it still answers. If
// it has Sentinel clients, Leave waits up to leaveTimeout until all sentinels name another master.
func (d *Director) Leave() {
	wasMaster := d.ServesSentinelClients()
	d.leaving.Store(true)
	d.cfg.Reactor.Evacuate()
	for start := clock.Monotonic(); wasMaster && clock.Monotonic()-start < leaveTimeout; {
		m, reports := d.Members()
		suspects, _ := d.cfg.Reactor.PeerStates()
		moved := m.Master().ID != d.cfg.Topology().Self
		// Stop waiting once all reachable nodes know the new master, or if no other node can take the role.
		if moved && d.cfg.AllKnow(m.Affinity.MasterEpoch, suspects) || !moved && affinity.Failover(m, reports) == nil {
			return
		}
		<-clock.After(mapchange.ConfirmInterval)
	}
}
