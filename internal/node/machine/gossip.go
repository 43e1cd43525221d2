package machine

import (
	"reflect"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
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
//	                                               clients may write no more, or may again: somebody waits for all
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
func (m *Machine) GossipSoon() {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	m.gossip.due = true
}

// checkIndexGossip makes gossip due if the search indexes differ from what was last sent. Comparing two samples instead
// would miss a brief state that other gossip has carried, and peers would then keep it.
func (m *Machine) checkIndexGossip(own *wire.Gossip) {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	sent := &m.gossip.latest
	m.gossip.due = m.gossip.due || own.Indexes != sent.Indexes || !slices.Equal(own.Reindexing, sent.Reindexing)
}

// AnnounceEpoch makes the next CheckDeadlines tell all nodes that this one has the cluster map of an epoch.
func (m *Machine) AnnounceEpoch(epoch katakv.Epoch) {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	m.gossip.announced, m.gossip.due = max(m.gossip.announced, epoch), true
}

// GossipDelay returns how long a node may delay gossip that is not urgent.
func GossipDelay(clusterMap *placement.Map) time.Duration {
	return spreadPause * time.Duration(len(clusterMap.Nodes))
}

// Gossip sends this node's gossip to the nodes that need it, and again to each until it has confirmed it.
func (m *Machine) Gossip() {
	t := m.host.Topology()
	if t.Map == nil {
		return
	}
	next := m.host.Own()
	if next.Epoch == 0 || next.Epoch > t.Map.Epoch {
		next.Epoch = t.Map.Epoch
	}
	next.Suspects, _ = m.PeerStates()
	now := m.host.Monotonic()
	m.locks.Router.Lock()
	next.Leading, next.Usages = m.router.Leading(), slices.Clone(m.usages.own)
	next.Lagging, next.Locked = m.troublesOf(next.Leading)
	g := &m.gossip
	next.GossipVersion = max(g.latest.GossipVersion, uint64(m.boot)<<gossipVersionBits) + 1
	if g.measuredSince == 0 || !reflect.DeepEqual(g.latest.Measured, next.Measured) {
		g.measuredSince = next.GossipVersion
	}
	next.Latency, next.Busy = g.latency, g.busy && t.Map.FeatureLevel >= feature.BusyGossip
	next.Clients.Postponed = next.Clients.Postponed && t.Map.FeatureLevel >= feature.PostponedShutdown
	if t.Map.FeatureLevel < feature.DiskReserve {
		next.DiskReserve = space.Reserve{}
	}
	newLatency := next.Latency != g.latest.Latency
	g.latest = next
	var only []katakv.NodeID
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

// Announce is Gossip for an urgent change. It returns a version that has the change and is sent to all nodes.
func (m *Machine) Announce() (version uint64) {
	m.Gossip()
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	m.gossip.due = true // a concurrent Gossip may still publish the earlier state
	return m.gossip.spread.GossipVersion
}

// Unconfirmed returns the peers that answer, but have not confirmed a version of this node's gossip.
func (m *Machine) Unconfirmed(version uint64) (nodes []katakv.NodeID) {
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

// urgent reports whether all nodes must know at once how a node's gossip has changed.
func urgent(clusterMap *placement.Map, self katakv.NodeID, before, next *wire.Gossip) bool {
	if before.GossipVersion == 0 || !slices.Equal(before.Leading, next.Leading) ||
		!slices.Equal(before.Lagging, next.Lagging) || before.Stopping != next.Stopping || before.Peer != next.Peer ||
		before.Disk() != next.Disk() || before.Clients.Leaving != next.Clients.Leaving ||
		before.Clients.SentinelUsed != next.Clients.SentinelUsed || before.Latency.Slow() != next.Latency.Slow() ||
		before.Busy != next.Busy || before.Clients.Postponed != next.Clients.Postponed ||
		!slices.Equal(before.Reindexing, next.Reindexing) {
		return true
	}
	if before.Epoch != next.Epoch && slices.Contains(metaNodes(clusterMap), self) {
		return true
	}
	neighbours := clusterMap.RingNeighbours(self)
	return slices.ContainsFunc(next.Suspects, func(id katakv.NodeID) bool {
		return !slices.Contains(before.Suspects, id) && slices.Contains(neighbours, id)
	})
}

// sendGossip sends this node's gossip to some nodes. The watch repeats that for nodes that do not confirm it. The
// measurements are most of it; nodes that have them get the rest alone. The caller holds the lock of the watch.
func (m *Machine) sendGossip(nodes []katakv.NodeID) {
	m.locks.Router.Lock()
	whole, measuredSince := m.gossip.latest, m.gossip.measuredSince
	m.locks.Router.Unlock()
	short := whole
	short.Measured, short.SameMeasured = wire.Measured{}, true
	mayShorten := m.host.Topology().Map.FeatureLevel >= feature.ShortGossip
	for _, id := range nodes {
		if mayShorten && m.watch.Confirmed(id) >= measuredSince {
			m.host.Send(id, &short)
		} else {
			m.host.Send(id, &whole)
		}
	}
}

// receiveGossip passes on what another node says of itself. If that node has a newer map, this one asks for it. If it
// suspects others, this one asks them, too.
func (m *Machine) receiveGossip(from katakv.NodeID, g *wire.Gossip) {
	stopped, slow := false, false
	var disk space.Status
	var suspected []katakv.NodeID
	var reindexing []katakv.ShardID
	m.Route(func(r *router.Router) {
		before := m.lastGossip[from]
		if before != nil {
			stopped, disk, slow = before.Stopping, before.Disk(), before.Latency.Slow()
			reindexing = before.Reindexing
			if g.SameMeasured && !before.SameMeasured {
				g.Measured, g.SameMeasured = before.Measured, false
			}
		}
		for _, id := range g.Suspects {
			if before == nil || !slices.Contains(before.Suspects, id) {
				suspected = append(suspected, id)
			}
		}
		m.lastGossip[from], m.usages.all = g, nil
		r.Gossip(from, g.Leading)
		r.SetBusy(from, g.Busy)
		if g.Stopping {
			r.Stopping(from, g.Leading)
		}
	})
	if g.Stopping != stopped {
		m.onEveryCore(func(c *core.Core) { c.SetStopping(from, g.Stopping) })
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
	if g.Epoch > epoch { // unconfirmed gossip is repeated, and so this request
		m.host.Send(from, &wire.MapRequest{Epoch: epoch, Differences: true})
	}
	m.Watch(func(w *liveness.Watch) {
		w.Ask(m.host.Boot(), suspected)
		// A node that has just started may get gossip without the measurements that only its earlier process had. It
		// does not confirm that, and so gets all of it.
		if g.Epoch <= epoch && !g.SameMeasured {
			w.GossipReceived(from, g.GossipVersion)
		}
	})
}

// Connected says that messages reach a node from now on.
func (m *Machine) Connected(node katakv.NodeID) {
	m.Watch(func(w *liveness.Watch) { w.Connected(m.host.Boot(), node) })
}

// DiskChanged tells the cores and the other nodes at once that the status of this node's disk has changed.
func (m *Machine) DiskChanged(status space.Status) {
	if t := m.host.Topology(); t.Map != nil {
		m.onEveryCore(func(c *core.Core) { c.SetDisk(t.Self, status) })
	}
	m.GossipSoon()
}
