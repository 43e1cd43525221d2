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
	if m.GetIndex() >= commit || !n.acceptsTerm(m) {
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

// checkCommitted compares the term of an entry that is committed here with the term that it has in a leader's log. It
// ignores entries that are no longer in the window.
func (n *raftNode) checkCommitted(index, term uint64) {
	if here, err := n.window.Term(index); err == nil && here != term {
		panic(n.contradiction(false,
			"entry %d was committed here in term %d, and the leader has another one there, of term %d",
			index, here, term))
	}
}
