package replica

import (
	"time"

	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
)

// A restore point of all shards is found by two rounds of reads, between which no shard may change. To make that
// likely, a leader proposes nothing from the first round until the second: it holds writes. Restore points are correct
// without that, so a hold ends whenever it could harm a client. See docs/internals/protocols.md.

const (
	// MaxHold is how long a leader holds back writes at most. In a data center, two round trips take less, and clients
	// hardly notice the delay.
	MaxHold = 20 * time.Millisecond
	// holdPause is the time between the beginnings of two holds. So several nodes that each want a restore point do not
	// stop the shard.
	holdPause = 500 * time.Millisecond
)

// WritePause decides when a leader holds back writes: for a restore point, or for a consistent snapshot (freeze.go).
type WritePause struct {
	cfg       *Config
	raft      *raftNode
	proposals *proposals

	hold   hold
	freeze freeze
}

// hold says until when this leader holds back writes, and from when on it may do so again.
type hold struct{ until, next time.Duration }

// holdWrites handles the first round of a restore point: the leader stops proposing writes for at most MaxHold, so that
// its index is probably unchanged in the second round. It does not pause again within holdPause, but still replies. The
// reply is released once the whole current log is applied. For any other request it returns nil.
func (p *WritePause) holdWrites(req *Request, out *Output) *prepared {
	if len(req.Operations) != 1 || !internode.HoldsWrites(&req.Operations[0]) {
		return nil
	}
	if now := p.cfg.now().Monotonic; now >= p.hold.next {
		p.hold = hold{until: now + MaxHold, next: now + holdPause}
		for _, write := range p.proposals.queue {
			p.endHoldFor(write)
		}
		out.Held = append(out.Held, p.raft.shard)
	}
	return &prepared{replies: []command.Reply{command.OKReply()}, index: p.raft.nextIndex() - 1}
}

// endHoldFor ends the hold if it could make a write miss its deadline. The end of a hold may come late.
func (p *WritePause) endHoldFor(write *Request) {
	if write.Until != 0 && write.Until < p.hold.until+MaxHold && !write.waits() {
		p.ResumeWrites()
	}
}

// ResumeWrites ends the hold if there is one. The core calls it after [MaxHold].
func (p *WritePause) ResumeWrites() { p.hold.until = 0 }

// holdsWrites reports whether this leader holds back writes now, for a restore point or a consistent snapshot.
func (p *WritePause) holdsWrites() bool {
	return p.cfg.now().Monotonic < p.hold.until || p.freeze.allWrites && p.frozen()
}
