package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// Progress checks that the state of a replica never goes back: not while it runs, and after a restart not behind what
// was durable. In each state applied <= commit <= last. The zero value is ready to use.
type Progress struct {
	members map[Member]*memberProgress
}

// ReplicaState is the Raft state of a replica.
type ReplicaState struct {
	Term                  katakv.Term
	Vote                  katakv.ReplicaID
	Commit, Applied, Last katakv.Index
}

// memberProgress is the durable state of a replica, and the state last seen.
type memberProgress struct {
	durable, seen ReplicaState
}

// Observed checks m's current state.
func (p *Progress) Observed(m Member, now ReplicaState) error {
	mirror := p.member(m)
	if err := checkState(m, "now", now, "had", mirror.seen); err != nil {
		return err
	}
	mirror.seen = now
	return nil
}

// DurableLog records the term, vote and commit index on m's disk.
func (p *Progress) DurableLog(m Member, term katakv.Term, vote katakv.ReplicaID, commit katakv.Index) error {
	mirror := p.member(m)
	now := ReplicaState{Term: term, Vote: vote, Commit: commit, Applied: mirror.durable.Applied}
	return mirror.store(m, now)
}

// DurableState records up to which index the effects of the log are on m's disk.
func (p *Progress) DurableState(m Member, applied katakv.Index) error {
	mirror := p.member(m)
	now := mirror.durable
	now.Applied = applied
	return mirror.store(m, now)
}

func (mirror *memberProgress) store(m Member, now ReplicaState) error {
	if err := checkNotBack(m, "on disk", now, "had there", mirror.durable); err != nil {
		return err
	}
	mirror.durable = now
	return nil
}

// Stopped records that m's node has ended. What was not durable may be lost, even m itself, which is then created
// again.
func (p *Progress) Stopped(m Member) {
	mirror := p.member(m)
	mirror.seen = mirror.durable
}

// Restarted checks m's state after a restart. What was not durable may be lost. The commit index may be that of the
// replica's state.
func (p *Progress) Restarted(m Member, now ReplicaState) error {
	mirror := p.member(m)
	if err := checkState(m, "after a restart", now, "had on disk", mirror.durable); err != nil {
		return err
	}
	mirror.seen = now
	return nil
}

func checkState(m Member, when string, now ReplicaState, had string, before ReplicaState) error {
	if now.Applied > now.Commit || now.Commit > now.Last {
		return fmt.Errorf("%v has %s applied index %d, commit index %d, last index %d: "+
			"they must not decrease in this order",
			m, when, now.Applied, now.Commit, now.Last)
	}
	return checkNotBack(m, when, now, had, before)
}

// checkNotBack returns an error if any part of a replica's state is behind an earlier one. when and had describe the
// two states.
func checkNotBack(m Member, when string, now ReplicaState, had string, before ReplicaState) error {
	var what string
	switch {
	case now.Term < before.Term:
		what = "term"
	case now.Term == before.Term && before.Vote != 0 && now.Vote != before.Vote:
		what = "vote"
	case now.Commit < before.Commit:
		what = "commit index"
	case now.Applied < before.Applied:
		what = "applied index"
	default:
		return nil
	}
	return fmt.Errorf("%v went back on its %s: %s %v, %s %v", m, what, when, now, had, before)
}

// String returns "term 3 (vote r7), commit 12, applied 11, last 14".
func (s ReplicaState) String() string {
	return fmt.Sprintf("term %d (vote %v), commit %d, applied %d, last %d", s.Term, s.Vote, s.Commit, s.Applied, s.Last)
}

func (p *Progress) member(m Member) *memberProgress {
	mirror := p.members[m]
	if mirror == nil {
		if p.members == nil {
			p.members = map[Member]*memberProgress{}
		}
		mirror = &memberProgress{}
		p.members[m] = mirror
	}
	return mirror
}
