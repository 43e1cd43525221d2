package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv/internal/raft/wire"
)

// Step handles a Raft message from another member: the replica's own protocols (read index, audits, leases, quiescence)
// see it first, and most messages then go to Raft. For an acknowledgement of an append, series identifies the sender's
// lease grant; zero: none.
//
// It returns false if the message is not for this replica or not of a type that members send. It panics with a
// [*ContradictionError] if the message proves that durable entries were lost.
func (r *Replica) Step(m *raftpb.Message, series wire.GrantSeries) bool {
	if m.GetTo() != uint64(r.raft.id) {
		return false
	}
	if r.raft.leads && wakes(m.GetType()) {
		r.quiescence.wake()
	}
	switch t := m.GetType(); t {
	case raftpb.MsgReadIndex:
		r.reads.handleIndexRequest(m)
	case raftpb.MsgReadIndexResp:
		if !r.Audit.handleChecksum(m) {
			r.reads.handleIndexResponse(m)
		}
	case raftpb.MsgVote, raftpb.MsgPreVote:
		r.Election.stepVote(m)
	case raftpb.MsgTimeoutNow:
		r.Election.stepTimeoutNow(m)
	case raftpb.MsgApp, raftpb.MsgHeartbeat:
		r.raft.checkLeader(m)
		if t == raftpb.MsgHeartbeat && m.Index != nil {
			r.raft.window.common = m.GetIndex() // see Retention.updateCommon
		}
		r.Election.filterQuiesceRequest(m)
		r.raft.step(m)
		r.Election.recordLeader(m)
	case raftpb.MsgAppResp:
		if r.raft.acknowledgesUnknown(m) { // it must not count toward a quorum
			r.raft.showLastEntry(m.GetFrom())
			break
		}
		r.Lease.recordAcknowledgement(m, series)
		r.trace.durable(m)
		r.resends.stepResponse(m)
	case raftpb.MsgHeartbeatResp:
		// Raft may react with an empty append that probes for lost messages, which must not be suppressed.
		r.probes = true
		r.raft.shownLastEntry = false
		r.quiescence.confirmedCommit(m)
		r.raft.step(m)
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp:
		r.raft.step(m)
	default:
		// That includes MsgTransferLeader and MsgProp, since only the core starts transfers, and requests are forwarded
		// by other messages. MsgSnap comes with its data, through Snapshots.Received.
		return false
	}
	return true
}
