package placement

import (
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
)

// Shrink begins the return to one node: it sets the replication factor to 1, drains all other nodes, and restores
// [Growth.Replicas]. These are one change because after the first alone, [Plan] would spread single replicas over all
// nodes, including one that is down.
type Shrink struct {
	Keep katakv.NodeID `json:"keep"`
}

// String says what the step does.
func (s *Shrink) String() string { return fmt.Sprintf("move all data to node %v", s.Keep) }

func (s *Shrink) apply(m *Map) (*Map, error) {
	if err := s.check(m); err != nil {
		return nil, err
	}
	next := *m
	next.Settings.Replicas, next.Growth.Replicas = 1, tolerantVoters
	next.Nodes = slices.Clone(m.Nodes)
	for i := range next.Nodes {
		if n := &next.Nodes[i]; n.ID != s.Keep && n.State == NodeActive {
			n.State = NodeDraining
		}
	}
	if next.Settings == m.Settings && next.Growth == m.Growth && slices.Equal(next.Nodes, m.Nodes) {
		return nil, ErrNoChange
	}
	return &next, nil
}

// check returns why the node cannot become the only one, or nil.
func (s *Shrink) check(m *Map) error {
	switch n := m.Node(s.Keep); {
	case n == nil:
		return errNoNode
	case n.State != NodeActive:
		return fmt.Errorf("it is %v: choose an active node, or run 'katakv undrain %v'", n.State, n.ID)
	case m.Settings.Hold:
		return errors.New("moves are on hold: resume them with 'katakv set hold=false'")
	}
	for i := range m.Shards {
		shard := &m.Shards[i]
		if r, _ := shard.ReplicaOn(s.Keep); r.Quarantined || shard.Undecided {
			return fmt.Errorf("the replicas of %v differ: see 'katakv audit %[1]v'", shard.ID)
		}
	}
	return nil
}
