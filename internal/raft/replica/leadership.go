package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// Leadership returns what the replica knows of its shard's leader.
func (r *Replica) Leadership() Leadership {
	return Leadership{Shard: r.raft.shard, Term: r.raft.term, Leader: r.raft.leader, Leads: r.raft.leads}
}

// updateLeadership adopts the term and leader that Raft knows, reports a change in out, and resets everything that
// belongs to one leadership. A replica that has lost its leadership refuses the requests that only a leader may answer,
// and begins to notify the voters that it has stepped down.
func (r *Replica) updateLeadership(out *Output) {
	s := r.raft.BasicStatus()
	term, leader := katakv.Term(s.GetTerm()), katakv.ReplicaID(s.Lead)
	leads := s.RaftState == raft.StateLeader
	if term == r.raft.term && leader == r.raft.leader && leads == r.raft.leads {
		return
	}
	// This runs before the messages of the pass are sent. So the read lease is gone before this replica's vote can
	// elect another leader. Its own vote is part of its lease, and no grant protects that one.
	r.Lease.ResetReadLease()
	r.writes.endEvaluating()
	lost, ended := r.raft.leads && (!leads || term != r.raft.term), r.raft.term
	r.raft.term, r.raft.leader, r.raft.leads = term, leader, leads
	if leads {
		r.clocks.beginTerm()
	}
	out.Leaderships = append(out.Leaderships, r.Leadership())
	if lost {
		r.refuseUnproposed(out)
		r.pins.dropAll()
	}
	// A read index round that was addressed to the previous leader may never be answered.
	r.reads.pending.restart()
	r.quiescence.wake()
	r.Audit.sendChecksum()
	if leads {
		r.Election.stopFollowing()
		r.Audit.lastVerdict = internode.Verdict{}
		r.Audit.updateVerdict()
		r.Lease.beginTerm()
		r.Retention.beginTerm()
		// A membership change of an earlier leadership is no longer awaited. Removed replicas are kept until an entry
		// after the present end of the log is applied: see membersKnown.
		r.members.proposed, r.members.decided = false, 0
		r.members.lastAtChange = katakv.Index(r.raft.window.last())
		return
	}
	r.reads.refuseIndexRequests()
	r.raft.state.ForgetAccessStats()
	if lost {
		r.Election.revoking = ended
	}
}

// onlyCommit reports whether an append only tells the commit index to a follower that is sent entries as they come.
// Such an append is not sent, since the next append or heartbeat contains the commit index too. That saves a message
// and its answer for nearly every entry of a shard that is not busy. Followers apply the entry one heartbeat later.
//
// The first commit of a term is sent at once: clients of the former leader wait for it, because only the log tells the
// outcome of their writes.
func (r *Replica) onlyCommit(m *raftpb.Message) bool {
	return len(m.GetEntries()) == 0 && !r.probes && r.raft.termApplied() &&
		r.raft.replicating(katakv.ReplicaID(m.GetTo()))
}

// CanCatchUpByLog reports whether a member is a voter that can catch up from the log alone, without a snapshot.
func (r *Replica) CanCatchUpByLog(id katakv.ReplicaID) bool {
	p, voter := r.raft.progress(id)
	return voter && p.State != tracker.StateSnapshot
}
