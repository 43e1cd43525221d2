package replica

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv"
)

// Request is a sequence of operations from one caller for one shard. They are executed in order, and accepted or
// refused together. Exactly one [Completion] answers a request. Until then it must not be changed, except for its Leg
// and WriteRefusal.
type Request struct {
	Shard      katakv.ShardID
	Operations []command.Operation
	// Read is the consistency that the caller wants if no operation writes. The zero value asks the leader.
	Read katakv.Consistency
	// Index is the index that must be applied before a read at LevelSession is answered.
	Index katakv.Index
	// Provisional allows a [Completion.Provisional]. Its reads see all proposed entries too, or are refused with
	// [command.ErrLongRead] if they need the applied state.
	Provisional bool
	// After delays a strong read.
	After Barrier
	// Until is the deadline for proposing writes, by the core's clock: later they are refused, unless they are in the
	// log already. For an operation that waits for elements it is the end of the wait. Zero: none.
	Until time.Duration
	// Waited is how long ago a write was first submitted, if it was refused as overdue since. It goes ahead of those
	// that have come later.
	Waited time.Duration
	// arrived is the time by which a write is queued.
	arrived time.Duration
	// Leg records, for KATA JOURNEY, what happens to the request here until it is completed; nil: it is not traced.
	Leg *journey.Leg
	// Cancels is an earlier request whose client has gone. A request with this field has no other purpose, and gets no
	// answer.
	Cancels *Request
	// WriteRefusal is set by the core if the shard accepts no writes. It is the reply to each operation that writes,
	// while the others are executed: see [kv.Options.WriteRefusal].
	WriteRefusal *katakv.Error
	// needsLeader is set once a read has met a key that may have expired since the last entry, or that is locked: see
	// [LongRead.NeedsLeader].
	needsLeader bool
	// deferrals counts how often such a read was evaluated, and then continued as a long read.
	deferrals uint8
	// warmUps counts how often the request has left the core as a [WarmUp]. warming is set until it is back.
	warmUps uint8
	warming bool
	warmth  kv.Warmth
	seed    kv.Seed
	// fitsInto is the shard's range of slots, once the request is known to need no others. A split replaces that range.
	fitsInto *slot.Range
	// reserved is set once a write has waited for a reserved key.
	reserved bool
	// indexed is set once a write has had to wait for search indexes.
	indexed bool
	// scheduledAt is the shard time for which a scheduled participant waits, or zero.
	scheduledAt int64
	// cancelled is set if the client of a read has gone, or no longer waits for elements.
	cancelled bool
	// wait is the request's last wait for elements, by which Cancel finds it; nil if it has not waited.
	wait *wait
	// blockedAt is when a blocking command was first evaluated, in milliseconds since 1970, as in tickets.
	blockedAt int64
	// detained is set while it waits for a lock, a ticket or a later entry, and so is in no queue of blocked clients.
	// It keeps its place ahead of tickets meanwhile.
	detained bool
	// Caller belongs to the submitter. The completion returns it unchanged.
	Caller any
}

// Writes reports whether any operation must go through the log. Reads in the same request then go through the log too,
// so that each sees exactly the writes before it.
func (r *Request) Writes() bool {
	for i := range r.Operations {
		if r.Operations[i].Writes() {
			return true
		}
	}
	return false
}

// MayRead reports whether some operation only reads, or may turn out to, like a script or a transaction.
func (r *Request) MayRead() bool {
	return slices.ContainsFunc(r.Operations, func(op command.Operation) bool {
		return !op.Writes() || op.MayHaveScripts()
	})
}

// Internal reports whether all writes of the request are the cluster's own bookkeeping, which even a read-only or
// standby cluster accepts. Loading scripts and functions counts as that. Search index definitions do not: they are
// client data, although they are stored in an internal database.
func (r *Request) Internal() bool {
	for i := range r.Operations {
		if op := &r.Operations[i]; op.Writes() && !op.Internal && (!slot.Internal(op.DB) || op.DB == slot.Indexes) {
			return false
		}
	}
	return true
}

// EndsTransactions reports whether the request only has steps of transactions over several slots.
func (r *Request) EndsTransactions() bool {
	return !slices.ContainsFunc(r.Operations, func(op command.Operation) bool { return !txn.IsStep(&op) })
}

// Searches reports whether the request consists of [internode.Search] operations.
func (r *Request) Searches() bool {
	return len(r.Operations) > 0 && internode.IsSearch(&r.Operations[0])
}

// Bytes returns the size of all operations.
func (r *Request) Bytes() int {
	n := 0
	for i := range r.Operations {
		n += r.Operations[i].Bytes()
	}
	return n
}

// Completion answers a request.
type Completion struct {
	Request *Request
	// Index is the shard's applied index that the replies reflect. With Err it is zero, unless the request has waited
	// for elements until then.
	Index katakv.Index
	// Provisional is set if the entries up to Index are only proposed. No client may get the replies before a read
	// with that index as [Request.After] has succeeded.
	Provisional bool
	// Consistency is that of the replies, and Age an upper bound of their age; see [katakv.Served].
	Consistency katakv.Level
	Age         time.Duration
	// Replies holds one reply for each operation, unless Err is set.
	Replies []command.Reply
	// Err is set if the whole request is refused. Its code says whether the operations may take effect.
	Err *katakv.Error
}
