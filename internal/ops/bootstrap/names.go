package bootstrap

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/raft/wire"
)

// AmbiguousError says that a name leads to several nodes that accept this one. Another deployment in the same network
// uses the same names and credentials, so any name of the peer list may lead to one of its nodes.
type AmbiguousError struct {
	peer  string
	nodes []*wire.NodeStatus
}

// Error implements error.
func (e *AmbiguousError) Error() string {
	return fmt.Sprintf("%s leads to %d different nodes, as when two deployments share a network: give this "+
		"deployment's nodes unique names and their own KATAKV_CLUSTER_SECRET, and restart them", e.peer, len(e.nodes))
}

// Identify returns the node at a peer address, given the answers from all addresses of its name, at least one. An [Ask]
// returns its result for a status request. The error is an [AmbiguousError].
func Identify(peer string, answers []*wire.NodeStatus) (*wire.NodeStatus, error) {
	var nodes []*wire.NodeStatus
	for _, answer := range answers {
		if !slices.ContainsFunc(nodes, func(known *wire.NodeStatus) bool { return known.Process == answer.Process }) {
			nodes = append(nodes, answer)
		}
	}
	if len(nodes) > 1 {
		return nil, &AmbiguousError{peer, nodes}
	}
	return nodes[0], nil
}
