package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/kv"
)

// raftNode is Raft's state machine with its log, and the shard state to which the log is applied. All components of a
// replica build on it, and it knows none of them.
type raftNode struct {
	*raft.RawNode
	shard katakv.ShardID
	id    katakv.ReplicaID

	window window
	stored stored
	state  *kv.ShardState
	// quarantined is set for good once the cluster map says that state is damaged.
	quarantined bool

	// term, leader and leads are those of the last Ready. During a pass, Raft may know newer ones.
	term   katakv.Term
	leader katakv.ReplicaID
	leads  bool

	// unlogged counts the entries that were proposed here and are not in the window yet.
	unlogged uint64
	// refusing is set when a proposal was refused, because too much is uncommitted or a transfer is under way. The next
	// message or tick clears it.
	refusing bool
	// shownLastEntry is set by showLastEntry, and cleared by the next heartbeat response.
	shownLastEntry bool
	// outbox has the messages that Raft has not created itself, and all requests for votes, until the next Finish.
	outbox []*raftpb.Message
}

// applied returns the applied index that the engine holds now, or will hold after this pass.
func (n *raftNode) applied() katakv.Index { return n.state.Meta().Applied }

// slots returns the shard's slots as applied; nil for the meta shard.
func (n *raftNode) slots() *slot.Range { return n.state.Meta().Slots }

// conf returns the applied configuration.
func (n *raftNode) conf() *raftpb.ConfState { return n.state.Meta().ConfState }

// send queues a message of the replica's own protocols for another member.
func (n *raftNode) send(t raftpb.MessageType, to uint64, m *raftpb.Message) {
	m.Type, m.From, m.To = t.Enum(), new(uint64(n.id)), new(to)
	n.outbox = append(n.outbox, m)
}

// step passes a message to Raft. Errors are ignored, since they mean that the message has no effect here: its sender
// was removed, or it asks for something that this replica's role does not do.
func (n *raftNode) step(m *raftpb.Message) {
	n.refusing = false
	_ = n.Step(m)
}

// nextIndex returns the index of the next entry that this leader proposes. The revisions in that entry contain it.
func (n *raftNode) nextIndex() katakv.Index {
	return katakv.Index(n.window.last() + n.unlogged + 1)
}

// termApplied reports whether an entry of the present term is applied here, and with it everything that earlier leaders
// have committed.
func (n *raftNode) termApplied() bool { return n.state.Meta().AppliedTerm == n.term }

// mayConfirm reports whether this replica leads and has applied an entry of its own term. Before that, its commit index
// can be behind what earlier leaders acknowledged. Raft checks that too, except in a group with a single voter, whose
// commit index can be behind its log after a restart.
func (n *raftNode) mayConfirm() bool { return n.leads && n.termApplied() }

// notLeader returns the error that sends a request to the leader. The request had no effect.
func (n *raftNode) notLeader() *katakv.Error {
	return katakv.Errorf(katakv.CodeNotLeader, "%v of %v is not the leader: retry on %v", n.id, n.shard, n.leader)
}

// progress returns Raft's replication progress for a member, as this leader knows it, and whether the member is a
// voter. For replicas that are not members it returns zero values.
func (n *raftNode) progress(member katakv.ReplicaID) (found tracker.Progress, voter bool) {
	n.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		if id == uint64(member) {
			found, voter = p, kind == raft.ProgressTypePeer
		}
	})
	return found, voter
}

// replicating reports whether a member is sent entries as they come. Otherwise Raft still looks for the end of its log,
// or sends it a snapshot.
func (n *raftNode) replicating(id katakv.ReplicaID) bool {
	p, _ := n.progress(id)
	return p.State == tracker.StateReplicate
}

// caughtUp reports whether a voter was heard recently, is sent entries as they come, and has all of them.
func (n *raftNode) caughtUp(target katakv.ReplicaID) bool {
	p, voter := n.progress(target)
	return voter && p.RecentActive && p.State == tracker.StateReplicate && p.Match >= n.window.last()
}

// transferring returns the target of the transfer that is under way; zero: there is none.
func (n *raftNode) transferring() katakv.ReplicaID {
	return katakv.ReplicaID(n.BasicStatus().LeadTransferee)
}

// voters returns the voters of both halves of a joint configuration. One may be in it twice.
func (n *raftNode) voters() []uint64 {
	conf := n.conf()
	return slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing())
}

// hearsMajority reports whether a majority of voters, in both halves of a joint configuration, is not lost. lost says
// which members are.
func (n *raftNode) hearsMajority(lost func(katakv.ReplicaID) bool) bool {
	conf := n.conf()
	return n.hears(conf.GetVoters(), lost) && n.hears(conf.GetVotersOutgoing(), lost)
}

// hears reports whether this replica can reach a majority of voters. lost reports whether another member is
// unreachable; this replica always counts. An empty list, like the outgoing voters of a configuration that is not
// joint, needs no majority.
func (n *raftNode) hears(voters []uint64, lost func(katakv.ReplicaID) bool) bool {
	heard := 0
	for _, id := range voters {
		if member := katakv.ReplicaID(id); member == n.id || !lost(member) {
			heard++
		}
	}
	return len(voters) == 0 || 2*heard > len(voters)
}

// imitateHeartbeatResponse makes a leader act as if a member had answered a heartbeat. Without a context, that confirms
// no read, and leases do not depend on it.
func (n *raftNode) imitateHeartbeatResponse(from uint64) {
	n.step(&raftpb.Message{
		Type: raftpb.MsgHeartbeatResp.Enum(), From: new(from), To: new(uint64(n.id)), Term: new(uint64(n.term)),
	})
}
