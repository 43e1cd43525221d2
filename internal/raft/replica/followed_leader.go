package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Election decides when a replica votes and campaigns, so that it honors its node's lease grants.
type Election struct {
	cfg    *Config
	raft   *raftNode
	target *Members

	followed followedLeader
	// revoking is the term in which this replica led until it stepped down. It is zero again once there is another
	// leader.
	revoking katakv.Term
	// started counts the terms in which this replica has asked for votes, apart from transfers. The last is startedIn.
	started   uint64
	startedIn katakv.Term
}

// followedLeader is the leader whose append or heartbeat Raft accepted last. While this node's lease grant to that
// leader's node holds, this replica neither campaigns nor votes: leases depend on that. Raft cannot be asked for this
// leader, since it forgets its leader with any message of a later term.
//
// It is replaced by a leader of a later term. It ends with the grant, or when that leader itself says that it no longer
// leads.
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

// ackStamp says for which leader and term an acknowledgement counts, and in which series of this node's grants.
type ackStamp struct {
	leader katakv.ReplicaID
	term   katakv.Term
	series wire.GrantSeries
}

// seriesOf returns the series to send with a message; zero: none. Only acknowledgements of appends have one.
func (s *ackStamp) seriesOf(m *raftpb.Message) wire.GrantSeries {
	if m.GetType() != raftpb.MsgAppResp || m.GetReject() ||
		m.GetTo() != uint64(s.leader) || m.GetTerm() != uint64(s.term) {
		return wire.GrantSeries{}
	}
	return s.series
}

// recordLeader records the sender of an append or heartbeat as the followed leader, if Raft has just accepted it as
// leader. While this node's lease grant to that leader's node holds, this replica votes for no other. Vote requests
// that were withheld are dropped, since the leader is evidently alive.
func (e *Election) recordLeader(m *raftpb.Message) {
	leader, term := katakv.ReplicaID(m.GetFrom()), katakv.Term(m.GetTerm())
	if e.followed.leader != leader || e.followed.term != term {
		if s := e.raft.BasicStatus(); s.Lead != m.GetFrom() || s.GetTerm() != m.GetTerm() {
			return
		}
		e.followed.leader, e.followed.term = leader, term
	}
	e.followed.withheld = nil
}

// stopFollowing forgets the followed leader, so that this replica may vote and campaign again.
func (e *Election) stopFollowing() { e.followed.leader, e.followed.term = 0, 0 }

// Release makes this replica stop following a leader, because the grant to its node or its leadership has ended. It
// reports whether the replica followed that leader. Raft still remembers the leader; see [Election.ForgetLeader].
func (e *Election) Release(leader katakv.ReplicaID) bool {
	if e.followed.leader != leader {
		return false
	}
	e.stopFollowing()
	return true
}

// WithholdsVote reports whether a lease grant forbids this replica to vote and to campaign: the grant to the followed
// leader's node or, for a while after a start, any that the previous process may have given.
func (e *Election) WithholdsVote() bool { return e.cfg.Grants.OldGrantsMayHold() || e.boundByGrant() }

// boundByGrant reports whether this node's lease grant to the followed leader's node is in force.
func (e *Election) boundByGrant() bool {
	return e.followed.leader != 0 && e.cfg.Grants.Given(e.followed.leader) != (wire.GrantSeries{})
}

// fromGrantedLeader reports whether a message is from the followed leader, in its term, while the grant to its node
// holds.
func (e *Election) fromGrantedLeader(m *raftpb.Message) bool {
	f := &e.followed
	return uint64(f.leader) == m.GetFrom() && uint64(f.term) == m.GetTerm() && e.boundByGrant()
}

// currentStamp returns the leader, term and lease grant series under which this replica acknowledges appends now; zero
// if it follows no leader under a grant. The leader counts the grant toward its lease only after an acknowledgement
// with that series. An acknowledgement waits for the log sync, and may be sent after this replica has voted in a later
// term. So it must get its stamp before it waits.
func (e *Election) currentStamp() ackStamp {
	if e.followed.leader == 0 {
		return ackStamp{}
	}
	series := e.cfg.Grants.Given(e.followed.leader)
	if series == (wire.GrantSeries{}) {
		return ackStamp{}
	}
	s := e.raft.BasicStatus()
	if s.Lead != uint64(e.followed.leader) || s.GetTerm() != uint64(e.followed.term) {
		return ackStamp{}
	}
	return ackStamp{leader: e.followed.leader, term: e.followed.term, series: series}
}

// stepVote handles a vote or pre-vote request. While a lease grant forbids this replica to vote, the request is kept
// for later: the current leader may still serve reads under its lease.
func (e *Election) stepVote(m *raftpb.Message) {
	if !e.mayVote() {
		return
	}
	from := katakv.ReplicaID(m.GetFrom())
	// A leader that campaigns in a later term no longer leads.
	if m.GetTerm() > uint64(e.followed.term) && e.Release(from) {
		e.ForgetLeader()
	}
	// The target of a transfer may be answered in spite of the grant: the former leader has given up its lease.
	transfer := string(m.GetContext()) == campaignTransfer && !e.cfg.Grants.OldGrantsMayHold()
	if e.WithholdsVote() && !transfer {
		e.withhold(m)
		return
	}
	e.answerVote(m)
}

// answerVote lets Raft grant or reject a vote request that no lease grant holds back any more.
func (e *Election) answerVote(m *raftpb.Message) {
	if e.voteAfterRemoval(m) {
		return
	}
	e.raft.step(m)
	// If Raft refuses it because this replica's log goes further, this replica campaigns at once. The candidate that
	// the members agree on cannot win without this vote, and otherwise all would wait for Raft's timers. That includes
	// a pre-candidate, whose own requests may have been lost.
	s := e.raft.BasicStatus()
	last, lastTerm := e.lastEntry()
	ahead := lastTerm > m.GetLogTerm() || lastTerm == m.GetLogTerm() && last > m.GetIndex()
	switch {
	case !ahead || s.Lead != raft.None:
	case s.RaftState != raft.StateCandidate:
		e.Campaign()
	default:
		// The sender may have missed this candidate's request. A new campaign would void the votes under way, so the
		// request is repeated in the same term.
		e.request(raftpb.MsgVote, m.GetFrom(), s.GetTerm())
	}
}

// lastEntry returns the index and term of the last entry in the log.
func (e *Election) lastEntry() (index, term uint64) {
	index = e.raft.window.last()
	term, _ = e.raft.window.Term(index) // the window always knows the term of its last index
	return index, term
}

// request queues a request for a vote or pre-vote in a term, in addition to those that Raft creates.
func (e *Election) request(t raftpb.MessageType, to, term uint64) {
	last, lastTerm := e.lastEntry()
	e.raft.send(t, to, &raftpb.Message{Term: &term, Index: &last, LogTerm: &lastTerm})
}

// withhold keeps a request for a vote until this replica may vote. It replaces an earlier one of the same candidate.
func (e *Election) withhold(m *raftpb.Message) {
	list := slices.DeleteFunc(e.followed.withheld,
		func(kept *raftpb.Message) bool { return kept.GetFrom() == m.GetFrom() })
	e.followed.withheld = append(list, m)
}

// stepWithheld answers the vote requests that were held back by a lease grant, once the grant has ended. So a candidate
// need not wait for a timeout and ask again.
func (e *Election) stepWithheld() {
	if len(e.followed.withheld) == 0 || e.WithholdsVote() {
		return
	}
	for _, m := range takeAll(&e.followed.withheld) {
		e.answerVote(m)
	}
}

// stepTimeoutNow handles Raft's MsgTimeoutNow, which makes the target of a leadership transfer campaign at once. It is
// ignored shortly after a restart, while lease grants of the previous process may still be in force.
func (e *Election) stepTimeoutNow(m *raftpb.Message) {
	if e.cfg.Grants.OldGrantsMayHold() {
		return
	}
	// The followed leader has given up its lease for the rest of the term, so the grant to its node no longer binds
	// this replica. The grant itself stays, for the other shards.
	if katakv.ReplicaID(m.GetFrom()) == e.followed.leader && m.GetTerm() == uint64(e.followed.term) {
		e.stopFollowing()
	}
	e.raft.step(m)
}

// A leader that steps down while its node lives tells the other members. Otherwise they would honor their lease grant
// to its node, and elect nobody. The message is a MsgForgetLeader with the term that has ended. Raft never sees it.

// revoke notifies all voters that this replica has stepped down. Their lease grants are to its node, which is still
// alive, so without this revocation they would elect no successor. It is repeated with every tick until there is
// another leader. After a transfer there usually is one before the first tick.
func (e *Election) revoke() {
	if e.revoking == 0 {
		return
	}
	if e.raft.leader != 0 {
		e.revoking = 0
		return
	}
	for _, id := range e.raft.voters() {
		if id != uint64(e.raft.id) {
			e.raft.send(raftpb.MsgForgetLeader, id, &raftpb.Message{Term: new(uint64(e.revoking))})
		}
	}
}

// HandleRevocation handles m if it is a revocation: a former leader's notice that it has stepped down, which frees this
// replica to vote in spite of its lease grant. revokes reports whether m was such a message. vacant reports whether the
// shard now needs an election. A revocation from another replica than the followed leader, or of an earlier term, has
// no effect.
func (e *Election) HandleRevocation(m *raftpb.Message) (revokes, vacant bool) {
	if m.GetType() != raftpb.MsgForgetLeader || m.GetTo() != uint64(e.raft.id) {
		return false, false
	}
	if katakv.Term(m.GetTerm()) < e.followed.term || !e.Release(katakv.ReplicaID(m.GetFrom())) {
		return true, false
	}
	e.ForgetLeader()
	// If this replica has seen a later term, an election is already under way or over.
	return true, e.raft.BasicStatus().GetTerm() <= m.GetTerm()
}

// Campaign starts an election now, unless a lease grant forbids that or Raft refuses.
func (e *Election) Campaign() {
	if e.WithholdsVote() {
		return
	}
	_ = e.raft.Campaign() // an error means that it cannot campaign now
	s := e.raft.BasicStatus()
	if s.RaftState == raft.StateFollower {
		return
	}
	// Drop the withheld requests for votes: with two candidates, neither might win.
	e.followed.withheld = nil
	// A replica that has missed a change of members may be unable to win, while a new voter waits for it. That voter's
	// answer does not count here, but the request makes it campaign: see answerVote. A replica that has just won must
	// not ask, since its followers would conclude that it no longer leads, and stop honoring their lease grants.
	if s.RaftState != raft.StatePreCandidate {
		return
	}
	known := e.raft.voters()
	for _, id := range e.target.Voters {
		if !slices.Contains(known, uint64(id)) {
			e.request(raftpb.MsgPreVote, uint64(id), s.GetTerm()+1)
		}
	}
}

// countRequest counts the election to which a request for a vote belongs.
func (e *Election) countRequest(m *raftpb.Message) {
	term := katakv.Term(m.GetTerm())
	if term > e.startedIn && string(m.GetContext()) != campaignTransfer {
		e.started++
	}
	e.startedIn = max(e.startedIn, term)
}

// IsCandidate reports whether this replica is a candidate whose votes may still arrive. A majority has already said, in
// the pre-vote, that it would vote for it.
func (e *Election) IsCandidate() bool { return e.raft.BasicStatus().RaftState == raft.StateCandidate }

// ForgetLeader lets a follower vote and campaign although it has heard from its leader recently.
func (e *Election) ForgetLeader() {
	if !e.raft.leads {
		_ = e.raft.ForgetLeader() // fails only with Raft's lease-based reads, which are not used here
	}
}

// mayVote reports whether this replica may vote. One without state may only if a split should have created it, as a
// voter from the start: it has never acknowledged anything, so its empty log is correct. Only replicas with state
// campaign, so a candidate has everything from before the split. A learner is promoted only once it has state.
func (e *Election) mayVote() bool { return !e.raft.state.Meta().Empty() || e.target.IsVoter }

// hasLeft reports whether this replica has applied its own removal from the shard. The core deletes the
// replica only once the cluster map no longer names it; until then, candidates may ask it for votes.
func (e *Election) hasLeft() bool {
	conf := e.raft.conf()
	return len(conf.GetVoters()) > 0 && !slices.Contains(
		slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing(), conf.GetLearners()), uint64(e.raft.id))
}

// voteAfterRemoval lets a replica that has applied its own removal from the shard still vote for the remaining members,
// bypassing Raft. It reports whether it has granted the vote; otherwise Raft decides as usual.
func (e *Election) voteAfterRemoval(m *raftpb.Message) bool {
	// The candidate asks because it does not know of the removal yet. Raft would refuse, if the log here goes further
	// than the candidate's. That may be so for every member, and they would never elect a leader. So this replica votes
	// for any candidate that has everything that is applied here, as a majority of the members has. Such a candidate
	// knows at least of the joint configuration, in which the members' own votes decide. So this vote need not be
	// stored.
	meta := e.raft.state.Meta()
	behind := katakv.Term(m.GetLogTerm()) < meta.AppliedTerm ||
		katakv.Term(m.GetLogTerm()) == meta.AppliedTerm && katakv.Index(m.GetIndex()) < meta.Applied
	if !e.hasLeft() || behind {
		return false
	}
	answer := raftpb.MsgVoteResp
	if m.GetType() == raftpb.MsgPreVote {
		answer = raftpb.MsgPreVoteResp
	}
	e.raft.send(answer, m.GetFrom(), &raftpb.Message{Term: new(m.GetTerm())})
	return true
}

// filterQuiesceRequest removes an idle leader's request to quiesce (see quiesce.go) from its heartbeat, unless this
// node's lease grant to that leader's node is in force. The response then confirms nothing, and the leader keeps
// sending heartbeats. Without a grant this replica's timers run, and it would campaign against a quiesced leader.
func (e *Election) filterQuiesceRequest(m *raftpb.Message) {
	if len(m.GetContext()) > contextBytes && !e.fromGrantedLeader(m) {
		m.Context = nil
	}
}
