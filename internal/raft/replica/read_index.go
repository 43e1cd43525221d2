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

// askLeader asks the leader for the read index of the present round.
func (r *readPath) askLeader(context []byte, out *Output) {
	out.Messages = append(out.Messages, Outgoing{Shard: r.raft.shard, Message: &raftpb.Message{
		Type: raftpb.MsgReadIndex.Enum(), From: new(uint64(r.raft.id)), To: new(uint64(r.raft.leader)),
		Context: context,
	}})
}

// handleIndexRequest queues another member's request for the read index until the next round, or rejects it if this
// replica does not lead. A new request replaces the member's earlier one.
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

// sendCommitToAskers sends the commit index to the members whose index requests the present round answers, in
// heartbeats like those of Raft: those members can then apply up to it. Without a lease, the round asks a quorum with
// heartbeats that do the same.
func (r *readPath) sendCommitToAskers() {
	commit := r.raft.BasicStatus().GetCommit()
	for _, q := range r.pending.roundRequests {
		p, _ := r.raft.progress(katakv.ReplicaID(q.from))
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

// handleIndexResponse handles the leader's response to this replica's request for the read index. After a rejection,
// the next tick starts another round.
func (r *readPath) handleIndexResponse(m *raftpb.Message) {
	context := m.GetContext()
	if len(context) != contextBytes || binary.BigEndian.Uint64(context) != r.pending.context || r.raft.leads {
		return
	}
	if m.GetReject() {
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

// ask begins a round for the reads and index requests that wait, if there are any. In a round, a leader confirms that
// it still leads, and a follower asks its leader for the commit index.
func (r *readPath) ask(out *Output) {
	if !r.mayAsk() {
		return
	}
	context, ok := r.pending.next(r.cfg.now().Monotonic)
	switch {
	case !ok:
		return
	case r.raft.leads:
		r.confirmLeadership(context)
	default:
		r.askLeader(context, out)
	}
	r.trace.roundBegun(r.pending.asking)
}

// mayAsk reports whether a round may begin: a leader must be able to confirm its leadership, a follower must know its
// leader.
func (r *readPath) mayAsk() bool {
	if r.raft.leads {
		return r.raft.mayConfirm()
	}
	return r.raft.leader != 0
}

// confirmLeadership makes sure that this replica still leads, by its lease or by asking a quorum. On success,
// finishRound is called with the present commit index, both for the leader's own reads and for the index requests of
// other members.
func (r *readPath) confirmLeadership(context []byte) {
	if r.lease.holds() {
		r.sendCommitToAskers()
		r.finishRound(context, katakv.Index(r.raft.BasicStatus().GetCommit()))
		return
	}
	r.lease.wantAcknowledgements()
	r.raft.ReadIndex(context)
}
