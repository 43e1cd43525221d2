package simcheck

import (
	"fmt"

	"github.com/katakv/katakv"
)

// Durability checks that a replica's messages claim only what is on its disk: votes that it grants or asks for, entries
// that it acknowledges to a leader, and writes that are acknowledged to clients. It keeps a copy of what each replica
// has on disk. Disks survive crashes, so crashes need not be reported. The zero value is ready to use.
type Durability struct {
	disks map[Member]*disk
}

// disk is what one replica would find after a crash.
type disk struct {
	term  katakv.Term
	vote  katakv.ReplicaID
	votes map[katakv.Term]katakv.ReplicaID // all votes that were ever on it
	base  Position
	terms []katakv.Term // of the entries after base
	// reached is the highest index that the log ever had in each term, in this life.
	reached map[katakv.Term]katakv.Index
}

// Update is what one sync of the log made durable for one replica, atomically.
type Update struct {
	// Snapshot is set if the log starts again after a state received from another replica.
	Snapshot *Position

	// HardState reports whether Term, Vote and Commit are part of the update.
	HardState bool
	Term      katakv.Term
	Vote      katakv.ReplicaID
	Commit    katakv.Index

	// Entries replace all entries from the index of the first one on.
	Entries []Entry
}

// Synced records that an update is on disk. It must continue the log on disk and contain everything up to its commit
// index: a replica that finds less after a crash cannot start.
func (d *Durability) Synced(m Member, u Update) error {
	on := d.disk(m)
	if err := on.store(m, &u); err != nil {
		return err
	}
	if u.HardState && u.Commit > on.last() {
		return fmt.Errorf("%v stored commit index %d with a log up to index %d", m, u.Commit, on.last())
	}
	on.reached[on.term] = max(on.reached[on.term], on.last())
	return nil
}

// store applies an update to what is on disk, and checks that it continues that.
func (on *disk) store(m Member, u *Update) error {
	if u.HardState {
		if u.Term < on.term || u.Term == on.term && on.vote != 0 && u.Vote != on.vote {
			return fmt.Errorf("%v stored term %d with a vote for %v over term %d with a vote for %v",
				m, u.Term, u.Vote, on.term, on.vote)
		}
		on.storeVote(u.Term, u.Vote)
	}
	if u.Snapshot != nil {
		on.base, on.terms = *u.Snapshot, on.terms[:0]
	}
	if len(u.Entries) == 0 {
		return nil
	}
	first := u.Entries[0].Index
	if first <= on.base.Index || first > on.last()+1 {
		return fmt.Errorf("%v stored entries from index %d in a log of indexes %d to %d",
			m, first, on.base.Index+1, on.last())
	}
	on.terms = on.terms[:first-on.base.Index-1]
	for i := range u.Entries {
		if got := u.Entries[i].Index; got != on.last()+1 {
			return fmt.Errorf("%v stored index %d after index %d", m, got, on.last())
		}
		on.terms = append(on.terms, u.Entries[i].Term)
	}
	return nil
}

// storeVote records a term and the vote in it.
func (on *disk) storeVote(term katakv.Term, vote katakv.ReplicaID) {
	on.term, on.vote = term, vote
	if vote != 0 {
		on.votes[term] = vote
	}
}

// VoteGranted checks that m may say it granted its vote of a term to a candidate: the vote must be on the disk. If no
// vote of this term is, m must be in a later one: then it can never vote in this one again.
func (d *Durability) VoteGranted(m Member, term katakv.Term, to katakv.ReplicaID) error {
	on := d.disk(m)
	vote, cast := on.votes[term]
	if cast && vote != to || !cast && on.term <= term {
		return fmt.Errorf("%v granted its vote of term %d to %v, but has term %d with a vote for %v on disk",
			m, term, to, on.term, on.vote)
	}
	return nil
}

// VoteAsked checks that m may ask for votes in a term: it must have voted for itself.
func (d *Durability) VoteAsked(m Member, term katakv.Term) error {
	if on := d.disk(m); on.term < term || on.term == term && on.vote != m.Replica {
		return fmt.Errorf("%v asked for votes of term %d, but has term %d with a vote for %v on disk",
			m, term, on.term, on.vote)
	}
	return nil
}

// AppendAcknowledged checks that m may tell the leader of a term that it has the log up to an index. A later leader may
// already have replaced the end of the log, even in the same sync. Then m had the entries, and is in a later term by
// now. If the later entries were written first, the disk never had the replaced ones. That is safe, because no majority
// can have had them: otherwise the later leader would have them too.
func (d *Durability) AppendAcknowledged(m Member, term katakv.Term, index katakv.Index) error {
	on := d.disk(m)
	replaced := len(on.terms) > 0 && on.terms[len(on.terms)-1] > term
	if on.term < term || on.last() < index && (on.term == term || on.reached[term] < index && !replaced) {
		return fmt.Errorf("%v acknowledged index %d in term %d, but has term %d and a log up to index %d on disk",
			m, index, term, on.term, on.last())
	}
	return nil
}

// WriteAcknowledged checks that a write at an index may be acknowledged to a client: a majority of the voters must have
// the same entry there. A replica whose log starts after a later state has everything committed before.
func (d *Durability) WriteAcknowledged(shard katakv.ShardID, index katakv.Index, voters []katakv.ReplicaID) error {
	most := 0
	for i := range voters {
		term, known := d.termAt(Member{shard, voters[i]}, index)
		if !known {
			continue
		}
		same := 0
		for j := range voters {
			if another, known := d.termAt(Member{shard, voters[j]}, index); known &&
				(another == term || another == anyTerm || term == anyTerm) {
				same++
			}
		}
		most = max(most, same)
	}
	if most <= len(voters)/2 {
		return fmt.Errorf("%v: a write at index %d was acknowledged, "+
			"but no more than %d of the voters %v have the same entry on disk",
			shard, index, most, voters)
	}
	return nil
}

// anyTerm is the term of entries that a snapshot has replaced.
const anyTerm katakv.Term = 1<<64 - 1

// termAt returns the term of the entry that m has on disk at an index, and false if it has none.
func (d *Durability) termAt(m Member, index katakv.Index) (katakv.Term, bool) {
	on := d.disks[m]
	switch {
	case on == nil || index > on.last():
		return 0, false
	case index > on.base.Index:
		return on.terms[index-on.base.Index-1], true
	case index == on.base.Index:
		return on.base.Term, true
	default:
		return anyTerm, true
	}
}

func (d *Durability) disk(m Member) *disk {
	on := d.disks[m]
	if on == nil {
		if d.disks == nil {
			d.disks = map[Member]*disk{}
		}
		on = &disk{votes: map[katakv.Term]katakv.ReplicaID{}, reached: map[katakv.Term]katakv.Index{}}
		d.disks[m] = on
	}
	return on
}

func (on *disk) last() katakv.Index { return on.base.Index + katakv.Index(len(on.terms)) }

// Recovered checks what m found on its disk when it started, all of which is durable by now. That must be at least what
// was synced. anew means that m's state is outside its log, as after a crash between the installation of a snapshot and
// the log record for it: the log then starts again at the state. A log may be shorter than what was synced if its last
// entry is of a later term: a sync that did not finish has then replaced the rest.
func (d *Durability) Recovered(m Member, u Update, anew bool) error {
	on := d.disk(m)
	if u.Term < on.term || u.Term == on.term && on.vote != 0 && u.Vote != on.vote {
		return fmt.Errorf("%v recovered term %d with a vote for %v, but had term %d with a vote for %v on disk",
			m, u.Term, u.Vote, on.term, on.vote)
	}
	last := u.Snapshot.Index + katakv.Index(len(u.Entries))
	end := u.Snapshot.Term
	if n := len(u.Entries); n > 0 {
		end = u.Entries[n-1].Term
	}
	if was, known := d.termAt(m, last); !anew && last < on.last() && !(known && was < end) {
		return fmt.Errorf("%v recovered a log up to index %d, but had it up to index %d on disk", m, last, on.last())
	}
	*on = disk{votes: on.votes, reached: map[katakv.Term]katakv.Index{}}
	return d.Synced(m, u)
}
