package replica

import (
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/katakv/katakv"
)

// transferTicks is how many ticks a transfer may take. The shard accepts no writes meanwhile. A target that has every
// entry needs two disk syncs to lead, which take some hundred milliseconds on a busy machine. With less time it would
// still campaign, against the next target. Raft's own limit is a whole election timeout.
const transferTicks = 5

// maxTransferLagEntries is how far the target of a transfer may lag in a busy shard: what one or two syncs make up for.
const maxTransferLagEntries = 32

// handover is the end of this replica's leadership.
type handover struct {
	// ticks counts the ticks since the present transfer of leadership began.
	ticks int
	// revoking is the term in which this replica led until it stepped down. It is zero again once there is another
	// leader.
	revoking katakv.Term
	// attemptTerm and attemptIndex are the term and the last index at the previous call of TransferTo.
	attemptTerm  katakv.Term
	attemptIndex uint64
}

// TransferTo starts to hand the leadership to a voter that keeps up with the log. It returns false if this replica does
// not lead, the target is not ready, or another transfer is under way.
func (r *Replica) TransferTo(target katakv.ReplicaID) bool {
	if !r.leads || target == r.id || !r.keepsUp(target) || r.transferring() != 0 {
		return false
	}
	r.transfer(target)
	return true
}

// keepsUp reports whether a voter can take over quickly. Under constant writes no follower ever has the whole log, so
// it is enough that it lags little and has all that was there at the previous attempt. One with a stalled disk has not.
func (r *Replica) keepsUp(target katakv.ReplicaID) bool {
	h, last := &r.handover, r.window.last()
	p, voter := r.progress(target)
	advances := h.attemptTerm == r.term && p.Match >= h.attemptIndex && p.Match+maxTransferLagEntries >= last
	h.attemptTerm, h.attemptIndex = r.term, last
	return r.caughtUp(target) || voter && p.RecentActive && p.State == tracker.StateReplicate && advances
}

// TransferAway starts to hand the leadership to the candidate with the longest log, the first among equals. It returns
// false if this replica does not lead or has heard from no candidate recently.
func (r *Replica) TransferAway(candidates []katakv.ReplicaID) bool {
	if !r.leads {
		return false
	}
	if r.transferring() != 0 {
		return true // a second call would only restart the transfer
	}
	var best katakv.ReplicaID
	var match uint64
	for _, id := range candidates {
		p, voter := r.progress(id)
		if voter && p.RecentActive && p.Match > match {
			best, match = id, p.Match
		}
	}
	if best == 0 {
		return false
	}
	r.transfer(best)
	return true
}

// StepDown gives up the leadership without naming a successor, so the other members elect one.
func (r *Replica) StepDown() {
	r.Wake()
	r.giveUpLease()
	// Raft has no call for this. But its leader steps down after a whole election timeout without answers, and no
	// answer arrives between these ticks.
	for range 2 * r.cfg.ElectionTicks {
		if r.raft.BasicStatus().RaftState == raft.StateLeader {
			r.raft.Tick()
		}
	}
}

func (r *Replica) transfer(target katakv.ReplicaID) {
	r.Wake()
	r.giveUpLease()
	r.handover.ticks = 0
	r.raft.TransferLeader(uint64(target))
}

// transferring returns the target of the transfer that is under way; zero: there is none.
func (r *Replica) transferring() katakv.ReplicaID {
	return katakv.ReplicaID(r.raft.BasicStatus().LeadTransferee)
}

// boundTransfer cancels a transfer that takes too long: its target, or the message to it, may be lost. If the target
// still comes to lead, that is as valid as any election.
func (r *Replica) boundTransfer() {
	if !r.leads || r.transferring() == 0 {
		return
	}
	if r.handover.ticks++; r.handover.ticks >= transferTicks {
		r.raft.TransferLeader(uint64(r.id)) // a transfer to the leader itself cancels the one under way
	}
}
