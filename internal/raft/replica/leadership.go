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
	return Leadership{Shard: r.shard, Term: r.term, Leader: r.leader, Leads: r.leads}
}

// noteLeadership takes over what Raft knows of the leader. If this replica has lost its leadership, it refuses the
// requests that only a leader may answer.
func (r *Replica) noteLeadership(out *Output) {
	s := r.raft.BasicStatus()
	term, leader := katakv.Term(s.GetTerm()), katakv.ReplicaID(s.Lead)
	leads := s.RaftState == raft.StateLeader
	if term == r.term && leader == r.leader && leads == r.leads {
		return
	}
	r.RenewTicket()
	r.endEvaluating()
	lost, ended := r.leads && (!leads || term != r.term), r.term
	r.term, r.leader, r.leads = term, leader, leads
	if leads {
		r.clocks.beginTerm()
	}
	out.Leaderships = append(out.Leaderships, r.Leadership())
	if lost {
		r.refuseUnproposed(out)
	}
	r.reads.restart()
	r.Wake()
	r.sendChecksum()
	if leads {
		r.stopFollowing()
		r.audit.lastVerdict = internode.Verdict{}
		r.updateVerdict()
		r.lease = newLease()
		r.members.proposed, r.members.decided = false, 0
		r.members.lastAtChange = katakv.Index(r.window.last())
		return
	}
	r.refuseQuestions()
	r.state.ForgetTraces()
	if lost {
		r.handover.revoking = ended
	}
}

// notLeader returns the error that sends a request to the leader. The request had no effect.
func (r *Replica) notLeader() *katakv.Error {
	return katakv.Errorf(katakv.CodeNotLeader, "%v of %v does not lead, leader %v: ask there", r.id, r.shard, r.leader)
}

// Campaign starts an election now, unless it cannot be won or a promise forbids it. The requests for votes that were
// withheld are then dropped: with two candidates, neither might win.
func (r *Replica) Campaign() {
	if r.WithholdsVote() {
		return
	}
	_ = r.raft.Campaign() // an error means that it cannot campaign now
	if r.raft.BasicStatus().RaftState != raft.StateFollower {
		r.followed.withheld = nil
	}
}

// IsCandidate reports whether this replica is a candidate whose votes may still arrive. A majority has already said, in
// the pre-vote, that it would vote for it.
func (r *Replica) IsCandidate() bool { return r.raft.BasicStatus().RaftState == raft.StateCandidate }

// ForgetLeader lets a follower vote and campaign although it has heard from its leader recently.
func (r *Replica) ForgetLeader() {
	if !r.leads {
		_ = r.raft.ForgetLeader() // fails only with Raft's lease-based reads, which are not used here
	}
}

// onlyCommit reports whether an append only tells the commit index to a follower that is sent entries as they come.
// Such an append is not sent, since the next append or heartbeat contains the commit index too. That saves a message
// and its answer for nearly every entry of a shard that is not busy. Followers apply the entry one heartbeat later.
//
// The first commit of a term is sent at once: clients of the former leader wait for it, because only the log tells the
// outcome of their writes.
func (r *Replica) onlyCommit(m *raftpb.Message) bool {
	return len(m.GetEntries()) == 0 && !r.probes && r.current() && r.replicating(katakv.ReplicaID(m.GetTo()))
}

// replicating reports whether a member is sent entries as they come. Otherwise Raft still looks for the end of its log,
// or sends it a snapshot.
func (r *Replica) replicating(id katakv.ReplicaID) bool {
	p, _ := r.progress(id)
	return p.State == tracker.StateReplicate
}

// CanCatchUpByLog reports whether a voter can catch up with the log alone, without a snapshot.
func (r *Replica) CanCatchUpByLog(id katakv.ReplicaID) bool {
	p, voter := r.progress(id)
	return voter && p.State != tracker.StateSnapshot
}

// caughtUp reports whether a voter was heard recently, is sent entries as they come, and has all of them.
func (r *Replica) caughtUp(target katakv.ReplicaID) bool {
	p, voter := r.progress(target)
	return voter && p.RecentActive && p.State == tracker.StateReplicate && p.Match >= r.window.last()
}

// progress returns how far a member's log reaches, as far as this leader knows, and whether it is a voter. For replicas
// that are no members it returns zero values.
func (r *Replica) progress(member katakv.ReplicaID) (found tracker.Progress, voter bool) {
	r.raft.WithProgress(func(id uint64, kind raft.ProgressType, p tracker.Progress) {
		if id == uint64(member) {
			found, voter = p, kind == raft.ProgressTypePeer
		}
	})
	return found, voter
}
