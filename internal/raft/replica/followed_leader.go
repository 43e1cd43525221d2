package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// followedLeader is the leader whose append or heartbeat Raft accepted last. While this node's promise to that leader's
// node holds, this replica neither campaigns nor votes: leases depend on that. Raft cannot be asked for this leader,
// since it forgets its leader with any message of a later term.
//
// It is replaced by a leader of a later term. It ends with the promise, or when that leader itself says that it no
// longer leads.
type followedLeader struct {
	leader katakv.ReplicaID // zero: none
	term   katakv.Term
	// withheld are the requests for votes that arrived since the leader's last message, the latest of each candidate.
	// The next message of the leader clears them: a candidate that had only lost the leader for a moment does not ask
	// again, and would take a late refusal for the answer to its next request.
	withheld []*raftpb.Message
}

// campaignTransfer is the context by which Raft marks requests for votes from the target of a transfer.
const campaignTransfer = "CampaignTransfer"

// stamp says for which leader and term an acknowledgement counts, and in which session of this node's promise.
type stamp struct {
	leader  katakv.ReplicaID
	term    katakv.Term
	session wire.Session
}

// sessionOf returns the session to send with a message; zero: none. Only acknowledgements of appends have one.
func (s *stamp) sessionOf(m *raftpb.Message) wire.Session {
	if m.GetType() != raftpb.MsgAppResp || m.GetReject() ||
		m.GetTo() != uint64(s.leader) || m.GetTerm() != uint64(s.term) {
		return wire.Session{}
	}
	return s.session
}

// noteLeaderMessage records the sender of an append or heartbeat as the followed leader, after Raft has handled the
// message.
func (r *Replica) noteLeaderMessage(m *raftpb.Message) {
	leader, term := katakv.ReplicaID(m.GetFrom()), katakv.Term(m.GetTerm())
	if r.followed.leader != leader || r.followed.term != term {
		if s := r.raft.BasicStatus(); s.Lead != m.GetFrom() || s.GetTerm() != m.GetTerm() {
			return
		}
		r.followed.leader, r.followed.term = leader, term
	}
	r.followed.withheld = nil
}

// stopFollowing forgets the followed leader, so that this replica may vote and campaign again.
func (r *Replica) stopFollowing() { r.followed.leader, r.followed.term = 0, 0 }

// Release makes this replica stop following a leader, because the promise to its node or its leadership has ended. It
// reports whether the replica followed that leader. Raft still remembers the leader; see [Replica.ForgetLeader].
func (r *Replica) Release(leader katakv.ReplicaID) bool {
	if r.followed.leader != leader {
		return false
	}
	r.stopFollowing()
	return true
}

// WithholdsVote reports whether a promise forbids this replica to vote and to campaign: that to the followed leader's
// node or, for a while after a start, any that this node gave before.
func (r *Replica) WithholdsVote() bool {
	if r.promises.Quiet() {
		return true
	}
	return r.keepsPromise()
}

// keepsPromise reports whether this node's promise to the followed leader's node holds.
func (r *Replica) keepsPromise() bool {
	return r.followed.leader != 0 && r.promises.Given(r.followed.leader) != (wire.Session{})
}

// isFollowedWithPromise reports whether a message is from the followed leader, in its term, while the promise to its
// node holds.
func (r *Replica) isFollowedWithPromise(m *raftpb.Message) bool {
	f := &r.followed
	return uint64(f.leader) == m.GetFrom() && uint64(f.term) == m.GetTerm() && r.keepsPromise()
}

// currentStamp returns the stamp for acknowledgements that are created now. An acknowledgement waits for the disk, and
// may be sent after this replica has voted in a later term. So it must get its stamp before it waits.
func (r *Replica) currentStamp() stamp {
	if r.followed.leader == 0 {
		return stamp{}
	}
	session := r.promises.Given(r.followed.leader)
	if session == (wire.Session{}) {
		return stamp{}
	}
	s := r.raft.BasicStatus()
	if s.Lead != uint64(r.followed.leader) || s.GetTerm() != uint64(r.followed.term) {
		return stamp{}
	}
	return stamp{leader: r.followed.leader, term: r.followed.term, session: session}
}

// stepVote handles a request for a vote, or keeps it for later. If it comes from the followed leader, with a later
// term, that leader no longer leads. If it comes from the target of a transfer, it may be answered in spite of the
// promise, since the former leader has given up its lease.
func (r *Replica) stepVote(m *raftpb.Message) {
	if !r.mayVote() {
		return
	}
	from := katakv.ReplicaID(m.GetFrom())
	if m.GetTerm() > uint64(r.followed.term) && r.Release(from) {
		r.ForgetLeader()
	}
	transfer := string(m.GetContext()) == campaignTransfer && !r.promises.Quiet()
	if r.WithholdsVote() && !transfer {
		r.withhold(m)
		return
	}
	r.answerVote(m)
}

// answerVote lets Raft decide about a vote. If Raft refuses it because this replica's log goes further, this replica
// campaigns at once. The candidate that the members agree on cannot win without this vote, and otherwise all would wait
// for Raft's timers. That includes a pre-candidate, whose own requests may have been lost.
func (r *Replica) answerVote(m *raftpb.Message) {
	if r.voteAfterRemoval(m) {
		return
	}
	r.step(m)
	s := r.raft.BasicStatus()
	if s.RaftState != raft.StateCandidate && s.Lead == raft.None && r.outruns(m) {
		r.Campaign()
	}
}

// outruns reports whether this replica's log goes further than a candidate's.
func (r *Replica) outruns(candidate *raftpb.Message) bool {
	last := r.window.last()
	term, err := r.window.Term(last)
	return err == nil &&
		(term > candidate.GetLogTerm() || (term == candidate.GetLogTerm() && last > candidate.GetIndex()))
}

// withhold keeps a request for a vote until this replica may vote. It replaces an earlier one of the same candidate.
func (r *Replica) withhold(m *raftpb.Message) {
	list := slices.DeleteFunc(r.followed.withheld,
		func(kept *raftpb.Message) bool { return kept.GetFrom() == m.GetFrom() })
	r.followed.withheld = append(list, m)
}

// stepWithheld answers the withheld requests for votes once this replica may vote again.
func (r *Replica) stepWithheld() {
	if len(r.followed.withheld) == 0 || r.WithholdsVote() {
		return
	}
	votes := r.followed.withheld
	r.followed.withheld = nil
	for _, m := range votes {
		r.answerVote(m)
	}
}

// stepTimeoutNow handles the message that makes the target of a transfer campaign. It ends the promise to the sender if
// that is the followed leader, which has given up its lease for the rest of the term.
func (r *Replica) stepTimeoutNow(m *raftpb.Message) {
	if r.promises.Quiet() {
		return
	}
	if katakv.ReplicaID(m.GetFrom()) == r.followed.leader && m.GetTerm() == uint64(r.followed.term) {
		r.stopFollowing()
	}
	r.step(m)
}

// A leader that steps down while its node lives tells the other members. Otherwise they would keep their promise to its
// node, and elect nobody. The message is a MsgForgetLeader with the term that has ended. Raft never sees it.

// revoke tells all voters that this replica no longer leads. It does so with every tick until there is another leader.
// After a transfer there usually is one before the first tick.
func (r *Replica) revoke() {
	if r.handover.revoking == 0 {
		return
	}
	if r.leader != 0 {
		r.handover.revoking = 0
		return
	}
	for _, id := range r.voters() {
		if id != uint64(r.id) {
			r.replies = append(r.replies, &raftpb.Message{
				Type: raftpb.MsgForgetLeader.Enum(), From: new(uint64(r.id)), To: new(id),
				Term: new(uint64(r.handover.revoking)),
			})
		}
	}
}

// revoked stops following a leader that says it no longer leads. It reports whether another replica should campaign,
// which is not so if this one has seen a later term.
func (r *Replica) revoked(m *raftpb.Message) bool {
	term, leader := katakv.Term(m.GetTerm()), katakv.ReplicaID(m.GetFrom())
	if term < r.followed.term || !r.Release(leader) {
		return false
	}
	r.ForgetLeader()
	return r.raft.BasicStatus().GetTerm() <= uint64(term)
}

// Revokes handles m if it is a leader's message that it no longer leads. revokes says whether it was, and vacant
// whether another replica should campaign.
func (r *Replica) Revokes(m *raftpb.Message) (revokes, vacant bool) {
	if m.GetType() != raftpb.MsgForgetLeader || m.GetTo() != uint64(r.id) {
		return false, false
	}
	return true, r.revoked(m)
}
