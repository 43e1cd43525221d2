package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv/internal/store/raftlog"
)

// stored is what the log on disk holds of this replica besides its entries, or is about to hold.
type stored struct {
	hardState raftpb.HardState
	// commitStale is set if the log may have an older commit index. The present one is written with the next update,
	// since a restart does not need the latest.
	commitStale bool
	// restart is set if the log did not contain the applied entry at the start. It is written with the first update:
	// the log then begins anew at that position.
	restart raftlog.SnapshotMark
}

// record remembers the hard state (term, vote and commit index) in a storage append of Raft. It returns true if term
// and vote are unchanged. The log then need not be written just for the hard state, since a restart does not need the
// latest commit index.
func (s *stored) record(m *raftpb.Message) bool {
	if m.Term == nil {
		return true
	}
	same := m.GetTerm() == s.hardState.GetTerm() && m.GetVote() == s.hardState.GetVote()
	s.hardState.Term, s.hardState.Vote, s.hardState.Commit = m.Term, m.Vote, m.Commit
	s.commitStale = true
	return same
}

// complete adds to a log update what was deferred until the next write: a changed hard state, and the snapshot mark at
// which the log restarts if it did not match the state at startup.
func (s *stored) complete(update *raftlog.Update) {
	if s.restart != (raftlog.SnapshotMark{}) {
		update.Snapshot = s.restart
		s.restart = raftlog.SnapshotMark{}
		s.commitStale = true
	}
	if s.commitStale {
		hs := &s.hardState
		update.HardState = &raftpb.HardState{Term: hs.Term, Vote: hs.Vote, Commit: hs.Commit}
		s.commitStale = false
	}
}

// handleAppend handles Raft's request to persist entries and hard state. The entries go to the in-memory log at once,
// and to this pass's log batch. The responses in m, such as the acknowledgement to the leader, are held until that
// batch is synced. A request with a snapshot starts its installation instead.
func (r *Replica) handleAppend(m *raftpb.Message, out *Output) {
	if m.Snapshot != nil {
		r.install(m, out)
		return
	}
	r.raft.window.append(m.GetEntries())
	r.split.findSplit(m.GetEntries())
	r.writes.proposals.number(m.GetEntries())
	onlyCommit := r.raft.stored.record(m)
	if onlyCommit && len(m.GetEntries()) == 0 && r.raft.stored.restart == (raftlog.SnapshotMark{}) {
		// Nothing to write; the responses wait for what was written before.
		r.await(m.GetResponses(), out)
		return
	}
	r.emit(raftlog.Update{Shard: r.raft.shard, Replica: r.raft.id, Entries: m.GetEntries()}, m.GetResponses(), out)
}

// await holds responses back until the log batch of this pass, or the last one before it, is durable.
func (r *Replica) await(responses []*raftpb.Message, out *Output) {
	if len(responses) > 0 {
		out.Awaiting = append(out.Awaiting,
			Awaiting{Replica: r, Responses: responses, stamp: r.Election.currentStamp()})
	}
}

// emit adds an update to the log batch of this pass.
func (r *Replica) emit(update raftlog.Update, responses []*raftpb.Message, out *Output) {
	r.raft.stored.complete(&update)
	out.Updates = append(out.Updates, update)
	r.await(responses, out)
}

// Durable delivers the Raft responses that waited for a log update, which is now synced. Acknowledgements of appends
// are sent with the lease grant series from the time when they were created.
func (r *Replica) Durable(a *Awaiting, out *Output) {
	for _, m := range a.Responses {
		// A leader acknowledges its own entries with a message too. So its copy counts towards the quorum only from
		// here on, although it has sent the entries to its followers before the sync.
		if m.GetTo() == uint64(r.raft.id) {
			r.trace.durable(m)
			r.raft.step(m)
			continue
		}
		out.Messages = append(out.Messages, Outgoing{Shard: r.raft.shard, Message: m, Series: a.stamp.seriesOf(m)})
	}
}
