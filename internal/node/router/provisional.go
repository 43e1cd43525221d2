package router

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/kv"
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
	// SkipsExecutor is set once the executor has given up on a batch. It probably would on the next ones too.
	SkipsExecutor bool
	// last is the latest entry on which replies depend; zero: all are confirmed.
	last katakv.Served
}

// Pending reports whether replies are unconfirmed. p may be nil.
func (p *Provisional) Pending() bool { return p != nil && p.last.Index != 0 }

func (p *Provisional) record(served katakv.Served) { p.Answers, p.last = p.Answers+1, served }

// Confirm waits until the entries are applied on which the replies depend, for about the request timeout at most. It
// returns p.Err. With keys, it only waits until the applied state is current for those, and replies may stay pending.
// execute must fill in the replies of a batch.
func (p *Provisional) Confirm(keys kv.KeyFilter, execute func(Batch)) *katakv.Error {
	if p.Pending() && p.Err == nil {
		// Any read would do. This one uses no key, so it waits for no lock.
		calls := []Call{{Operation: internode.AskShardStatus(p.last.Shard)}}
		execute(Batch{Calls: calls, Urgent: true, after: replica.Barrier{Index: p.last.Index, Keys: keys}})
		if calls[0].Reply.Err != nil {
			p.Err = errNotConfirmed
		} else if keys == nil {
			p.last = katakv.Served{}
		}
	}
	return p.Err
}

// Execute fills in the replies of a batch, provisionally if it allows that and the shard can. route must fill in those
// of the batch that it gets.
func (b *Batch) Execute(route func(Batch)) {
	if b.Provisional == nil || !b.TryProvisional(route) && b.EndProvisional(route) {
		route(*b)
	}
}

// EndProvisional prepares a batch that reads the applied state: it waits for the provisional writes before it. If that
// fails, it refuses the batch and returns false.
func (b *Batch) EndProvisional(route func(Batch)) (ok bool) {
	err := b.Provisional.Confirm(nil, route)
	if err != nil {
		b.Refuse(err)
		return false
	}
	b.Provisional = nil
	return true
}

// TryProvisional executes a batch that has a Provisional, unless it needs the applied state. After false, the caller
// must confirm the earlier writes, and execute the batch without it.
func (b *Batch) TryProvisional(execute func(Batch)) (answered bool) {
	if b.Provisional.Err != nil || slices.ContainsFunc(b.Calls, b.needsAppliedState) {
		return false
	}
	execute(*b)
	return b.Atomic != nil || AnyWrites(b.Calls) ||
		!slices.ContainsFunc(b.Calls, func(call Call) bool { return call.Reply.NeedsLongRead() })
}

// needsAppliedState reports whether a leader cannot execute a call on its proposed entries. That includes a traced
// write, whose trace should show the sync.
func (b *Batch) needsAppliedState(call Call) bool {
	op := &call.Operation
	if op.Writes() {
		return b.Journey != nil
	}
	return op.NumKeys() == 0 && !op.MayHaveScripts() && !keyspace.ReadsRange(op)
}

// markProvisional prepares a request of the batch for the local core. A forward needs no such marks: before another
// node can lead, a change of members is committed, and with it all entries that were answered provisionally.
func (b *Batch) markProvisional(request *replica.Request) {
	request.Provisional = b.Provisional.Pending() || b.Provisional != nil && request.Writes()
	request.After = b.after
}
