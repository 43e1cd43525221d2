package reactor

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/controller"
	"github.com/katakv/katakv/internal/ops/usage"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Liveness collects the controller's view of the nodes: which are alive, and what they report. It includes the
// suspicions in the peers' gossip, so that a node counts as silent only if a majority cannot reach it.
func (m *Reactor) Liveness(clusterMap *placement.Map) controller.Liveness {
	suspects, heard := m.PeerStates()
	l := controller.NewLiveness(clusterMap, suspects, heard, func(id katakv.NodeID) []katakv.NodeID {
		if gossip := m.LastGossip(id); gossip != nil {
			return gossip.Suspects
		}
		return nil
	})
	l.Leaders = m.host.Topology().Leaders
	l.Reports = m.reports(clusterMap, &l)
	return l
}

// Survey returns the size and load of all shards and nodes, for placement, splits and status reports. It combines this
// node's measurements with those in the peers' gossip. Suspected nodes count for no shard: their metrics are stale.
func (m *Reactor) Survey() usage.Survey {
	t := m.host.Topology()
	if t.Map == nil {
		return usage.Survey{}
	}
	suspects, _ := m.PeerStates()
	reports := make(map[katakv.NodeID]*wire.Measured, len(t.Map.Nodes))
	for i := range t.Map.Nodes {
		id := t.Map.Nodes[i].ID
		gossip := m.gossipOf(t.Self, id)
		if gossip != nil && !gossip.SameMeasured { // otherwise the measurements are still to come
			reports[id] = &gossip.Measured
		}
	}
	s := usage.Combine(t.Map, t.Leaders, func(id katakv.NodeID) *wire.Measured {
		if slices.Contains(suspects, id) {
			return nil
		}
		return reports[id]
	})
	s.Suspects = suspects
	s.NearlyFull = m.nearlyFull(t.Map)
	s.AddNodes(t.Map, func(id katakv.NodeID) *wire.Measured { return reports[id] })
	s.Unarchived = m.unarchived(t.Map, suspects)
	return s
}

// unarchived returns the nodes whose gossip reports changes that are not in the archive yet, each with the time up to
// which its changes are archived. Suspected nodes are left out, because their gossip is stale.
func (m *Reactor) unarchived(clusterMap *placement.Map, suspects []katakv.NodeID) (found []usage.Unarchived) {
	self := m.host.Topology().Self
	for i := range clusterMap.Nodes {
		id := clusterMap.Nodes[i].ID
		gossip := m.gossipOf(self, id)
		if gossip != nil && gossip.ArchivedUntil != 0 && !slices.Contains(suspects, id) {
			since := time.Unix(int64(gossip.ArchivedUntil), 0).UTC()
			found = append(found, usage.Unarchived{Node: id, Since: since, Problem: gossip.ArchiveProblem})
		}
	}
	return found
}

// nearlyFull returns the nodes of a map whose disks are nearly full, in the map's order.
func (m *Reactor) nearlyFull(clusterMap *placement.Map) (full []katakv.NodeID) {
	self := m.host.Topology().Self
	for i := range clusterMap.Nodes {
		id := clusterMap.Nodes[i].ID
		if gossip := m.gossipOf(self, id); gossip != nil && gossip.DiskNearlyFull {
			full = append(full, id)
		}
	}
	return full
}

// gossipOf returns what a node, which may be this one, says of itself; nil: nothing yet.
func (m *Reactor) gossipOf(self, id katakv.NodeID) *wire.Gossip {
	if id == self {
		return new(m.host.Own())
	}
	return m.LastGossip(id)
}
