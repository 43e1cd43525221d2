package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// checkNoLogGap returns an error at startup if there is a gap between the engine's applied index and the beginning of
// the recovered Raft log. Entries are deleted from the log, and a log restarts at a snapshot, only after the engine has
// made their effects durable. So a gap means that the engine has lost data. To continue from applied would forget
// entries that this replica has acknowledged.
func checkNoLogGap(recovered *raftlog.RecoveredReplica, applied katakv.Index) error {
	if recovered == nil {
		return nil
	}
	begins := recovered.Snapshot.Index + 1
	if len(recovered.Entries) > 0 {
		begins = katakv.Index(recovered.Entries[0].GetIndex())
	}
	if begins > applied+1 {
		return fmt.Errorf("the state engine ends with entry %d and the log begins with entry %d: the engine has lost "+
			"synced data; %s", applied, begins, katakv.RejoinAdvice)
	}
	return nil
}

// restoreLog rebuilds the in-memory log (the window) and Raft's hard state at startup. The engine and the log become
// durable independently, so either may be ahead after a crash: it reconciles the two. recovered may be nil.
func (n *raftNode) restoreLog(recovered *raftlog.RecoveredReplica) {
	meta := n.state.Meta()
	applied, term := meta.Applied, meta.AppliedTerm
	n.window.reset(applied, term)
	hard := &n.stored.hardState
	if recovered == nil {
		recovered = &raftlog.RecoveredReplica{}
	}
	if hs := recovered.HardState; hs != nil {
		hard.Term, hard.Vote, hard.Commit = new(hs.GetTerm()), new(hs.GetVote()), new(hs.GetCommit())
	} else {
		hard.Term, hard.Vote, hard.Commit = new(uint64(term)), new(uint64), new(uint64)
	}
	// Usually the log is ahead: it has the applied entry, and Raft gets those after it. Otherwise the state did not
	// come from this log: the replica is new, or the node crashed between installing a snapshot and logging that. The
	// log's entries are then older than the state or conflict with it, and the log restarts at the applied index. The
	// vote is kept either way, or this replica could vote twice in a term.
	if logHolds(recovered, applied, term) {
		n.window.append(entriesAfter(recovered, applied))
	} else {
		n.stored.restart = raftlog.SnapshotMark{Index: applied, Term: term}
	}
	if hard.GetTerm() < uint64(term) {
		// The state proves that there was a later term than that of the stored vote, so the vote no longer counts.
		hard.Term, hard.Vote = new(uint64(term)), new(uint64)
	}
	// Invariant after a restart: applied <= commit <= last; Raft panics otherwise. The stored commit index may be too
	// low, because it is only written together with other updates. What is applied was committed, and the leader
	// reports the rest.
	hard.Commit = new(min(max(hard.GetCommit(), uint64(applied)), n.window.last()))
	initial := &raftpb.HardState{Term: new(hard.GetTerm()), Vote: new(hard.GetVote()), Commit: new(hard.GetCommit())}
	n.window.initialHard = initial
	n.term = katakv.Term(hard.GetTerm())
}

// entriesAfter returns the entries of the recovered Raft log that are not yet applied: those after the index applied.
func entriesAfter(recovered *raftlog.RecoveredReplica, applied katakv.Index) []*raftpb.Entry {
	entries := recovered.Entries
	if n := uint64(len(entries)); n > 0 && entries[0].GetIndex() <= uint64(applied) {
		entries = entries[min(n, uint64(applied)-entries[0].GetIndex()+1):]
	}
	return entries
}

// logHolds reports whether the recovered Raft log contains the entry of that index and term, or begins directly after
// it with a snapshot mark. Only then do the log's later entries continue a state that was applied up to there.
func logHolds(recovered *raftlog.RecoveredReplica, index katakv.Index, term katakv.Term) bool {
	if recovered.Snapshot == (raftlog.SnapshotMark{Index: index, Term: term}) {
		return true
	}
	n := len(recovered.Entries)
	if n == 0 {
		return false
	}
	first := katakv.Index(recovered.Entries[0].GetIndex())
	if index < first || index >= first+katakv.Index(n) {
		return false
	}
	return katakv.Term(recovered.Entries[index-first].GetTerm()) == term
}
