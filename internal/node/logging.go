package node

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/raft/replica"
)

// logMembers logs which nodes vote in a shard after a change.
func (n *Node) logMembers(r replica.Reconfigured) {
	n.cfg.Logger.Debug("the members of a shard changed", "shard", r.Shard, "index", uint64(r.Index),
		"voters", n.namesOf(r.Shard, r.Members.GetVoters()), "learners", n.namesOf(r.Shard, r.Members.GetLearners()))
}

// namesOf returns the nodes of replicas. A replica that is not in the newest map appears by its own id.
func (n *Node) namesOf(shard katakv.ShardID, replicas []uint64) []string {
	s := n.Topology().Map.Shard(shard)
	names := make([]string, len(replicas))
	for i, id := range replicas {
		names[i] = katakv.ReplicaID(id).String()
		if s == nil {
			continue
		}
		if r, ok := s.Replica(katakv.ReplicaID(id)); ok {
			names[i] = r.Node.String()
		}
	}
	return names
}

// logSilence logs that a node does not answer, as a warning unless it has said that it stops.
func (n *Node) logSilence(id katakv.NodeID) {
	address, known := n.Directory.Resolve(id)
	switch gossip := n.machine.LastGossip(id); {
	case !known: // it was removed
	case gossip != nil && gossip.Stopping:
		n.cfg.Logger.Info("a node has stopped, as it said that it would", "node", id)
	default:
		n.cfg.Logger.Warn("a node does not answer: what it leads gets other leaders. See whether it runs and can be "+
			"reached",
			"node", id, "address", address)
	}
}

const (
	// readinessInterval is how often a node checks whether every shard has a leader, to log it.
	readinessInterval = time.Second
	// outageTimeout is how long shards may have no leader before there is a warning: an election on a busy machine
	// takes less.
	outageTimeout = 10 * time.Second
)

// logReadiness logs when every shard has a leader, and when some have had none for outageTimeout, until the node stops.
func (n *Node) logReadiness() {
	served, warned, since := false, false, clock.Monotonic()
	for clock.Sleep(n.ctx, readinessInterval) == nil {
		now := clock.Monotonic()
		if n.Topology().Map == nil {
			since = now
			continue
		}
		health := n.Health()
		err := health.Problem()
		switch {
		case err == nil && (warned || !served):
			n.cfg.Logger.Info("every shard has a leader: the cluster serves")
			served, warned = true, false
		case err != nil && !warned && now-since > outageTimeout:
			n.warnOfOutage(err)
			warned = true
		}
		if err == nil {
			since = now
		}
	}
}

// warnOfOutage logs what to do about shards without a leader.
func (n *Node) warnOfOutage(err error) {
	missing, heard := n.Directory.Unheard()
	if len(heard)+1 > len(missing) {
		n.cfg.Logger.Warn("some keys can be neither read nor written: start the nodes that do not answer",
			"error", err, "nodes", missing)
		return
	}
	n.cfg.Logger.Warn("the cluster cannot serve, since most of its nodes do not answer: start them. If their "+
		"addresses have changed, start this node again with --join HOST:PORT, the new peer address of one of them",
		"nodes", missing)
}
