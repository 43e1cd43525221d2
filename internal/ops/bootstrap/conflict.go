package bootstrap

import (
	"context"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// ConflictError says that two listed nodes hold different data, so that the operator must choose.
type ConflictError struct {
	text string
	// undecided is set if the advice on which data to keep needs more answers.
	undecided bool
}

// Error implements error.
func (e *ConflictError) Error() string { return e.text }

// CheckPeers returns a [ConflictError] if a running node must stop for the data of a peer. own is called after the
// peers have answered, so that its map has every node that this one has admitted meanwhile.
func CheckPeers(ctx context.Context, ask Ask, peers []string, own func() *wire.NodeStatus) error {
	found := survey(ctx, ask, peers)
	status := own()
	others := slices.DeleteFunc(found.relevant(status.Cluster), func(c candidate) bool {
		return c.status.Addresses.Peer == status.Addresses.Peer
	})
	return findConflict(candidate{status.Addresses.Peer, status}, others, peers)
}

// ServesAlone reports whether a member can serve without any other node, so that no quorum protects its clients from
// outdated or foreign data.
func ServesAlone(s *wire.NodeStatus) bool { return servesAlone(s, mapOf(s)) }

func servesAlone(s *wire.NodeStatus, m *placement.Map) bool {
	if !s.Active || m == nil || len(m.Nodes) >= DefaultReplicas {
		return false
	}
	replicas := m.Shard(katakv.MetaShard).Replicas
	return len(replicas) == 1 && replicas[0].Node == s.Node
}

// mapOf returns nil if the node has no map that this program can read.
func mapOf(s *wire.NodeStatus) *placement.Map {
	m, err := placement.Decode(s.Map)
	if err != nil {
		return nil
	}
	return m
}

// findConflict returns a [ConflictError] if this node must stop. The members of a replicated cluster never do, so a
// stray volume cannot take them down.
func findConflict(self candidate, others []candidate, peers []string) error {
	own, ownMap := self.status, mapOf(self.status)
	alone := servesAlone(own, ownMap)
	if !alone && !own.Files && own.Snapshot == 0 {
		return nil
	}
	for _, c := range others {
		other, otherMap := c.status, mapOf(c.status)
		switch {
		case other.Empty && !other.Files && other.Snapshot == 0:
		case own.Files, other.Files, !continues(own, ownMap, other) && (alone || !continues(other, otherMap, own)):
			return &ConflictError{text: fmt.Sprintf("two nodes hold different data: this one has %s, and %s has %s. "+
				"Nothing was changed. Keep the volume with the right data, give the other node an empty one, and "+
				"start both again", describeData(own), c.peer, describeData(other))}
		case !alone || other.Cluster != own.Cluster:
		case other.Node == own.Node && servesAlone(other, otherMap):
			return compareCopies(self, others, peers)
		case other.Node == own.Node, isLater(otherMap, ownMap):
			return &ConflictError{text: fmt.Sprintf("this node's volume is an old copy: %s has a later state of "+
				"cluster %v. Put the current volume back, or start this node with an empty one",
				c.peer, own.Cluster)}
		}
	}
	return nil
}

// continues reports whether a, whose map is m, has data of b's cluster, or of the one that was recovered from it.
func continues(a *wire.NodeStatus, m *placement.Map, b *wire.NodeStatus) bool {
	cluster := max(b.Cluster, b.Snapshot)
	return max(a.Cluster, a.Snapshot) == cluster || m != nil && m.Continues == cluster
}

// isLater reports whether a map has a change that the node with the map own, which serves alone, has forgotten. A
// higher epoch proves nothing, because a second node may store a new map first.
func isLater(m, own *placement.Map) bool {
	if m == nil {
		return true
	}
	diverged := slices.ContainsFunc(own.Nodes, func(n placement.Node) bool {
		return m.Node(n.ID) != nil && m.Node(n.ID).Token != n.Token
	})
	// An only node stores the map before it admits a second, and before it copies a replica.
	admitted := len(own.Nodes) == 1 && m.NextNode > own.NextNode
	voters := func(m *placement.Map) []placement.Replica { return m.Shard(katakv.MetaShard).Voters() }
	return diverged || admitted || m.Epoch > own.Epoch && !slices.Equal(voters(m), voters(own))
}

func describeData(s *wire.NodeStatus) string {
	switch {
	case s.Files:
		return "files of Redis that are not loaded yet"
	case s.Snapshot != 0:
		return fmt.Sprintf("a snapshot of cluster %v", s.Snapshot)
	case !s.Active:
		return fmt.Sprintf("the unfinished cluster %v, without keys", s.Cluster)
	}
	return fmt.Sprintf("the data of cluster %v", s.Cluster)
}
