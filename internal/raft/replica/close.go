package replica

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/store/kv"
)

// Close answers everything that is pending: proposed writes have an unknown outcome, other requests had no effect.
func (r *Replica) Close(out *Output) { r.shutDown("the node is shutting down", out) }

// Destroy does the same as Close, and deletes the replica's state. No method may be called after it. Do not destroy a
// replica while a snapshot is being installed: the engine would keep what it is about to install.
func (r *Replica) Destroy(out *Output) error {
	invariant.Check(!r.Snapshots.installing, "%v: replica %v is destroyed while a snapshot is installed",
		r.raft.shard, r.raft.id)
	r.shutDown("the replica has left the shard", out)
	r.Retention.close(out)
	out.Leaderships = append(out.Leaderships, Leadership{Shard: r.raft.shard, Term: r.raft.term, Left: true})
	return kv.Destroy(r.cfg.Engine, r.raft.state)
}

// shutDown shuts the replica down: it refuses all pending requests, and releases the Raft and engine snapshots that it
// holds. why is part of the error for proposed writes.
func (r *Replica) shutDown(why string, out *Output) {
	r.raft.leads = false
	r.refuseAll(why, out)
	r.Snapshots.drop()
	r.Snapshots.closeView()
	r.Audit.closeView()
	r.pins.dropAll()
	r.trace.endPass(out)
}

// refuseAll withdraws the read lease and fails every pending request. Reads and unproposed writes had no effect, and
// are sent to another leader. Proposed writes may still commit, so they get CodeUnknown, with why in the message.
func (r *Replica) refuseAll(why string, out *Output) {
	r.Lease.withdrawReadLease()
	r.refuseUnproposed(out)
	for _, q := range r.reads.pending.all() {
		out.refuse(q.Request, r.raft.notLeader())
	}
	err := katakv.Errorf(katakv.CodeUnknown, "%s; the write may or may not take effect: read before you retry", why)
	out.Completions = r.writes.proposals.refuseAll(err, out.Completions)
}

// refuseUnproposed answers with CodeNotLeader the requests that certainly had no effect, so that they are retried on
// the next leader: writes that are queued or wait for locks, blocked clients, and reads that only a leader may answer.
// Proposed writes stay until the log decides their outcome.
func (r *Replica) refuseUnproposed(out *Output) {
	r.writes.unblock()
	for _, req := range r.writes.proposals.queue {
		out.refuse(req, r.raft.notLeader())
	}
	out.Completions = r.writes.refuseWaits(r.raft.notLeader(), out.Completions)
	for _, q := range r.reads.pending.leaderLost() {
		out.refuse(q.Request, r.raft.notLeader())
	}
	r.writes.proposals.queue = nil
}

// Quarantine permanently marks this replica's state as corrupt, after an audit has found that its checksum differs.
// From then on it refuses all requests and sends no snapshots. Its log is still correct: so it votes, acknowledges
// entries, and leads if it must, until another replica has the same log.
func (r *Replica) Quarantine(out *Output) {
	if r.raft.quarantined {
		return
	}
	r.raft.quarantined = true
	r.refuseAll("an audit found the leader's state corrupt", out)
	r.Lease.ResetReadLease()
}
