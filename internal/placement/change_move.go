package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
)

var errNoShard = errors.New("there is no such shard")

// BeginMove starts to move a replica from the source node to the target node. Without a source the shard gets one more
// replica; without a target it gets one less, and the source leaves at once.
type BeginMove struct {
	Shard      katakv.ShardID `json:"shard"`
	Configured katakv.Epoch   `json:"configured,omitempty"`
	Source     katakv.NodeID  `json:"source,omitempty"`
	Target     katakv.NodeID  `json:"target,omitempty"`
	// SecondTarget takes a shard from one voter to three: it gets a replica too, which is promoted or cancelled
	// together with that on Target.
	SecondTarget katakv.NodeID `json:"secondTarget,omitempty"`
	// Reason is recorded in the map from [feature.MeasuredPlacement] on.
	Reason MoveReason `json:"reason,omitempty"`
}

// PromoteMove makes the targets voters and lets the source leave. It may be proposed once the shard's leader has
// reported that every target has caught up.
type PromoteMove struct {
	Shard      katakv.ShardID `json:"shard"`
	Configured katakv.Epoch   `json:"configured,omitempty"`
}

// CancelMove lets the targets leave. It is refused once they are voters.
type CancelMove struct {
	Shard      katakv.ShardID `json:"shard"`
	Configured katakv.Epoch   `json:"configured,omitempty"`
}

// FinishMove removes the replica that left from the map, and ends the move. It may be proposed once the shard's leader
// has reported that the Raft group has the configuration of [Shard.Configured].
type FinishMove struct {
	Shard      katakv.ShardID `json:"shard"`
	Configured katakv.Epoch   `json:"configured,omitempty"`
}

// String says what the step does.
func (b *BeginMove) String() string {
	switch {
	case b.SecondTarget != 0:
		return fmt.Sprintf("begin to add replicas of %v on %v and %v", b.Shard, b.Target, b.SecondTarget)
	case b.Source == 0:
		return fmt.Sprintf("begin to add a replica of %v on %v", b.Shard, b.Target)
	case b.Target == 0:
		return fmt.Sprintf("begin to remove the replica of %v on %v", b.Shard, b.Source)
	default:
		return fmt.Sprintf("begin to move a replica of %v from %v to %v", b.Shard, b.Source, b.Target)
	}
}

// String says what the step does.
func (p *PromoteMove) String() string { return fmt.Sprintf("promote the new replica of %v", p.Shard) }

// String says what the step does.
func (c *CancelMove) String() string { return fmt.Sprintf("cancel the move of %v", c.Shard) }

// String says what the step does.
func (f *FinishMove) String() string { return fmt.Sprintf("finish the move of %v", f.Shard) }

// apply returns the map in which a replica move has begun. Each target gets a learner, which copies the data before
// [PromoteMove] gives it a vote. Without a target there is nothing to copy, so the source is marked as leaving at once.
// A shard has only one move or split at a time.
func (b *BeginMove) apply(m *Map) (*Map, error) {
	if b.Source == 0 && b.Target == 0 {
		return nil, errors.New("it has neither source nor target")
	}
	if b.Reason != "" && b.Reason.rank() < 0 {
		return nil, fmt.Errorf("there is no reason %q: leave it out", b.Reason)
	}
	return m.withShard(b.Shard, b.Configured, func(next *Map, s *Shard) error {
		if s.Move != nil {
			return errors.New("another move is in progress: retry when it has finished")
		}
		if m.IsSplitting(s) {
			return errSplitting
		}
		if err := cmp.Or(next.checkMove(s, b.Source, b.Target), next.checkSecondTarget(s, b)); err != nil {
			return err
		}
		source, _ := s.ReplicaOn(b.Source)
		s.Move = &Move{Source: source.ID}
		if m.FeatureLevel >= feature.MeasuredPlacement {
			s.Move.Reason = b.Reason
		}
		if b.Target == 0 {
			next.retireSource(s)
		} else {
			s.Move.Target = next.addLearner(s, b.Target)
		}
		if b.SecondTarget != 0 {
			s.Move.SecondTarget = next.addLearner(s, b.SecondTarget)
		}
		next.reconfigure(s)
		return nil
	})
}

// addLearner gives the shard a learner on the node, and returns its id.
func (m *Map) addLearner(s *Shard, node katakv.NodeID) katakv.ReplicaID {
	id := m.NextReplica
	m.NextReplica++
	s.Replicas = append(s.Replicas, Replica{ID: id, Node: node, Learner: true})
	return id
}

// checkSecondTarget validates the second target of a move, if there is one. Such a move exists only to take a shard
// from one voter to three in one step, because a shard with two voters would need both nodes.
func (m *Map) checkSecondTarget(s *Shard, b *BeginMove) error {
	switch {
	case b.SecondTarget == 0:
		return nil
	case len(s.Replicas) != 1 || b.Source != 0 || b.SecondTarget == b.Target:
		return errors.New("a second target needs a shard with one replica, no source, and two different nodes")
	}
	return m.checkMove(s, 0, b.SecondTarget)
}

// checkMove returns why a replica of the shard cannot move from the node source to the node target, or nil. A zero
// source adds a replica, and a zero target removes one. The shard must have no move in progress.
func (m *Map) checkMove(s *Shard, source, target katakv.NodeID) error {
	if _, ok := s.ReplicaOn(source); source != 0 && !ok {
		return fmt.Errorf("there is no replica on %v", source)
	}
	if source == 0 && len(s.Replicas) == katakv.MaxReplicas {
		return fmt.Errorf("it has %d replicas already", katakv.MaxReplicas)
	}
	if target == 0 {
		if len(s.Replicas) == 1 {
			return errors.New("it is the only replica")
		}
		return nil
	}
	if r, ok := s.ReplicaOn(target); ok {
		return fmt.Errorf("replica %v is already on %v", r.ID, target)
	}
	switch n := m.Node(target); {
	case n == nil:
		return fmt.Errorf("node %v is not in the map", target)
	case n.State != NodeActive:
		return fmt.Errorf("node %v is %v", target, n.State)
	}
	return nil
}

// apply returns the map in which the learners of a replica move are voters, and its source is marked as leaving. Both
// happen in one Raft membership change. The targets must have caught up, which the proposer checks.
func (p *PromoteMove) apply(m *Map) (*Map, error) {
	return m.withShard(p.Shard, p.Configured, func(next *Map, s *Shard) error {
		if err := s.expectStage(MoveCopying); err != nil {
			return err
		}
		for _, target := range s.Targets() {
			s.replicaRef(target.ID).Learner = false
		}
		if s.Move.Source != 0 {
			next.retireSource(s)
		}
		next.reconfigure(s)
		return nil
	})
}

// apply returns the map in which the learners of a replica move are marked as leaving. They stay in the map until the
// shard's leader has removed them from the Raft group; [FinishMove] then deletes them. The change is refused if
// the shard's replicas have changed since the epoch c.Configured.
func (c *CancelMove) apply(m *Map) (*Map, error) {
	return m.withShard(c.Shard, c.Configured, func(next *Map, s *Shard) error {
		if err := s.expectStage(MoveCopying); err != nil {
			return err
		}
		for _, target := range s.Targets() {
			s.replicaRef(target.ID).Leaving = true
		}
		next.reconfigure(s)
		return nil
	})
}

// apply returns the map without the shard's move and its leaving replicas: the source of a promoted move, or the
// targets of a cancelled one. Voters and learners stay the same, so [Shard.Configured] does too. A repeated request
// changes nothing.
func (f *FinishMove) apply(m *Map) (*Map, error) {
	return m.withShard(f.Shard, f.Configured, func(_ *Map, s *Shard) error {
		if s.Move == nil {
			return ErrNoChange
		}
		if err := s.expectStage(MovePromoted, MoveCancelled); err != nil {
			return err
		}
		s.Replicas = slices.DeleteFunc(s.Replicas, func(r Replica) bool { return r.Leaving })
		s.Move = nil
		return nil
	})
}

// ErrOvertaken says that a change was planned for replicas that the shard no longer has.
// Look at the newest map and plan anew.
var ErrOvertaken = errors.New("its replicas have changed since the step was planned")

// withShard returns the map with one shard changed. It refuses with [ErrOvertaken] unless configured is the shard's
// [Shard.Configured], so that no change is applied to other replicas than it was planned for. Moves and splits use it.
// change may write to the shard and its replicas. It must replace what they point to, such as Move and Slots, because m
// shares that.
func (m *Map) withShard(id katakv.ShardID, configured katakv.Epoch, change func(*Map, *Shard) error) (*Map, error) {
	old := m.Shard(id)
	if old == nil {
		return nil, errNoShard
	}
	if old.Configured != configured {
		return nil, fmt.Errorf("%w: they are those of epoch %d, and it was planned for those of epoch %d",
			ErrOvertaken, old.Configured, configured)
	}
	next := *m
	next.Shards = slices.Clone(m.Shards)
	s := next.Shard(id)
	s.Replicas = slices.Clone(old.Replicas)
	if err := change(&next, s); err != nil {
		return nil, err
	}
	return &next, nil
}

// reconfigure records that the shard's replicas change with the next epoch.
func (m *Map) reconfigure(s *Shard) { s.Configured = m.Epoch + 1 }

// retireSource marks the source replica of a shard's move as leaving, so that it no longer counts as a voter. If the
// map names its node as the shard's leader, another voter's node is chosen.
func (m *Map) retireSource(s *Shard) {
	source := s.replicaRef(s.Move.Source)
	source.Leaving = true
	if s.Pinned == source.Node {
		s.Pinned = 0
	}
	if s.Leader == source.Node {
		s.Leader = m.nodeLeadingFewest(s.Voters())
	}
}

// nodeLeadingFewest chooses a new leader for a shard: among the nodes of voters, the one to which the map assigns the
// fewest leaderships. Replicas that are quarantined or on nodes that are not active come last.
func (m *Map) nodeLeadingFewest(voters []Replica) katakv.NodeID {
	leads := make(map[katakv.NodeID]int)
	for i := range m.Shards {
		leads[m.Shards[i].Leader]++
	}
	inactive := func(r Replica) int {
		if m.Node(r.Node).State == NodeActive && r.MayLead() {
			return 0
		}
		return 1
	}
	return slices.MinFunc(voters, func(a, b Replica) int {
		return cmp.Or(inactive(a)-inactive(b), leads[a.Node]-leads[b.Node])
	}).Node
}

// expectStage returns an error unless the shard's move is at one of the stages.
func (s *Shard) expectStage(stages ...MoveStage) error {
	switch got := s.MoveStage(); {
	case slices.Contains(stages, got):
		return nil
	case got == MoveNone:
		return errors.New("no move is in progress")
	default:
		return fmt.Errorf("the move is already %v", got)
	}
}

// replicaRef returns a pointer to the replica with the id, which must exist, to change it in place.
func (s *Shard) replicaRef(id katakv.ReplicaID) *Replica {
	return &s.Replicas[slices.IndexFunc(s.Replicas, func(r Replica) bool { return r.ID == id })]
}
