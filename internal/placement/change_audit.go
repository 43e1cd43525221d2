package placement

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
)

// RecordAudit records the result of an audit, which compares the replicas of a shard: those that differ from the
// majority are quarantined. Undecided says that no majority agrees; a later audit without that result clears it.
type RecordAudit struct {
	Shard     katakv.ShardID     `json:"shard"`
	Differ    []katakv.ReplicaID `json:"differ,omitempty"`
	Undecided bool               `json:"undecided,omitempty"`
}

// String says what the step does.
func (a *RecordAudit) String() string {
	switch {
	case a.Undecided:
		return fmt.Sprintf("warn that no majority of the replicas of %v agrees", a.Shard)
	case len(a.Differ) > 0:
		return fmt.Sprintf("quarantine the replicas %v of %v, which differ from the others", a.Differ, a.Shard)
	default:
		return fmt.Sprintf("record that the replicas of %v agree", a.Shard)
	}
}

// apply returns the map with the voters quarantined whose checksums differed in an audit. A quarantined replica must
// not lead, so the shard gets another leader if necessary. apply refuses if the healthy voters would be no majority.
func (a *RecordAudit) apply(m *Map) (*Map, error) {
	old := m.Shard(a.Shard)
	if old == nil {
		return nil, errNoShard
	}
	next := *m
	next.Shards = slices.Clone(m.Shards)
	s := next.Shard(a.Shard)
	s.Undecided, s.Replicas = a.Undecided, slices.Clone(old.Replicas)
	for i := range s.Replicas {
		r := &s.Replicas[i]
		r.Quarantined = r.Quarantined || r.Votes() && slices.Contains(a.Differ, r.ID)
	}
	if s.Undecided == old.Undecided && slices.Equal(s.Replicas, old.Replicas) {
		return nil, ErrNoChange
	}
	healthy := s.filter(Replica.MayLead)
	if 2*len(healthy) <= len(s.Voters()) {
		return nil, errors.New("no majority of its replicas would be left to serve")
	}
	if leader, _ := s.ReplicaOn(s.Leader); !leader.MayLead() {
		s.Leader = next.nodeLeadingFewest(healthy)
	}
	return &next, nil
}

// MayLead reports whether the replica votes and is not quarantined.
func (r Replica) MayLead() bool { return r.Votes() && !r.Quarantined }

// quarantined returns the first quarantined voter, if any.
func (s *Shard) quarantined() (Replica, bool) {
	i := slices.IndexFunc(s.Replicas, func(r Replica) bool { return r.Votes() && r.Quarantined })
	if i < 0 {
		return Replica{}, false
	}
	return s.Replicas[i], true
}

// PlanRebuilds returns the moves that replace quarantined replicas. The new replica is made on another active node, if
// one has the space and no replica of the shard yet, so that the shard keeps all its voters meanwhile. Otherwise the
// quarantined replica is removed first, and [PlanMoves] then adds the missing one.
func PlanRebuilds(m *Map, ms *Measurements) []BeginMove {
	var moves []BeginMove
	for i := range m.Shards {
		s := &m.Shards[i]
		if r, ok := s.quarantined(); ok && s.Move == nil && !m.IsSplitting(s) {
			moves = append(moves, BeginMove{
				Shard: s.ID, Configured: s.Configured, Source: r.Node, Target: m.spareNode(s, r.Node, ms),
				Reason: ReasonQuarantine,
			})
		}
	}
	return moves
}

// spareNode returns the active node that should take over the replica on source, or zero if each has a replica of the
// shard already, lacks the space or is unreliable. It prefers zones with the fewest other replicas of the shard, then
// the node with the fewest replicas for its weight.
func (m *Map) spareNode(s *Shard, source katakv.NodeID, ms *Measurements) katakv.NodeID {
	rooms := ms.rooms(m)
	held, zones := make(map[katakv.NodeID]int), make(map[string]int)
	for i := range m.Shards {
		for _, r := range m.Shards[i].Replicas {
			held[r.Node]++
		}
	}
	var spare []*Node
	for i := range m.Nodes {
		n := &m.Nodes[i]
		_, taken := s.ReplicaOn(n.ID)
		isSuitable := n.State == NodeActive && rooms[n.ID] >= ms.Sizes[s.ID] && !slices.Contains(ms.Unreliable, n.ID)
		switch {
		case taken && n.ID != source:
			zones[n.Zone]++
		case !taken && isSuitable:
			spare = append(spare, n)
		}
	}
	if len(spare) == 0 {
		return 0
	}
	return slices.MinFunc(spare, func(a, b *Node) int {
		return cmp.Or(zones[a.Zone]-zones[b.Zone], held[a.ID]*b.Weight-held[b.ID]*a.Weight)
	}).ID
}
