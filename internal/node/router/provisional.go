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
}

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

// MayBeProvisional reports whether the batch allows provisional replies, and a leader can execute it on entries that
// are not applied. A traced write is excluded, since its trace should show the sync.
func (b *Batch) MayBeProvisional() bool {
	return b.Provisional != nil && b.Provisional.Err == nil && !slices.ContainsFunc(b.Calls, func(call Call) bool {
		op := &call.Operation
		if op.Writes() {
			return b.Journey != nil
		}
		return op.NumKeys() == 0 && !keyspace.ReadsRange(op)
	})
}

// markProvisional prepares a request of the batch for the local core. A forward needs no such marks: before another
// node can lead, a change of members is committed, and with it all entries that were answered provisionally.
func (b *Batch) markProvisional(request *replica.Request) {
	request.Provisional = b.Provisional.Pending() || b.Provisional != nil && request.Writes()
	request.After = b.after
}
