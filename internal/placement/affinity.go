package placement

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
)

// Affinity records the nodes that serve clients which know only one address. The id of a node that has left the map
// counts as zero.
type Affinity struct {
	// Master is the node whose plain port the sentinels name; zero until the first failover. See [Map.Master].
	Master katakv.NodeID `json:"master,omitempty"`
	// MasterEpoch is the epoch at which Master was set.
	MasterEpoch katakv.Epoch `json:"masterEpoch,omitempty"`
	// Preferred is the node that leads every data shard of which it has a voter; zero: none. See [Map.LeaderOf].
	Preferred katakv.NodeID `json:"preferred,omitempty"`
}

// Master returns the Sentinel master: the node to whose plain port the sentinels direct clients. It is never nil.
//
// Until the first failover it is the second of the nodes that the cluster was created with. The first node leads the
// meta shard, and most clients listen only to its sentinel, so it should survive the loss of the master. A node with a
// token has joined later; without a second original node, the first node is the master.
func (m *Map) Master() *Node {
	initial := m.Node(2)
	if initial == nil || initial.Token != "" {
		initial = &m.Nodes[0]
	}
	return cmp.Or(m.Node(m.Affinity.Master), initial)
}

// Preferred returns the node on which leaders are concentrated, or zero if they are spread evenly.
func (m *Map) Preferred() katakv.NodeID {
	n := m.Node(m.Affinity.Preferred)
	if n == nil || n.State != NodeActive || m.Settings.LeaderPlacement == LeadersEven {
		return 0
	}
	return n.ID
}

// LeaderOf returns the node that should lead a shard now. The preferred node overrides [Shard.Leader], which keeps the
// even spread, so one change of the map concentrates all leaders and another one spreads them again. A pinned leader
// overrides both.
func (m *Map) LeaderOf(s *Shard) katakv.NodeID {
	if pinned := m.pinnedLeader(s); pinned != 0 {
		return pinned
	}
	if r, ok := s.ReplicaOn(m.Preferred()); ok && r.MayLead() && s.ID != katakv.MetaShard && !s.Splitting {
		return r.Node
	}
	return s.Leader
}

// SetMaster changes the node that the sentinels name.
type SetMaster struct {
	Node katakv.NodeID `json:"node"`
}

// String says what the step does.
func (s *SetMaster) String() string { return fmt.Sprintf("make node %v the Sentinel master", s.Node) }

// apply returns the map with an active node as the Sentinel master. MasterEpoch is the epoch that this map will get.
func (s *SetMaster) apply(m *Map) (*Map, error) {
	if s.Node == m.Master().ID {
		return nil, ErrNoChange
	}
	if err := m.checkActive(s.Node); err != nil {
		return nil, err
	}
	next := *m
	next.Affinity.Master, next.Affinity.MasterEpoch = s.Node, m.Epoch+1
	return &next, nil
}

// SetPreferred changes the preferred node; zero restores the even spread of leaders.
type SetPreferred struct {
	Node katakv.NodeID `json:"node,omitempty"`
}

// String says what the step does.
func (s *SetPreferred) String() string {
	if s.Node == 0 {
		return "spread leaders evenly"
	}
	return fmt.Sprintf("concentrate leaders on node %v", s.Node)
}

// apply returns the map with an active node as the one on which leaders are concentrated. Clearing the preference needs
// no checks.
func (s *SetPreferred) apply(m *Map) (*Map, error) {
	if s.Node == m.Affinity.Preferred {
		return nil, ErrNoChange
	}
	if s.Node != 0 {
		if err := m.checkActive(s.Node); err != nil {
			return nil, err
		}
	}
	next := *m
	next.Affinity.Preferred = s.Node
	return &next, nil
}

// checkActive returns an error if a node is unknown, draining or dead, and so must not be chosen to attract clients or
// leaders.
func (m *Map) checkActive(id katakv.NodeID) error {
	switch n := m.Node(id); {
	case n == nil:
		return errNoNode
	case n.State != NodeActive:
		return errors.New("it is " + n.State.String())
	}
	return nil
}

// LeaderPlacement chooses whether leaders follow the clients.
type LeaderPlacement string

// The choices. An empty value means LeadersFollowClients.
const (
	// LeadersFollowClients concentrates leaders on a node while most requests arrive at its plain port.
	LeadersFollowClients LeaderPlacement = "follow-clients"
	// LeadersEven always spreads leaders evenly.
	LeadersEven LeaderPlacement = "even"
)
