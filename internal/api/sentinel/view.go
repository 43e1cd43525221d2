package sentinel

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/affinity"
	"github.com/katakv/katakv/internal/placement"
)

// view is the cluster in Sentinel's terms, as this node sees it at one time.
type view struct {
	id     string // this sentinel's run id
	master instance
	epoch  katakv.Epoch // of the last failover
	// others are the sentinels of the other nodes.
	others []instance
	// candidates are the plain ports of all nodes but the master.
	candidates []instance
	// reachable is the number of nodes from which this one receives messages, itself included. A failover needs a
	// quorum of them.
	reachable, quorum int
	// soleVoter says that no other node votes yet, so the cluster works without them.
	soleVoter bool
	// standby says that the cluster replicates another one and rejects writes.
	standby bool
	// leaving says that this node is shutting down.
	leaving bool
}

// instance is a master or a sentinel.
type instance struct {
	id, host, port string
	down           bool
}

// view translates the cluster map and the nodes' liveness into Sentinel's terms: the master, the other sentinels, and
// whether this node reaches a majority.
func (s *Server) view() *view {
	m, reports := s.config.Backend.Members()
	if m == nil {
		// No reachable node and a quorum of 1: a node without a cluster counts as isolated, and so abstains.
		return &view{id: runID(0, 0, "sentinel"), quorum: 1}
	}
	self, master, members := s.config.Backend.Topology().Self, m.Master(), 0
	v := &view{
		id: runID(m.Cluster, self, "sentinel"), epoch: m.Affinity.MasterEpoch, standby: m.Settings.Follow != "",
	}
	for i := range reports {
		r := &reports[i]
		v.leaving = v.leaving || r.Node == self && r.Leaving
		plain := newInstance(runID(m.Cluster, r.Node, "master"), m.Nodes[i].Addresses.Plain, r.Silent)
		if r.Node == master.ID {
			v.master = plain
		}
		// A node that was declared dead does not count toward the quorum, unless it is sending messages again.
		if m.Nodes[i].State == placement.NodeDead && !r.Heard {
			continue
		}
		if members++; r.Heard {
			v.reachable++
		}
		if r.Node != master.ID {
			v.candidates = append(v.candidates, plain)
		}
		if r.Node != self && r.Sentinel != "" {
			v.others = append(v.others, newInstance(runID(m.Cluster, r.Node, "sentinel"), r.Sentinel, !r.Heard))
		}
	}
	v.quorum = members/2 + 1
	votesElsewhere := func(r placement.Replica) bool { return r.Node != self && !r.Learner }
	v.soleVoter = !slices.ContainsFunc(m.Shards,
		func(s placement.Shard) bool { return slices.ContainsFunc(s.Replicas, votesElsewhere) })
	return v
}

// isolated reports whether the cluster may have chosen another master without this node.
func (v *view) isolated() bool { return v.reachable < v.quorum && !v.soleVoter }

// abstains reports whether clients must ask another sentinel.
func (v *view) abstains() bool { return v.isolated() || v.standby }

// dispensable reports whether the sentinels and every shard would keep a quorum without this node.
func (s *Server) dispensable(v *view) bool {
	m, reports := s.config.Backend.Members()
	return v.reachable > v.quorum && affinity.Dispensable(m, reports, s.config.Backend.Topology().Self)
}

func newInstance(id, address string, down bool) instance {
	host, port, _ := net.SplitHostPort(address) // nodes validate what they advertise
	return instance{id: id, host: host, port: port, down: down}
}

// runID returns 40 hexadecimal digits that identify a node in a role, without revealing the id of its cluster.
func runID(cluster katakv.ClusterID, node katakv.NodeID, role string) string {
	sum := sha256.Sum256(fmt.Append(nil, cluster, node, role))
	return hex.EncodeToString(sum[:20])
}

func (i instance) address() string { return net.JoinHostPort(i.host, i.port) }

// words returns the address as events have it.
func (i instance) words() string { return i.host + " " + i.port }
