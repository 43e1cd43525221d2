package affinity

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Report is what the deciding node knows about one node of the cluster map.
type Report struct {
	Node katakv.NodeID
	// Clients is from the node's latest gossip.
	wire.Clients
	// Active is false for a draining or dead node.
	Active bool
	// Heard says that the deciding node hears the node. Silent says that a majority does not.
	Heard, Silent  bool
	DiskNearlyFull bool
	// Slow says that the node's disk or network is much slower than those of its peers.
	Slow bool
	// Leads is the number of shards that the node leads. Suspects is the number of nodes that it does not hear.
	Leads, Suspects int
	// IndexStamp identifies the node's search index definitions; zero means that it has none. Reindexing are the shards
	// whose searches it cannot answer yet.
	IndexStamp uint64
	Reindexing []katakv.ShardID
}

// lost reports whether a node must give up its role. One node's suspicion is not enough for that.
func (r *Report) lost() bool { return !r.Active || r.Silent || r.Leaving }

// eligible reports whether a node may be given a role.
func (r *Report) eligible() bool { return r.Heard && !r.lost() }

// find returns the report of a node, or an empty report, which counts as lost.
func find(reports []Report, id katakv.NodeID) *Report {
	for i := range reports {
		if reports[i].Node == id {
			return &reports[i]
		}
	}
	return &Report{}
}

// PlanMaster returns the change of the cluster map that replaces the Sentinel master, or nil. The master is replaced if
// it is silent, stopping or no longer active, or if it is slow while another eligible node is not. A cluster without
// Sentinel ports needs no master.
func PlanMaster(m *placement.Map, reports []Report) *placement.SetMaster {
	master := find(reports, m.Master().ID)
	outpaced := master.Slow && slices.ContainsFunc(reports, func(r Report) bool { return r.eligible() && !r.Slow })
	if !master.lost() && !outpaced ||
		!slices.ContainsFunc(reports, func(r Report) bool { return r.Sentinel != "" }) {
		return nil
	}
	return Failover(m, reports)
}

// Failover returns the change of the cluster map that makes the best other node the Sentinel master. It returns nil if
// no node is eligible.
func Failover(m *placement.Map, reports []Report) *placement.SetMaster {
	var best *Report
	master := m.Master().ID
	for i := range reports {
		r := &reports[i]
		// While a single node grows into a cluster, nodes without replicas are skipped. If such a second node became
		// the master and was then discarded, no majority of the two nodes could declare it silent and replace it.
		if r.Node == master || !r.eligible() || m.Growth.Replicas > 0 && !m.HasReplicas(r.Node) {
			continue
		}
		if best == nil || r.betterMasterThan(best) {
			best = r
		}
	}
	if best == nil {
		return nil
	}
	return &placement.SetMaster{Node: best.Node}
}

// betterMasterThan prefers a node that is not slow, then the one that hears more nodes, and then the one with more
// leaders, because it forwards fewer requests.
func (r *Report) betterMasterThan(other *Report) bool {
	if r.Slow != other.Slow {
		return other.Slow
	}
	return r.Suspects < other.Suspects || r.Suspects == other.Suspects && r.Leads > other.Leads
}
