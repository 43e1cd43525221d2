package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
)

// Options apply to one call of [Evaluator.Execute].
type Options struct {
	// WriteRefusal, unless nil, is the error for every operation that writes. A transaction or script is refused as a
	// whole at its first write command; one that only reads is executed.
	WriteRefusal *katakv.Error
	// RefusesParticipants rejects new participants of cross-shard transactions, while something waits for all locks to
	// be released.
	RefusesParticipants bool
	// HeldForListing and AwaitsAllKeys do the same for a listing, and for a request that needs all keys. Those are
	// ordinary competitors, so the conflict has a priority. AwaitsAllKeys lets flushes pass, which would otherwise
	// reject each other.
	HeldForListing, AwaitsAllKeys bool
	// Yields lets the request stop between two operations once the evaluator is exhausted.
	Yields bool
	// DefersLongReads lets it stop at a read with a large reply, with [command.ErrLongRead].
	DefersLongReads bool
	// StopsLongReads is [Answers.StopLongReads] for a request that only reads. It also stops walks.
	StopsLongReads bool
	// Cached, unless nil, is what clients' commands read instead of the engine. A miss ends in [StopCold].
	Cached engine.Reader
	// Loader, unless nil, supplies Cached in the middle of a command with many arguments, once reads wait for the disk.
	Loader engine.Loader
	// Seed is that of the request's last warm-up, or zero.
	Seed Seed
}

// Stop says why [Evaluator.Execute] has returned.
type Stop uint8

// The reasons to stop. Operations without a reply have changed nothing.
const (
	// StopDone means that all operations were executed.
	StopDone Stop = iota
	// StopFull means that the rest needs another entry: the replies, the changes or the work have reached a limit. The
	// first operation only stops if earlier requests have changed much.
	StopFull
	// StopLocked means that the next operation must wait for [Result.Blocker].
	StopLocked
	// StopCold means that the next operation has missed [Options.Cached], and needs a [WarmUp].
	StopCold
	// StopRedirected means that the last reply makes the sender repeat its operation, across shards or as a long read.
	StopRedirected
)

// Result is the outcome of [Evaluator.Execute].
type Result struct {
	// Replies are those of the first operations, in order.
	Replies []command.Reply
	Stop    Stop
	// Blocker is set with [StopLocked].
	Blocker Blocker
	// Recalled is set if the last operation with a request id was a retry and got the stored reply.
	Recalled bool
}

// Blocked reports whether the next operation waits for something else than the next entry.
func (r *Result) Blocked() bool { return r.Stop == StopLocked || r.Stop == StopCold }

// Blocker is what an operation waits for. Unless a field says otherwise, it is a key that a transaction has locked:
// execute the operation again once [Evaluator.Releases] returns another number.
type Blocker struct {
	// Backlog is set for a write that [Evaluator.SetBacklog] holds back, and Reservation for a reserved key.
	Backlog, Reservation bool
	// AllKeys is set for a command that needs all keys of some slots, such as SCAN in a script.
	AllKeys bool
	// Until is the shard time of a scheduled participant, or zero. It should be executed again at exactly that time,
	// before any entry gets a later one.
	Until int64
}

// waitsFor returns what the refused command has met.
func (g *lockGuard) waitsFor() Blocker {
	b := Blocker{Backlog: g.blocker == backlogLock, Reservation: g.blocker == reservedLock, AllKeys: g.allKeys}
	if g.blocker == nil {
		b.Until = g.scheduledAt
	}
	return b
}

// maxEvaluatedReads is how many keys or subkeys an evaluator merges with its unapplied writes in about a millisecond.
const maxEvaluatedReads = 1024

// requestState is what an evaluator knows of the request that it is executing. It is zero between requests.
type requestState struct {
	Options
	// refusedForSpace is set once [Settings.Shortage] has refused an operation.
	refusedForSpace bool
	recalled        bool // for [Result.Recalled]
}

// Execute executes the operations of one request in order. The slices in ops must not change until Entry has returned.
// An error means that the state cannot be trusted: the node must stop.
func (e *Evaluator) Execute(ops []command.Operation, options Options) (Result, error) {
	m := &e.tx.meter
	e.request = requestState{Options: options}
	m.used = 0
	if options.StopsLongReads {
		m.subkeysLeft, m.limitsWalks = maxEvaluatedReads, true
	}
	if e.expiry != nil {
		e.expiry.sweep.NoteRequest(e.pending.state.Time, len(ops))
	}
	result, err := e.executeInOrder(ops)
	result.Recalled = e.request.recalled
	e.request = requestState{}
	m.subkeysLeft, m.limitsWalks = 0, false
	return result, err
}

// executeInOrder ends at the first operation that is to be repeated, because later ones must not overtake it.
func (e *Evaluator) executeInOrder(ops []command.Operation) (Result, error) {
	replies := make([]command.Reply, 0, len(ops))
	for i := range ops {
		// These limits never stop the first operation, so that a request makes progress.
		if i > 0 && e.endsRequest() {
			return Result{Replies: replies, Stop: StopFull}, nil
		}
		e.request.Seed.apply(&e.tx, i)
		var reply command.Reply
		if ops[i].Idempotent != nil {
			reply = e.executeIdempotent(&ops[i])
		} else {
			reply = e.tx.execute(&ops[i])
		}
		// On a nearly full disk, each operation's growth is measured separately, and once a write is refused, so are
		// the later writes of the request.
		if e.settings.Shortage != nil {
			e.pending.footprint = footprint{}
			isRefused := reply.Err != nil && reply.Err.Code == katakv.CodeReadOnly
			e.request.refusedForSpace = e.request.refusedForSpace || isRefused
		}
		if e.tx.failure != nil {
			return Result{}, fmt.Errorf("operation %d: %w", i, e.tx.failure)
		}
		switch reply.Err { // these refusals are not replies
		case errLocked:
			return Result{Replies: replies, Stop: StopLocked, Blocker: e.tx.locks.waitsFor()}, nil
		case errNotCached:
			return Result{Replies: replies, Stop: StopCold}, nil
		case errNoCapacity:
			return Result{Replies: replies, Stop: StopFull}, nil
		}
		replies = append(replies, reply)
		e.pending.operations++
		if reply.LacksSlots() || reply.Err == command.ErrLongRead {
			return Result{Replies: replies, Stop: StopRedirected}, nil
		}
	}
	return Result{Replies: replies}, nil
}

// endsRequest reports whether the request's further operations should wait for another entry.
func (e *Evaluator) endsRequest() bool {
	isLarge := e.Full() || e.pending.bytes > e.shard.Memory.pipelineBytes()
	mustYield := e.request.Yields && e.Exhausted()
	return isLarge || mustYield || e.overdraws()
}
