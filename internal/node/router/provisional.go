package router

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
)

var errNotConfirmed = katakv.Errorf(katakv.CodeUnknown,
	"the writes of this pipeline were not synced in time, and may or may not take effect: read before you retry")

// Provisional links consecutive batches of a pipeline that share a sync. They may get their replies before their
// entries are durable: see [replica.Request.Provisional]. The caller must not reveal any of those replies, or act on
// them, before [Provisional.Confirm] has succeeded.
type Provisional struct {
	// Answers counts the provisional answers of the shard.
	Answers int
	// Err is set once Confirm has failed. No further batch may be executed then.
	Err *katakv.Error
	// last is the latest entry on which replies depend; zero: all are confirmed.
	last katakv.Served
	// longReads counts the reads in a row that the shard has refused as too long.
	longReads int
}

// maxLongReads is after how many such reads no further one is tried. A single one may only have lacked cached counts.
const maxLongReads = 2

// Pending reports whether replies are unconfirmed. p may be nil.
func (p *Provisional) Pending() bool { return p != nil && p.last.Index != 0 }

func (p *Provisional) record(served katakv.Served) { p.Answers, p.last = p.Answers+1, served }

// Confirm waits until the entries are applied on which the replies depend, for about the request timeout at most. It
// returns p.Err. execute must fill in the replies of a batch.
func (p *Provisional) Confirm(execute func(Batch)) *katakv.Error {
	if p.Pending() && p.Err == nil {
		// Any read would do. This one uses no key, so it waits for no lock.
		calls := []Call{{Operation: internode.AskShardStatus(p.last.Shard)}}
		if execute(Batch{Calls: calls, Urgent: true, after: p.last.Index}); calls[0].Reply.Err != nil {
			p.Err = errNotConfirmed
		} else {
			p.last = katakv.Served{}
		}
	}
	return p.Err
}

// TryProvisional executes a batch that has a Provisional, unless it needs the applied state. After false, the caller
// must confirm the earlier writes, and execute the batch without it.
func (b *Batch) TryProvisional(execute func(Batch)) (answered bool) {
	p, reads := b.Provisional, b.Atomic == nil && !AnyWrites(b.Calls)
	if p.Err != nil || reads && p.longReads == maxLongReads || slices.ContainsFunc(b.Calls, b.needsAppliedState) {
		return false
	}
	if execute(*b); reads && b.Calls[0].Reply.NeedsLongRead() {
		p.longReads++
		return false
	}
	if reads {
		p.longReads = 0
	}
	return true
}

// needsAppliedState reports whether a leader cannot execute a call on its proposed entries. That includes a traced
// write, whose trace should show the sync.
func (b *Batch) needsAppliedState(call Call) bool {
	op := &call.Operation
	if op.Writes() {
		return b.Journey != nil
	}
	return op.NumKeys() == 0 && !keyspace.ReadsRange(op)
}

// markProvisional prepares a request of the batch for the local core. A forward needs no such marks: before another
// node can lead, a change of members is committed, and with it all entries that were answered provisionally.
func (b *Batch) markProvisional(request *replica.Request) {
	request.Provisional = b.Provisional.Pending() || b.Provisional != nil && request.Writes()
	request.After = b.after
}
