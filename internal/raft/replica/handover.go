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

// Handover ends the leadership of a replica on purpose.
type Handover struct {
	cfg        *Config
	raft       *raftNode
	lease      *Lease
	quiescence *quiescence

	// ticks counts the ticks since the present transfer of leadership began.
	ticks int
	// attemptTerm and attemptIndex are the term and the last index at the previous call of TransferTo.
	attemptTerm  katakv.Term
	attemptIndex uint64
}

// TransferTo starts to hand the leadership to a voter that keeps up with the log. It returns false if this replica does
// not lead, the target is not ready, or another transfer is under way.
func (h *Handover) TransferTo(target katakv.ReplicaID) bool {
	if !h.raft.leads || target == h.raft.id || !h.keepsUp(target) || h.raft.transferring() != 0 {
		return false
	}
	h.transfer(target)
	return true
}

// keepsUp reports whether a voter's log is close enough to the leader's for a quick leadership transfer, during which
// the shard accepts no writes. It records the log's end for the next call.
func (h *Handover) keepsUp(target katakv.ReplicaID) bool {
	last := h.raft.window.last()
	p, voter := h.raft.progress(target)
	// Under constant writes no follower ever has the whole log, so it is enough that it lags little and has all that
	// was there at the previous attempt. A follower with a stalled disk fails the second test.
	advances := h.attemptTerm == h.raft.term && p.Match >= h.attemptIndex && p.Match+maxTransferLagEntries >= last
	h.attemptTerm, h.attemptIndex = h.raft.term, last
	return h.raft.caughtUp(target) || voter && p.RecentActive && p.State == tracker.StateReplicate && advances
}

// TransferAway starts a leadership transfer to the recently active candidate with the longest log, the first among
// equals. It returns true also if a transfer is already under way, and false if this replica does not lead or no
// candidate has responded recently.
func (h *Handover) TransferAway(candidates []katakv.ReplicaID) bool {
	if !h.raft.leads {
		return false
	}
	if h.raft.transferring() != 0 {
		return true // a second call would only restart the transfer
	}
	var best katakv.ReplicaID
	var match uint64
	for _, id := range candidates {
		p, voter := h.raft.progress(id)
		if voter && p.RecentActive && p.Match > match {
			best, match = id, p.Match
		}
	}
	if best == 0 {
		return false
	}
	h.transfer(best)
	return true
}

// StepDown gives up the leadership without naming a successor, so the other members elect one.
func (h *Handover) StepDown() {
	h.quiescence.wake()
	h.lease.giveUp()
	// Raft has no call for this. But its leader steps down after a whole election timeout without answers, and no
	// answer arrives between these ticks.
	for range 2 * h.cfg.ElectionTicks {
		if h.raft.BasicStatus().RaftState == raft.StateLeader {
			h.raft.Tick()
		}
	}
}

// transfer starts Raft's transfer of the leadership to target.
func (h *Handover) transfer(target katakv.ReplicaID) {
	// The lease must end before Raft can send MsgTimeoutNow. Voters elect the target in spite of their grants, so it
	// could acknowledge writes while this replica still served reads from its older state.
	h.quiescence.wake()
	h.lease.giveUp()
	h.ticks = 0
	h.raft.TransferLeader(uint64(target))
}

// boundTransfer is called with each tick, and cancels a leadership transfer after transferTicks: the shard accepts no
// writes meanwhile, and the target, or the message to it, may be lost. If the target still comes to lead, that is as
// valid as any election.
func (h *Handover) boundTransfer() {
	if !h.raft.leads || h.raft.transferring() == 0 {
		return
	}
	if h.ticks++; h.ticks >= transferTicks {
		h.raft.TransferLeader(uint64(h.raft.id)) // a transfer to the leader itself cancels the one under way
	}
}
