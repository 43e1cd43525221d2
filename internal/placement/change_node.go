package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
)

var errNoNode = errors.New("it is not in the map")

// AddNode adds a node to the map under the next free id. The node then finds its id by its token: see
// [Map.NodeByToken].
type AddNode struct {
	// Token is made up by the node and kept in its data directory. A second request with the same token adds no second
	// node.
	Token     string    `json:"token"`
	Zone      string    `json:"zone,omitempty"`
	Weight    int       `json:"weight,omitempty"` // zero means 1
	Addresses Addresses `json:"addresses"`
	// FeatureLevel is the highest that the node's program supports.
	FeatureLevel katakv.FeatureLevel `json:"featureLevel,omitempty"`
}

// String says what the step does.
func (a *AddNode) String() string { return "add node at " + a.Addresses.Peer }

// apply returns the map with a joining node added under the next free id. If a node has the same token, the request is
// a retry and changes nothing.
func (a *AddNode) apply(m *Map) (*Map, error) {
	if a.Token == "" {
		return nil, errors.New("the join request has no token")
	}
	if m.NodeByToken(a.Token) != nil {
		return nil, ErrNoChange
	}
	if len(m.Nodes) >= katakv.MaxNodes {
		return nil, fmt.Errorf("the cluster has reached the limit of %d nodes", len(m.Nodes))
	}
	if err := m.checkPeerAddress(a.Addresses.Peer); err != nil {
		return nil, err
	}
	if err := m.checkSupport(a.FeatureLevel); err != nil {
		return nil, err
	}
	n := Node{
		ID: m.NextNode, Zone: a.Zone, Weight: cmp.Or(a.Weight, 1), Token: a.Token, Addresses: a.Addresses,
		FeatureLevel: a.FeatureLevel,
	}
	if err := n.validate(); err != nil {
		return nil, err
	}
	next := *m
	next.Nodes = append(slices.Clone(m.Nodes), n)
	next.NextNode++
	return &next, nil
}

// checkPeerAddress refuses a joining node's peer address if another node has it, unless that node is dead. Either the
// operator has made a mistake, or the node has lost its disk: then its old entry has to be declared dead before it
// joins under a new id.
func (m *Map) checkPeerAddress(address string) error {
	for i := range m.Nodes {
		if n := &m.Nodes[i]; n.Addresses.Peer == address && address != "" && n.State != NodeDead {
			return fmt.Errorf("node %v has the same peer address: if it lost its data, run 'katakv dead %v' first",
				n.ID, n.ID)
		}
	}
	return nil
}

// UpdateNode records what a node reports when it starts: its addresses, its zone, and what its program supports.
type UpdateNode struct {
	ID           katakv.NodeID       `json:"id"`
	Zone         string              `json:"zone,omitempty"`
	Addresses    Addresses           `json:"addresses"`
	Sentinel     string              `json:"sentinel,omitempty"`
	FeatureLevel katakv.FeatureLevel `json:"featureLevel,omitempty"`
}

// String says what the step does.
func (u *UpdateNode) String() string { return fmt.Sprintf("update node %v", u.ID) }

// apply returns the map with the zone, addresses and feature level that a restarted node reports. It refuses a program
// that is too old for the cluster.
func (u *UpdateNode) apply(m *Map) (*Map, error) {
	if err := m.checkSupport(u.FeatureLevel); err != nil {
		return nil, err
	}
	return m.withNode(u.ID, u.update)
}

// Changes reports whether the update differs from what is recorded of a node.
func (u *UpdateNode) Changes(n Node) bool {
	before := n
	u.update(&n)
	return n != before
}

func (u *UpdateNode) update(n *Node) {
	n.Zone, n.Addresses, n.Sentinel, n.FeatureLevel = u.Zone, u.Addresses, u.Sentinel, u.FeatureLevel
}

// SetNodeState changes the state of a node. [Plan] then moves its replicas away, or gives it its share again.
type SetNodeState struct {
	ID    katakv.NodeID `json:"id"`
	State NodeState     `json:"state,omitempty"`
}

// String says what the step does.
func (s *SetNodeState) String() string { return fmt.Sprintf("make node %v %v", s.ID, s.State) }

// apply returns the map with a node marked as active, draining or dead.
func (s *SetNodeState) apply(m *Map) (*Map, error) {
	// The controller may have removed a replaced node before the operator declares it dead.
	if s.State == NodeDead && m.Removed(s.ID) {
		return nil, ErrNoChange
	}
	next, err := m.withNode(s.ID, func(n *Node) { n.State = s.State })
	if err != nil {
		return nil, err
	}
	// Draining is refused if too few active nodes would remain for the replication factor. Marking a node as dead is
	// not, because that only records a failure.
	if s.State == NodeDraining && m.Node(s.ID).State == NodeActive {
		return next, next.checkEnoughNodes()
	}
	return next, nil
}

// RemoveNode removes a node that has no replicas. Its id is never used again.
type RemoveNode struct {
	ID katakv.NodeID `json:"id"`
}

// String says what the step does.
func (r *RemoveNode) String() string { return fmt.Sprintf("remove node %v", r.ID) }

// apply returns the map without a node, which must have no replicas. A request for a removed node is a retry.
func (r *RemoveNode) apply(m *Map) (*Map, error) {
	n := m.Node(r.ID)
	switch {
	case m.Removed(r.ID):
		return nil, ErrNoChange
	case n == nil:
		return nil, errNoNode
	case m.HasReplicas(r.ID) && n.State == NodeDead:
		return nil, errors.New("it still has replicas, until they are rebuilt on other nodes: " +
			"add a node if there is none to spare, and run 'katakv status --wait'")
	case m.HasReplicas(r.ID):
		return nil, errors.New("it still has replicas: drain it first or, if its data is lost, run 'katakv dead'")
	}
	next := *m
	next.Nodes = slices.DeleteFunc(slices.Clone(m.Nodes), func(n Node) bool { return n.ID == r.ID })
	if n.State == NodeActive {
		return &next, next.checkEnoughNodes()
	}
	return &next, nil
}

// withNode returns the map with one node changed, or [ErrNoChange].
func (m *Map) withNode(id katakv.NodeID, change func(*Node)) (*Map, error) {
	old := m.Node(id)
	if old == nil {
		return nil, errNoNode
	}
	updated := *old
	change(&updated)
	if updated == *old {
		return nil, ErrNoChange
	}
	if err := updated.validate(); err != nil {
		return nil, err
	}
	next := *m
	next.Nodes = slices.Clone(m.Nodes)
	*next.Node(id) = updated
	return &next, nil
}

// checkEnoughNodes returns an error if the map has fewer active nodes than a shard should have replicas.
func (m *Map) checkEnoughNodes() error {
	switch active := m.ActiveNodes(); {
	case active == 0:
		return errors.New("no active node would remain: add a node first")
	case active < m.Settings.Replicas:
		return fmt.Errorf(
			"%d replicas need as many active nodes, and there would be %d: add a node or ask for fewer replicas",
			m.Settings.Replicas, active)
	}
	return nil
}

// Drained reports whether a node is draining and has no replicas left.
func (m *Map) Drained(id katakv.NodeID) bool {
	n := m.Node(id)
	return n != nil && n.State == NodeDraining && !m.HasReplicas(id)
}
