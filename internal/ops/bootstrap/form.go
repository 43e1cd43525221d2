package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Action is what a node that forms a cluster from a peer list does next.
type Action int

// The actions.
const (
	// Wait means to call [Former.Step] again later.
	Wait Action = iota
	// Join means that a cluster exists. The node must join it as a new member.
	Join
	// Activate means that the node has prepared and a peer is active, which proves that all nodes have prepared.
	Activate
	// Done means that the node is an active member, or after a [Startup] that it may open its data.
	Done
	// Stop means that the operator must decide.
	Stop
)

// Former decides how one node becomes a member, given the peer addresses of all nodes.
//
// Only the first peer creates a cluster, and only if every peer answers and none is active. A majority is not enough:
// the silent peers may be the ones that still have their data.
type Former struct {
	options Options
	self    int // index in options.Peers
	// sawCluster stays set once any peer was active. The node then never creates a cluster.
	sawCluster bool
	// ambiguous stays set once a name has led to several nodes. The node then neither creates nor joins a cluster:
	// while one of those nodes restarts, the names would look unique.
	ambiguous error
}

// NewFormer returns the Former of the node with the peer address self, which must be in options.Peers.
func NewFormer(self string, options Options) (*Former, error) {
	i := slices.Index(options.Peers, self)
	if i < 0 {
		return nil, fmt.Errorf("the peer list lacks this node, %s", self)
	}
	return &Former{options: options, self: i}, nil
}

// Step makes one attempt to bring this node into the cluster of its peer list, and returns what the node does next. own
// is this node's status. If any peer is active, the node joins or activates. Otherwise only the first peer creates the
// cluster, and only if every peer answers and none was ever seen active: a silent peer may hold the data of an existing
// cluster. With [Wait], the error is the reason.
func (f *Former) Step(ctx context.Context, ask Ask, own *wire.NodeStatus) (Action, error) {
	if own.Active {
		return Done, nil
	}
	peers := f.options.Peers
	found := survey(ctx, ask, peers)
	f.ambiguous = cmp.Or(f.ambiguous, found.ambiguous)
	if f.ambiguous != nil {
		return Wait, f.ambiguous
	}
	if f.hasNamesake(own, found.answered) {
		return Wait, fmt.Errorf("another node answers as %s: give each node a unique name", peers[f.self])
	}
	silent := found.silent
	var holder *candidate
	for _, c := range found.answered {
		switch status := c.status; {
		case status.Active:
			f.sawCluster = true
			return joinOrActivate(own, c)
		case status.Files, status.Snapshot != 0:
			holder = &c
		case status.Starting != "":
			silent = fmt.Errorf("node at %s is still starting", c.peer)
		case status.Addresses.Peer != c.peer: // a stale DNS record leads to another node
			silent = fmt.Errorf("node at %s advertises %s", c.peer, status.Addresses.Peer)
		}
	}
	switch {
	case f.sawCluster:
		return Wait, fmt.Errorf("a cluster exists, but none of %s answers as a member", strings.Join(peers, ","))
	case holder != nil:
		return Wait, fmt.Errorf("%s has %s: see its log", holder.peer, describeData(holder.status))
	case silent != nil:
		return Wait, fmt.Errorf("every peer must answer before a new cluster is formed: %w", silent)
	case f.self != 0:
		return Wait, fmt.Errorf("the first peer, %s, has not formed the cluster yet", peers[0])
	}
	options := f.options
	options.Peers = options.founders()
	// A prepared node is bound to its map, so none prepares until all have accepted it.
	if _, err := create(ctx, ask, options, stepCheck, stepPrepare, stepActivate); err != nil {
		return Wait, err
	}
	return Done, nil
}

// hasNamesake reports whether this node's own entry leads to another process that advertises it too.
func (f *Former) hasNamesake(own *wire.NodeStatus, answered []candidate) bool {
	self := f.options.Peers[f.self]
	return slices.ContainsFunc(answered, func(c candidate) bool {
		return c.peer == self && c.status.Addresses.Peer == self && c.status.Process != own.Process
	})
}

// joinOrActivate returns what a node that is not active does once it has found an active cluster member. An empty node
// joins as a new member. A node that has prepared for that cluster activates itself, since an active member proves that
// all nodes have prepared. A node that has prepared for another cluster needs the operator.
func joinOrActivate(own *wire.NodeStatus, member candidate) (Action, error) {
	switch {
	case own.Empty:
		return Join, nil
	case own.Cluster == member.status.Cluster:
		return Activate, nil
	}
	return Wait, fmt.Errorf("this node was prepared for cluster %v, but %s is a member of cluster %v: restart this "+
		"node with an empty data directory; it holds no keys", own.Cluster, member.peer, member.status.Cluster)
}

// CheckMap validates, on a node that forms a cluster from a peer list, the first cluster map that the first peer
// proposes. The map must have exactly this node's peers, and the settings and password in its own options. So a first
// peer with an outdated, shorter list cannot form a cluster.
func CheckMap(m *placement.Map, own Options) error {
	proposed := make([]string, len(m.Nodes))
	for i := range m.Nodes {
		proposed[i] = m.Nodes[i].Addresses.Peer
	}
	switch {
	case own.Snapshot != 0:
		return fmt.Errorf("it has a snapshot of cluster %v", own.Snapshot)
	case !slices.Equal(proposed, own.founders()):
		return fmt.Errorf("its peers are %s, not %s: give all nodes the same list",
			strings.Join(own.Peers, ","), strings.Join(proposed, ","))
	case checkUser(m, own.User) != nil:
		return errors.New("it expects another password: give all nodes the same initial-password-file")
	case CheckSettings(m, own) != nil:
		return errors.New("it expects other cluster settings: give all nodes the same initial-settings")
	}
	return nil
}
