package reactor

import (
	"slices"

	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/placement"
)

// reports describes the state and the clients of every node, in the map's order, from its latest gossip and the
// liveness in l. The controller chooses the Sentinel master and the preferred node for leaders from these reports. This
// node gets no gossip from itself, so its report is built from local state.
func (m *Reactor) reports(clusterMap *placement.Map, l *controller.Liveness) []affinity.Report {
	self, own := m.host.Topology().Self, m.host.Own()
	reports := make([]affinity.Report, len(clusterMap.Nodes))
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	own.Leading, own.Suspects, own.Latency = m.gossip.latest.Leading, l.Suspects, m.gossip.latency
	for i := range clusterMap.Nodes {
		n, r := &clusterMap.Nodes[i], &reports[i]
		r.Node, r.Active, r.Silent = n.ID, n.State == placement.NodeActive, slices.Contains(l.Silent, n.ID)
		_, r.Heard = slices.BinarySearch(l.Heard, n.ID)
		r.Sentinel = n.Sentinel // for a node that has not been heard since this one started
		gossip := m.lastGossip[n.ID]
		if n.ID == self {
			gossip, r.Heard = &own, true
		}
		if gossip != nil {
			r.Clients, r.DiskNearlyFull, r.Slow = gossip.Clients, gossip.DiskNearlyFull, gossip.Latency.Slow()
			r.Leaving = r.Leaving || gossip.Stopping
			r.Leads, r.Suspects = len(gossip.Leading), len(gossip.Suspects)
			r.IndexStamp, r.Reindexing = gossip.Indexes.Stamp, gossip.Reindexing
		}
	}
	return reports
}
