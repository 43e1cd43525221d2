package controller

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// PlanJoin returns the changes that admit a new node, in order. A member with the same peer address is probably its
// former self, whose disk is lost. That is declared dead without the usual wait if a majority cannot reach it. A member
// without votes needs no such majority, which a cluster that grows from one node may not have. After an error the node
// should ask again.
func PlanJoin(m *placement.Map, liveness Liveness, add *placement.AddNode) (changes []placement.Change, _ error) {
	for i := range m.Nodes {
		n := &m.Nodes[i]
		if n.Addresses.Peer != add.Addresses.Peer || n.State == placement.NodeDead || n.Token == add.Token {
			continue
		}
		lost := slices.Contains(liveness.Silent, n.ID) || slices.Contains(liveness.Suspects, n.ID) && !votes(m, n.ID)
		switch {
		case !lost:
			return nil, fmt.Errorf("node %v of the cluster has the same peer address, and is replaced once a majority "+
				"of the members finds it unreachable: start them, or if a majority has lost its data, use "+
				"'katakv recover'", n.ID)
		case m.Settings.Hold:
			return nil, fmt.Errorf("node %v of the cluster has the same peer address, and hold is set: if its data is "+
				"lost, run 'katakv dead %[1]v'", n.ID)
		}
		dead := &placement.SetNodeState{ID: n.ID, State: placement.NodeDead}
		changes = append(changes, placement.Change{SetNodeState: dead})
	}
	return append(changes, placement.Change{AddNode: add}), nil
}

func votes(m *placement.Map, id katakv.NodeID) bool {
	return slices.ContainsFunc(m.Shards, func(s placement.Shard) bool {
		replica, ok := s.ReplicaOn(id)
		return ok && replica.Votes()
	})
}

// hasSuccessor reports whether a later node has joined at the peer address of old.
func hasSuccessor(m *placement.Map, old *placement.Node) bool {
	return old.Addresses.Peer != "" && slices.ContainsFunc(m.Nodes, func(n placement.Node) bool {
		return n.ID > old.ID && n.Addresses.Peer == old.Addresses.Peer
	})
}
