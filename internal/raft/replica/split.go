package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A shard's leader splits the shard when the cluster map says that some of its slots belong to a new shard. It proposes
// one entry. Each replica that applies it creates a replica of the new shard beside itself. If the leader changes
// before the entry is applied, the next leader may propose it again; the second one then changes nothing.
//
// The new shard may have a leader on another node before the old shard's leader has applied the split. No read notices:
// a read that asks for the commit index waits until that is applied, and a read lease is withdrawn before any replica
// hears of a commit index beyond the leader's state.

// Entries after the split would meet fewer slots than their requests expected. So a leader proposes nothing until it
// has applied the split. Then it refuses each request that needs a slot of another shard, as a whole and before any of
// it is executed.

// splitter proposes the split that the map wants, and knows whether the log contains one.
type splitter struct {
	raft      *raftNode
	target    *Members
	members   *membership
	proposals *proposals

	// child is the new shard for which this leader last proposed a split, and term the term in which it did.
	child katakv.ShardID
	term  katakv.Term
	// index is that of the last entry in the log that divides the shard.
	index katakv.Index
}

// findSplit records the index of a split entry among entries that were just appended to the log. A leader evaluates no
// writes while a split is in its log and not applied.
func (s *splitter) findSplit(entries []*raftpb.Entry) {
	// New entries replace all old ones from their first index on, which may remove a split that was found before.
	if len(entries) > 0 && katakv.Index(entries[0].GetIndex()) <= s.index {
		s.index = 0
	}
	for _, e := range entries {
		if layout.IsSplit(e.GetData()) {
			s.index = katakv.Index(e.GetIndex())
		}
	}
}

// pending reports whether the log contains a split that is not applied yet.
func (s *splitter) pending() bool { return s.index > s.raft.applied() }

// wanted reports whether the map wants a split of the shard that this replica has not applied yet.
func (s *splitter) wanted() bool {
	return s.target.Split != nil && s.target.Split.Divides(s.raft.slots())
}

// due reports whether this leader should propose the split that the cluster map wants now. The members must be stable,
// and no transaction may hold locks in the slots that move. A leader proposes each split only once in its term, since
// the entry then stays in its log.
func (s *splitter) due(evaluator *kv.Evaluator) bool {
	if !s.raft.leads || !s.wanted() || s.raft.refusing || !s.raft.termApplied() || !s.members.settled() ||
		s.raft.transferring() != 0 {
		return false
	}
	return (s.child != s.target.Split.Child || s.term != s.raft.term) && !s.awaitsTransactions(evaluator)
}

// awaitsTransactions reports whether cross-shard transactions hold locks in slots that the wanted split would give to
// the new shard. The split must wait for them, because one shard has to apply a whole participant. The evaluator, if
// there is one, also knows the locks of pending entries, and accepts no new ones there: see [kv.Settings.SplitAt].
func (s *splitter) awaitsTransactions(evaluator *kv.Evaluator) bool {
	at := s.target.Split.At
	if evaluator != nil {
		return evaluator.LocksFrom(at)
	}
	return s.raft.state.LocksFrom(at)
}

// propose proposes the split that the map wants.
func (s *splitter) propose(evaluator *kv.Evaluator) {
	if s.due(evaluator) && s.proposals.proposeInternal(s.raft, s.target.Split.Entry(s.raft.slots())) {
		s.child, s.term = s.target.Split.Child, s.raft.term
	}
}
