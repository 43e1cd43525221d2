package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
)

// ContradictionError is the value with which a replica panics when a message of its leader proves that durable,
// acknowledged entries are lost, here or elsewhere. A data directory was replaced by an old copy, or a disk has lost
// what it had synced. Without this check, Raft would panic itself, or not notice.
type ContradictionError struct {
	Shard   katakv.ShardID
	Replica katakv.ReplicaID
	// Forgotten is true if this replica has lost entries, and false if others have.
	Forgotten bool
	text      string
}

// Error implements error.
func (e *ContradictionError) Error() string {
	return fmt.Sprintf("%v of %v: %s", e.Replica, e.Shard, e.text)
}

// contradiction returns the error to panic with.
func (n *raftNode) contradiction(forgotten bool, format string, args ...any) *ContradictionError {
	return &ContradictionError{Shard: n.shard, Replica: n.id, Forgotten: forgotten, text: fmt.Sprintf(format, args...)}
}

// checkLeader compares a leader's append or heartbeat with the local log, and panics if that proves that synced entries
// were lost, as after a data directory was replaced by an old copy.
//
// A heartbeat never names a commit index beyond what its receiver has acknowledged, and a replica acknowledges only
// what is durable. Entries that are committed here are the same in the log of every later leader.
func (n *raftNode) checkLeader(m *raftpb.Message) {
	if m.GetType() == raftpb.MsgHeartbeat {
		if last := n.window.last(); m.GetCommit() > last && n.acceptsTerm(m) {
			panic(n.contradiction(true,
				"it acknowledged entry %d to the leader, but its log ends with entry %d", m.GetCommit(), last))
		}
		return
	}
	commit := n.stored.hardState.GetCommit() // as of the last pass, like the window
	if m.GetIndex() > commit || !n.acceptsTerm(m) {
		return
	}
	n.checkCommitted(m.GetIndex(), m.GetLogTerm())
	for _, e := range m.GetEntries() {
		if e.GetIndex() > commit {
			return
		}
		n.checkCommitted(e.GetIndex(), e.GetTerm())
	}
}

// acceptsTerm reports whether Raft will accept a leader's message, because its term is not over.
func (n *raftNode) acceptsTerm(m *raftpb.Message) bool {
	return m.GetTerm() >= n.BasicStatus().GetTerm()
}

// checkCommitted compares the term of an entry that is committed here with the term that it has in a leader's log. Of
// an entry before the window, it knows only that its term is not above that of the window's base.
func (n *raftNode) checkCommitted(index, term uint64) {
	if index < n.window.base && term > n.window.baseTerm {
		panic(n.contradiction(false,
			"entry %d was committed here by term %d, and the leader has another one there, of term %d",
			index, n.window.baseTerm, term))
	}
	if here, err := n.window.Term(index); err == nil && here != term {
		panic(n.contradiction(false,
			"entry %d was committed here in term %d, and the leader has another one there, of term %d",
			index, here, term))
	}
}

// acknowledgesUnknown reports whether a member answers this leader with an index beyond the leader's log. Raft answers
// an append before the commit index with that index, so the member has committed entries that the leader lacks.
func (n *raftNode) acknowledgesUnknown(m *raftpb.Message) bool {
	return n.leads && katakv.Term(m.GetTerm()) == n.term && !m.GetReject() && m.GetIndex() > n.window.last()
}

// showLastEntry sends a member the position of this leader's last entry, in which checkLeader finds the contradiction.
// It does so at most once for each heartbeat response, because a member that finds none answers as before.
func (n *raftNode) showLastEntry(to uint64) {
	if n.shownLastEntry {
		return
	}
	n.shownLastEntry = true
	last := n.window.last()
	term, _ := n.window.Term(last) // the window always has it
	n.send(raftpb.MsgApp, to, &raftpb.Message{Term: new(uint64(n.term)), Index: new(last), LogTerm: new(term)})
}
