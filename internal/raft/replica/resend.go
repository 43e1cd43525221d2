package replica

import (
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/katakv/katakv"
)

// Raft resends entries on a mere suspicion of loss. While it probes for the end of a follower's log, every heartbeat
// response makes it repeat the probe, with up to maxAppendBytes of entries. A follower that was paused answers all the
// heartbeats of that time at once, for all shards. And after a full send queue has refused one message, Raft resends
// all unacknowledged entries, although they are still in that queue.
//
// A connection delivers messages in order, so a follower that has missed an append rejects the next one. The leader
// therefore sends each entry once, and again only after a rejection or a known loss.

// maxProbeBytes bounds the entries in a probe, which are wasted if the follower rejects it. It lets the first entries
// of a term commit without another round trip.
const maxProbeBytes = 4 << 10

// resendFilter removes the entries that a follower was already sent from a leader's appends.
type resendFilter struct {
	raft *raftNode
	term uint64 // to which sent applies
	sent map[katakv.ReplicaID]sentEntries
}

// sentEntries is what a follower was sent since its last rejection or the loss of its connection.
type sentEntries struct {
	// last is the index of the last entry, not counting probes.
	last uint64
	// probed is set once a probe was sent. Only the first one carries entries.
	probed bool
}

// filter removes from a leader's append the entries that the follower was already sent, which Raft would repeat on a
// mere suspicion of loss. It changes m in place, and reports whether m should be sent. While Raft probes for the end of
// a follower's log, only a first, small probe keeps its entries, since a rejection would waste them.
func (f *resendFilter) filter(m *raftpb.Message) bool {
	if len(m.GetEntries()) == 0 {
		return true
	}
	if m.GetTerm() != f.term {
		f.term = m.GetTerm()
		clear(f.sent)
	}
	to := katakv.ReplicaID(m.GetTo())
	sent := f.sent[to]
	if sent.last == 0 || m.GetIndex() != sent.last { // nearly all appends continue the previous one
		p, _ := f.raft.progress(to)
		if p.State != tracker.StateReplicate {
			if m.GetIndex() != p.Next-1 {
				return false // Raft has moved to another index since it created the message
			}
			if sent.probed || entryBytes(m.GetEntries()) > maxProbeBytes {
				m.Entries = nil // the index stays, because Raft ignores the rejection of any other
			}
			f.sent[to] = sentEntries{last: sent.last, probed: true}
			return true
		}
		// Acknowledgements that came in one batch with a rejection have raised Match since Raft created the message.
		skipEntriesUpTo(m, max(sent.last, p.Match))
	}
	sent.last = max(sent.last, m.GetIndex()+uint64(len(m.GetEntries())))
	f.sent[to] = sent
	return true
}

// stepResponse passes a follower's response to an append to Raft. If a rejection makes Raft go back to an earlier
// index, the record of what the follower was sent is cleared, so that those entries may be sent again. Raft ignores an
// outdated rejection, and the record stays.
func (f *resendFilter) stepResponse(m *raftpb.Message) {
	from := katakv.ReplicaID(m.GetFrom())
	before, _ := f.raft.progress(from)
	// An acknowledgement from below the probed index is older than a snapshot that the follower has received since.
	// Raft would continue from it, and send what the snapshot contains again, or another snapshot. A response of
	// a later term must reach Raft whatever its index, since it deposes this leader.
	overtaken := before.State == tracker.StateProbe && m.GetIndex()+1 < before.Next
	if m.GetReject() || !overtaken || katakv.Term(m.GetTerm()) > f.raft.term {
		f.raft.step(m)
	}
	if !m.GetReject() {
		return
	}
	if after, _ := f.raft.progress(from); after.State != before.State || after.Next != before.Next {
		delete(f.sent, from)
	}
}

// Unreachable reports that the connection to a member broke, so that any message on it may be lost.
func (r *Replica) Unreachable(id katakv.ReplicaID) {
	delete(r.resends.sent, id)
	r.reportLoss(id)
}

// NotSent reports that the transport has refused a message from [Output]. Its entries may then be sent again. Earlier
// messages may still arrive, so their entries still count as sent.
func (r *Replica) NotSent(m *raftpb.Message) {
	to := katakv.ReplicaID(m.GetTo())
	if sent := r.resends.sent[to]; len(m.GetEntries()) > 0 && m.GetIndex() < sent.last {
		sent.last = m.GetIndex()
		r.resends.sent[to] = sent
	}
	r.reportLoss(to) // a leader wakes, and probes for what the member lacks
}

// reportLoss makes a leader look for what a member lacks.
func (r *Replica) reportLoss(id katakv.ReplicaID) {
	if r.raft.leads {
		r.quiescence.wake()
		r.StopStreaming(id)
	}
}

// StopStreaming makes a leader send a member no more entries until it responds. Entries for a frozen node would fill
// the buffers of its connection, and be lost with them when the connection times out.
func (r *Replica) StopStreaming(id katakv.ReplicaID) { r.raft.ReportUnreachable(uint64(id)) }

// skipEntriesUpTo removes the entries up to index from a Raft append, perhaps all of them. The last removed entry
// becomes the append's predecessor (Index and LogTerm), so a follower that lacks the skipped entries rejects it.
func skipEntriesUpTo(m *raftpb.Message, index uint64) {
	if index <= m.GetIndex() {
		return
	}
	n := min(index-m.GetIndex(), uint64(len(m.Entries)))
	last := m.Entries[n-1]
	m.Index, m.LogTerm, m.Entries = new(last.GetIndex()), new(last.GetTerm()), m.Entries[n:]
}

func entryBytes(entries []*raftpb.Entry) (n int) {
	for _, e := range entries {
		n += len(e.GetData()) + entryFramingBytes
	}
	return n
}
