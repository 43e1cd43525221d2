package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// fromPeers are the other message types that members may send and that only Raft handles. MsgTransferLeader and MsgProp
// are not among them, since only the core starts transfers, and requests are forwarded by other messages. MsgSnap comes
// with its data, through [Replica.SnapshotReceived].
var fromPeers = map[raftpb.MessageType]bool{
	raftpb.MsgVoteResp: true, raftpb.MsgPreVoteResp: true, raftpb.MsgHeartbeatResp: true,
}

// Step handles a message from another member. session is the session of the promise that covers an acknowledgement;
// zero: none. It returns false if the message is not for this replica or not of a type that members send. It panics
// with a [*ContradictionError] if the message proves that durable entries were lost.
func (r *Replica) Step(m *raftpb.Message, session wire.Session) bool {
	if m.GetTo() != uint64(r.id) {
		return false
	}
	if r.leads && wakes(m.GetType()) {
		r.Wake()
	}
	switch t := m.GetType(); t {
	case raftpb.MsgReadIndex:
		r.handleQuestion(m)
	case raftpb.MsgReadIndexResp:
		if !r.handleChecksum(m) {
			r.handleIndex(m)
		}
	case raftpb.MsgVote, raftpb.MsgPreVote:
		r.stepVote(m)
	case raftpb.MsgTimeoutNow:
		r.stepTimeoutNow(m)
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		r.checkLeader(m)
		if t == raftpb.MsgHeartbeat && m.Index != nil {
			r.window.common = m.GetIndex() // see noteCommon
		}
		r.mayConfirmCommit(m)
		r.step(m)
		r.noteLeaderMessage(m)
	case raftpb.MsgAppResp:
		r.acknowledged(m, session)
		r.step(m)
	default:
		if !fromPeers[t] {
			return false
		}
		if t == raftpb.MsgHeartbeatResp {
			r.probes = true
			r.confirmedCommit(m)
		}
		r.step(m)
	}
	return true
}

// acknowledged records the session in which a member acknowledges an append: the lease needs it.
func (r *Replica) acknowledged(m *raftpb.Message, session wire.Session) {
	delete(r.lease.requested, katakv.ReplicaID(m.GetFrom()))
	if session != (wire.Session{}) && !m.GetReject() {
		if r.lease.note(katakv.ReplicaID(m.GetFrom()),
			acknowledgement{term: katakv.Term(m.GetTerm()), session: session}) {
			r.RenewTicket()
		}
	}
}

// Unreachable tells Raft that messages to a member were lost.
func (r *Replica) Unreachable(id katakv.ReplicaID) {
	if r.leads {
		r.Wake()
		r.raft.ReportUnreachable(uint64(id))
	}
}

// step passes a message to Raft. Errors are ignored, since they mean that the message has no effect here: its sender
// was removed, or it asks for something that this replica's role does not do.
func (r *Replica) step(m *raftpb.Message) {
	r.proposals.stalled = false
	r.traceDurable(m)
	_ = r.raft.Step(m)
}
