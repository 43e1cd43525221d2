package reactor

import (
	"reflect"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/space"
)

// A node sends gossip about itself when something has changed, so a cluster at rest exchanges none. With many nodes,
// most changes matter to few of them at once:
//
//	who leads, who lags, who stops, a full disk    all nodes: they send requests there, and report on all shards
//	this node is slow, or has recovered            all nodes
//	large work begins or ends                      all nodes: their requests wait longer
//	other changes of its latency                   its partners, which compare themselves with it
//	a node next to this one by id is silent        all nodes: they ask that node
//	a newer cluster map                            all nodes, if this one has a replica of it, or if the map says that
//	                                               clients may write no more, or may again: a caller waits for all
//	a map that was passed to AnnounceEpoch         all nodes: one of them waits for all
//	the rest                                       the nodes that may lead the meta shard, and those next to this one;
//	                                               the others within spreadPause for each node

const (
	// gossipVersionBits leaves 2^32 gossip versions for each start of a node, so that the versions rise over restarts.
	gossipVersionBits = 32
	// spreadPause is the time, for each node of the cluster, between two gossips that tell all nodes what is not
	// urgent. So a node gets no more than twenty of them a second.
	spreadPause = 50 * time.Millisecond
)

// ownGossip is what this node says of itself.
type ownGossip struct {
	due    bool        // latest is outdated
	latest wire.Gossip // last sent to any node
	spread wire.Gossip // last sent to all nodes
	writes writes      // by the map of that time
	// spreadAt is when other nodes than those that need it at once get the latest gossip; zero: they have it.
	spreadAt, lastSpread time.Duration
	measuredSince        uint64 // the first version with the present measurements

	announced katakv.Epoch // gossip is urgent until spread has this epoch
	latency   wire.Latency // the latest result of the LatencyMonitor
	busy      bool         // a core has large work
}

// writes says whether clients may write, and if not, why. It also has the limit on the values that they write.
type writes struct {
	readOnly      bool
	follow        string
	maxValueBytes int
}

// takeDue reports whether gossip must be sent now.
func (g *ownGossip) takeDue(now time.Duration) bool {
	due := g.due || g.spreadAt != 0 && now >= g.spreadAt
	g.due = false
	return due
}

// GossipSoon says that this node's gossip has changed, so that CheckDeadlines sends it.
func (m *Reactor) GossipSoon() {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	m.gossip.due = true
}

// checkGossip schedules gossip if this node's search indexes, full databases, certificate or pressure, in own, differ
// from what was last sent. Comparing with the previous sample instead would miss a brief state that gossip has carried
// in between, and peers would then keep that state.
func (m *Reactor) checkGossip(own *wire.Gossip) {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	sent := &m.gossip.latest
	m.gossip.due = m.gossip.due || own.Indexes != sent.Indexes || !slices.Equal(own.Reindexing, sent.Reindexing) ||
		own.FullDatabases != sent.FullDatabases || own.CertificateExpiry != sent.CertificateExpiry ||
		own.Pressure != sent.Pressure
}

// LeadsLagging reports whether this node's latest gossip names a lagging voter.
func (m *Reactor) LeadsLagging() bool {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return len(m.gossip.latest.Lagging) > 0
}

// AnnounceEpoch makes the next CheckDeadlines tell all nodes that this one has the cluster map of an epoch.
func (m *Reactor) AnnounceEpoch(epoch katakv.Epoch) {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	m.gossip.announced, m.gossip.due = max(m.gossip.announced, epoch), true
}

// GossipDelay returns how long a node may delay gossip that is not urgent.
func GossipDelay(clusterMap *placement.Map) time.Duration {
	return spreadPause * time.Duration(len(clusterMap.Nodes))
}

// Gossip builds a new version of this node's status message: its map epoch, the shards that it leads, its load and its
// suspicions. The failure detector then sends it to each recipient until that node acknowledges it. An urgent change
// goes to all nodes at once. Any other goes first to the few nodes that need it, and to all within GossipDelay, which
// limits the traffic in a large cluster.
func (m *Reactor) Gossip() {
	t := m.host.Topology()
	if t.Map == nil {
		return
	}
	next := m.host.Own()
	// The host reports an older epoch while it does not enforce the newest map yet.
	if next.Epoch == 0 || next.Epoch > t.Map.Epoch {
		next.Epoch = t.Map.Epoch
	}
	next.Suspects, _ = m.PeerStates()
	now := m.host.Monotonic()
	m.locks.Router.Lock()
	next.Leading, next.Usages = m.router.Leading(), slices.Clone(m.usages.own)
	next.Lagging, next.Locked = m.troublesOf(next.Leading)
	g := &m.gossip
	// The boot count in the high bits keeps versions rising across restarts.
	next.GossipVersion = max(g.latest.GossipVersion, uint64(m.boot)<<gossipVersionBits) + 1
	if g.measuredSince == 0 || !reflect.DeepEqual(g.latest.Measured, next.Measured) {
		g.measuredSince = next.GossipVersion
	}
	next.Latency, next.Busy = g.latency, g.busy
	newLatency := next.Latency != g.latest.Latency
	g.latest = next
	var only []katakv.NodeID
	// g.spread is the last gossip that went to all nodes. A change in what clients may write, or an epoch whose
	// confirmation a client awaits (announced), also goes to all at once.
	may := writes{t.Map.Settings.ReadOnly, t.Map.Settings.Follow, t.Map.Settings.MaxValueBytes}
	if pause := GossipDelay(t.Map); urgent(t.Map, t.Self, &g.spread, &next) ||
		g.writes != may || g.spread.Epoch < g.announced || now-g.lastSpread >= pause {
		g.spread, g.writes, g.lastSpread, g.spreadAt = next, may, now, 0
	} else {
		g.spreadAt = g.lastSpread + pause
		only = append(t.Map.RingNeighbours(t.Self), metaNodes(t.Map)...)
		if newLatency {
			only = append(only, t.Map.Partners(t.Self)...)
		}
	}
	m.locks.Router.Unlock()
	m.Watch(func(w *liveness.Watch) { w.SetGossipVersion(m.host.Boot(), next.GossipVersion, only) })
}

// Announce is Gossip for an urgent change, such as the start of a shutdown. It returns a gossip version that has the
// change and is sent to all nodes. Pass it to Unconfirmed to learn which peers have not acknowledged it.
func (m *Reactor) Announce() (version uint64) {
	m.Gossip()
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	m.gossip.due = true // a concurrent Gossip may still publish the earlier state
	return m.gossip.spread.GossipVersion
}

// Unconfirmed returns the reachable peers that have not yet acknowledged a version of this node's gossip. A node that
// shuts down uses it to learn whether its peers know of that.
func (m *Reactor) Unconfirmed(version uint64) (nodes []katakv.NodeID) {
	_, heard := m.PeerStates()
	m.locks.Watch.Lock()
	defer m.locks.Watch.Unlock()
	return slices.DeleteFunc(slices.Clone(heard), func(id katakv.NodeID) bool {
		return m.watch.Confirmed(id) >= version
	})
}

// metaNodes returns the nodes with a replica of the cluster map.
func metaNodes(clusterMap *placement.Map) (nodes []katakv.NodeID) {
	for _, r := range clusterMap.Shards[0].Replicas {
		nodes = append(nodes, r.Node)
	}
	return nodes
}

// urgent reports whether a change of this node's gossip, from before to next, must go to all nodes at once instead of
// being rate-limited. That holds for the first gossip, and for changes that affect routing, health reports or
// shutdowns.
func urgent(clusterMap *placement.Map, self katakv.NodeID, before, next *wire.Gossip) bool {
	if before.GossipVersion == 0 || !slices.Equal(before.Leading, next.Leading) ||
		!slices.Equal(before.Lagging, next.Lagging) || before.Stopping != next.Stopping || before.Peer != next.Peer ||
		before.Disk() != next.Disk() || before.Clients.Leaving != next.Clients.Leaving ||
		before.Clients.SentinelUsed != next.Clients.SentinelUsed || before.Latency.Slow() != next.Latency.Slow() ||
		before.Busy != next.Busy || before.Clients.Postponed != next.Clients.Postponed ||
		!slices.Equal(before.Reindexing, next.Reindexing) {
		return true
	}
	// The replicas of the meta shard get a new map first, and the other nodes learn of it from their gossip.
	if before.Epoch != next.Epoch && slices.Contains(metaNodes(clusterMap), self) {
		return true
	}
	// Only a failed node's neighbors in the ring of node ids broadcast their suspicion, not every node.
	neighbours := clusterMap.RingNeighbours(self)
	return slices.ContainsFunc(next.Suspects, func(id katakv.NodeID) bool {
		return !slices.Contains(before.Suspects, id) && slices.Contains(neighbours, id)
	})
}

// sendGossip sends this node's latest gossip to some nodes. The watch (the failure detector) repeats that for nodes
// that do not acknowledge it. The measurements are most of the message, so they are left out for nodes that have
// acknowledged a version with the same ones. The caller holds the lock of the watch.
func (m *Reactor) sendGossip(nodes []katakv.NodeID) {
	m.locks.Router.Lock()
	whole, measuredSince := m.gossip.latest, m.gossip.measuredSince
	m.locks.Router.Unlock()
	short := whole
	short.Measured, short.SameMeasured = wire.Measured{}, true
	for _, id := range nodes {
		if m.watch.Confirmed(id) >= measuredSince {
			m.host.Send(id, &short)
		} else {
			m.host.Send(id, &whole)
		}
	}
}

// receiveGossip stores a peer's status message, and passes what has changed to the router and the cores. If the peer
// has a newer cluster map, this node requests it. If the peer newly suspects other nodes, this node probes them too.
func (m *Reactor) receiveGossip(from katakv.NodeID, g *wire.Gossip) {
	left, slow, busy := false, false, false
	var disk space.Status
	var suspected []katakv.NodeID
	var reindexing []katakv.ShardID
	m.Route(func(r *router.Router) {
		before := m.lastGossip[from]
		if before != nil {
			left, disk, slow = before.Leaves(), before.Disk(), before.Latency.Slow()
			reindexing, busy = before.Reindexing, before.Busy
			// The peer has left out its measurements because they are unchanged.
			if g.SameMeasured && !before.SameMeasured {
				g.Measured, g.SameMeasured = before.Measured, false
			}
		}
		for _, id := range g.Suspects {
			if before == nil || !slices.Contains(before.Suspects, id) {
				suspected = append(suspected, id)
			}
		}
		// usages.all caches the sizes of all shards, which come partly from gossip.
		m.lastGossip[from], m.usages.all = g, nil
		r.Gossip(from, g.Leading)
		r.SetBusy(from, g.Busy)
		if g.Stopping {
			r.Stopping(from, g.Leading)
		}
	})
	if g.Leaves() != left {
		m.onEveryCore(func(c *core.Core) { c.SetLeaving(from, g.Leaves()) })
	}
	if g.Busy != busy {
		m.onEveryCore(func(c *core.Core) { c.SetBusy(from, g.Busy) })
	}
	if g.Latency.Slow() != slow {
		m.onEveryCore(func(c *core.Core) { c.SetSlow(from, g.Latency.Slow()) })
	}
	if !slices.Equal(g.Reindexing, reindexing) {
		m.onEveryCore(func(c *core.Core) { c.SetReindexing(from, g.Reindexing) })
	}
	if g.Disk() != disk {
		m.onEveryCore(func(c *core.Core) { c.SetDisk(from, g.Disk()) })
	}
	epoch := m.host.Topology().Map.Epoch
	if g.Epoch > epoch { // the peer resends unacknowledged gossip, which retries this request
		m.host.Send(from, &wire.MapRequest{Epoch: epoch, Differences: true})
	}
	m.Watch(func(w *liveness.Watch) {
		w.StartProbing(m.host.Boot(), suspected)
		// Gossip is not acknowledged while this node lacks its map or its measurements. After a restart, the peer may
		// leave out measurements that only the earlier process had. Without an acknowledgement, it sends them again.
		if g.Epoch <= epoch && !g.SameMeasured {
			w.GossipReceived(from, g.GossipVersion)
		}
	})
}

// Connected says that messages reach a node from now on.
func (m *Reactor) Connected(node katakv.NodeID) {
	m.Watch(func(w *liveness.Watch) { w.Connected(m.host.Boot(), node) })
}

// DiskChanged tells the cores and the other nodes at once that the status of this node's disk has changed.
func (m *Reactor) DiskChanged(status space.Status) {
	if t := m.host.Topology(); t.Map != nil {
		m.onEveryCore(func(c *core.Core) { c.SetDisk(t.Self, status) })
	}
	m.GossipSoon()
}
