package replica

import (
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// The sender of a write may give it up and send it again, while a proposed write may take effect long after that. So a
// leader proposes no write that can no longer be answered in time, or that no majority would receive.

const overdueText = " did not get to the write in time; nothing was changed: try again later"

// Overdue returns the refusal of a write that a shard's leader could not propose before [Request.Until].
func Overdue(shard katakv.ShardID) *katakv.Error {
	return katakv.Errorf(katakv.CodeClusterDown, "%v%s", shard, overdueText)
}

// IsOverdue reports whether an error, which may come from another node, was made by [Overdue].
func IsOverdue(err *katakv.Error) bool { return strings.HasSuffix(err.Message, overdueText) }

// refuseOverdue refuses the queued writes whose deadline for being proposed has passed.
func (r *Replica) refuseOverdue() {
	if len(r.proposals.queue)+len(r.blocked.requests) == 0 {
		return
	}
	now := r.now().Monotonic
	refuse := func(req *Request) bool {
		over := req.Until != 0 && now >= req.Until && !req.waits() // a request that waits for elements gets a nil reply
		if over && req.reserved {
			r.answered = append(r.answered, Completion{Request: req, Err: txn.ErrReserved})
		} else if over {
			r.answered = append(r.answered, Completion{Request: req, Err: Overdue(r.shard)})
		}
		req.reserved = req.reserved && !over
		return over
	}
	r.proposals.queue = slices.DeleteFunc(r.proposals.queue, refuse)
	r.blocked.requests = slices.DeleteFunc(r.blocked.requests, refuse)
}

// longSilence is how long after its node's promise has run out a member counts as silent. When processors are busy, a
// node is suspected later than that. But to refuse a queued write costs little, while a proposed one may take effect in
// addition to its retry.
const longSilence = 750 * time.Millisecond

// refuseUnheard refuses all queued writes while the leader hears from no majority. The outcome of proposed writes is
// unknown then. Their callers are told so once the nodes of the other members are suspected.
func (r *Replica) refuseUnheard() {
	if len(r.proposals.queue)+len(r.blocked.requests)+r.waits.left > 0 && !r.hearsMajority(r.silent) {
		r.unblock()
		for _, req := range r.proposals.queue {
			r.answered = append(r.answered, Completion{Request: req, Err: katakv.Errorf(katakv.CodeTryAgain,
				"the leader of %v cannot reach a majority; nothing was changed: try again later", r.shard)})
		}
		r.answered = r.refuseWaits(katakv.Errorf(katakv.CodeTryAgain,
			"the leader of %v cannot reach a majority: wait elsewhere", r.shard), r.answered)
		clear(r.proposals.queue)
		r.proposals.queue = r.proposals.queue[:0]
	}
	if len(r.proposals.numbered) > 0 && !r.hearsMajority(r.promises.Suspects) {
		err := katakv.Errorf(katakv.CodeUnknown,
			"%v cannot reach a majority; the write may or may not take effect: read before you retry", r.shard)
		r.answered = r.proposals.refuseAll(err, r.answered)
	}
}

// CheckMajority makes a leader find out now whether a majority still answers it, if too many members are suspected.
// Raft checks that only once in an election timeout, which is long after a pause of this process. So Raft gets all
// ticks of one timeout at once.
func (r *Replica) CheckMajority() {
	if r.leads && !r.hearsMajority(r.promises.Suspects) {
		for range r.cfg.ElectionTicks {
			r.raft.Tick()
		}
	}
}

// silent reports whether the node of a member is suspected, or has promised before but not for longSilence.
func (r *Replica) silent(member katakv.ReplicaID) bool {
	last, promised := r.promises.Received()[r.promises.Node(member)]
	return promised && r.now().Monotonic-last.Until > longSilence || r.promises.Suspects(member)
}

// hearsMajority reports whether a majority of voters, in both halves of a joint configuration, is not lost. lost says
// which members are.
func (r *Replica) hearsMajority(lost func(katakv.ReplicaID) bool) bool {
	conf := r.state.Meta().ConfState
	return r.hears(conf.GetVoters(), lost) && r.hears(conf.GetVotersOutgoing(), lost)
}

// hears reports whether a majority of one half of a configuration is not lost. An empty half needs none.
func (r *Replica) hears(voters []uint64, lost func(katakv.ReplicaID) bool) bool {
	heard := 0
	for _, id := range voters {
		if member := katakv.ReplicaID(id); member == r.id || !lost(member) {
			heard++
		}
	}
	return len(voters) == 0 || 2*heard > len(voters)
}
