package replica

import (
	"encoding/binary"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
)

// A follower asks its leader for the read index when a read needs more than the follower knows (Raft thesis 6.4). The
// request is a MsgReadIndex and the response a MsgReadIndexResp, sent with Raft's messages, but Raft never sees either.
// The leader treats such a request like a read of its own, so that leadership is confirmed in one place (see
// [readPath.confirmLeadership]).

// indexRequest is another member's request for the read index: the index that it must apply to see everything that was
// acknowledged so far.
type indexRequest struct {
	from    uint64
	context []byte
}

// contextBytes is the length of an index request's context, which is the number of the round. Messages with a context
// of another length have another purpose.
const contextBytes = 8

// requestReadIndex sends a follower's request for the read index to the leader. context identifies the round.
func (r *readPath) requestReadIndex(context []byte, out *Output) {
	out.Messages = append(out.Messages, Outgoing{Shard: r.raft.shard, Message: &raftpb.Message{
		Type: raftpb.MsgReadIndex.Enum(), From: new(uint64(r.raft.id)), To: new(uint64(r.raft.leader)),
		Context: context,
	}})
}

// handleIndexRequest handles a follower's request for the read index, the commit index that it must apply before it
// serves a strong read. The request waits for the leader's next confirmation of its leadership, and is rejected if this
// replica does not lead. A follower has one round at a time, so a new request replaces its earlier one.
func (r *readPath) handleIndexRequest(m *raftpb.Message) {
	q := indexRequest{from: m.GetFrom(), context: m.GetContext()}
	if len(q.context) != contextBytes {
		return
	}
	if !r.raft.leads {
		r.reply(q, 0)
		return
	}
	for i := range r.pending.indexRequests {
		if r.pending.indexRequests[i].from == q.from {
			r.pending.indexRequests[i] = q
			return
		}
	}
	r.pending.indexRequests = append(r.pending.indexRequests, q)
}

// reply answers a request for the read index; the next Finish sends the answer. Index 0 means that this replica does
// not lead.
func (r *readPath) reply(q indexRequest, index katakv.Index) {
	r.raft.send(raftpb.MsgReadIndexResp, q.from, &raftpb.Message{
		Context: q.context, Index: new(uint64(index)), Reject: new(index == 0),
	})
}

// sendCommitToAskers sends a heartbeat with the commit index to each follower whose read index request the leader is
// answering under its lease. The follower can then apply up to the read index without waiting for the next regular
// heartbeat. Without a lease, the heartbeats that ask the quorum do the same.
func (r *readPath) sendCommitToAskers() {
	commit := r.raft.BasicStatus().GetCommit()
	for _, q := range r.pending.roundRequests {
		p, _ := r.raft.progress(katakv.ReplicaID(q.from))
		// As in Raft's own heartbeats, the commit index must not exceed what the follower has acknowledged.
		r.raft.send(raftpb.MsgHeartbeat, q.from, &raftpb.Message{
			Term: new(uint64(r.raft.term)), Commit: new(min(commit, p.Match)),
		})
	}
}

// refuseIndexRequests rejects all queued requests for the read index, because this replica no longer leads.
func (r *readPath) refuseIndexRequests() {
	for _, q := range r.pending.indexRequests {
		r.reply(q, 0)
	}
	r.pending.indexRequests = nil
}

// handleIndexResponse handles the leader's response to this follower's request for the read index. The round's reads
// may run once that index is applied here. Responses to earlier rounds are ignored.
func (r *readPath) handleIndexResponse(m *raftpb.Message) {
	context := m.GetContext()
	if len(context) != contextBytes || binary.BigEndian.Uint64(context) != r.pending.context || r.raft.leads {
		return
	}
	if m.GetReject() {
		// The other replica does not lead. Treat the round as timed out, so that the next tick starts another.
		r.pending.age = readRetryTicks
		return
	}
	r.finishRound(context, katakv.Index(m.GetIndex()))
}

// finishRound ends the present round: reads may run once index is applied here, and the index requests of other members
// are answered.
func (r *readPath) finishRound(context []byte, index katakv.Index) {
	for _, q := range r.pending.confirm(context, index) {
		r.reply(q, index)
	}
	r.trace.roundEnded(r.pending.confirmed)
}

// beginRound begins a read index round (Raft's ReadIndex) for all queued reads and followers' index requests, unless a
// round is under way. A round finds the commit index that must be applied before those reads are linearizable. A leader
// uses its own commit index, once its leadership is confirmed: at once by its lease, or else by a quorum of heartbeat
// responses. A follower requests the index from the leader.
func (r *readPath) beginRound(out *Output) {
	if !r.mayBeginRound() {
		return
	}
	context, ok := r.pending.startRound(r.cfg.now().Monotonic)
	switch {
	case !ok:
		return
	case r.raft.leads:
		r.confirmLeadership(context)
	default:
		r.requestReadIndex(context, out)
	}
	r.trace.roundBegun(r.pending.asking)
}

// mayBeginRound reports whether a round may begin: a leader must be able to confirm its leadership, a follower must
// know its leader.
func (r *readPath) mayBeginRound() bool {
	if r.raft.leads {
		return r.raft.mayConfirm()
	}
	return r.raft.leader != 0
}

// confirmLeadership verifies for a read index round that no other leader can have acknowledged newer writes. A valid
// lease proves that at once. Otherwise Raft sends heartbeats, and ends the round when a quorum has responded. Either
// way, finishRound is called with the present commit index, both for the leader's own reads and for the index requests
// of followers.
func (r *readPath) confirmLeadership(context []byte) {
	if r.lease.holds() {
		r.sendCommitToAskers()
		r.finishRound(context, katakv.Index(r.raft.BasicStatus().GetCommit()))
		return
	}
	// Try to regain the lease, so that later rounds need no quorum.
	r.lease.wantAcknowledgements()
	r.raft.ReadIndex(context)
}
