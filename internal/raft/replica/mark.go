package replica

import (
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// Moments at which all shards can be restored together are found by two rounds of reads, in between which no shard may
// change. To make that likely, a leader proposes nothing from the first until the second. The moments are right whether
// it does so or not, so it stops whenever that could harm a client. See docs/decisions/0045.

const (
	// MaxHold is how long a leader holds back writes at most. In a data center, two round trips take less, and clients
	// hardly notice the delay.
	MaxHold = 20 * time.Millisecond
	// holdPause is the time between the beginnings of two holds. So several nodes that each want a moment do not stop
	// the shard.
	holdPause = 500 * time.Millisecond
)

// hold says until when this leader holds back writes, and from when on it may do so again.
type hold struct{ until, next time.Duration }

// holdWrites begins to hold back writes if the request asks for that. It returns the reply, which is valid once all
// entries in the log are applied. For any other request it returns nil.
func (r *Replica) holdWrites(req *Request, out *Output) *prepared {
	if len(req.Operations) != 1 || !internode.HoldsWrites(&req.Operations[0]) {
		return nil
	}
	if now := r.now().Monotonic; now >= r.hold.next {
		r.hold = hold{until: now + MaxHold, next: now + holdPause}
		for _, write := range r.proposals.queue {
			r.endHoldFor(write)
		}
		out.Held = append(out.Held, r.shard)
	}
	return &prepared{replies: []command.Reply{command.OKReply()}, index: r.nextIndex() - 1}
}

// endHoldFor ends the hold if it could make a write miss its deadline. The end of a hold may come late.
func (r *Replica) endHoldFor(write *Request) {
	if write.Until != 0 && write.Until < r.hold.until+MaxHold && !write.waits() {
		r.ResumeWrites()
	}
}

// ResumeWrites ends the hold if there is one. The core calls it after [MaxHold].
func (r *Replica) ResumeWrites() { r.hold.until = 0 }

// holdsWrites reports whether this leader holds back writes now, for a cut or for a snapshot.
func (r *Replica) holdsWrites() bool {
	return r.now().Monotonic < r.hold.until || r.freeze.allWrites && r.frozen()
}
