package router

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/journey"
	"github.com/katakv/katakv/internal/node/coordinator"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// The router owns the coordinator of transactions over several slots. It carries out the coordinator's requests as
// batches of its own, whose operations each name their slot. The coordinator repeats what may be repeated.

// Atomic makes the calls of a batch one transaction, whose keys may be in any slots and databases.
type Atomic struct {
	// Watched are keys whose revisions must be the given ones, or else nothing is executed.
	Watched []txn.WatchedIn
	// Idempotent is the request id of the transaction; nil: it has none. The operations have none of their own.
	Idempotent *command.Idempotent
	// Followed is [coordinator.Transaction.Followed].
	Followed bool
	// Reserved is set if the caller has reserved keys of the transaction; see [coordinator.Transaction.Reserved].
	Reserved bool
	// Alone keeps the transaction from sharing its commit with others.
	Alone bool
	// Encoding is set for reads that are too large for the shards. The executor runs them, and encodes their replies.
	Encoding command.Encoding
	// Division is [coordinator.Transaction.Division].
	Division *coordinator.Division
	// Changed and Err are set by the router. Changed means that a watched key had another revision: nothing was
	// executed, and the calls have no replies. Err is the error of the whole transaction; then it is also the reply to
	// each call.
	Changed bool
	Err     *katakv.Error
	// Stopped is the call, if any, whose script was killed or has timed out. It must not run again.
	Stopped *Call
}

// transactions connects the router with its coordinator.
type transactions struct {
	coordinator  *coordinator.Coordinator
	availability availability
	// answered are the batches of the router's own that have all their replies.
	answered []*Batch
	// delayed is a decision that waits for the next batch, for MaxDecisionDelay at most.
	delayed *coordinator.Request
	// boot is the time by the clock that also runs while the machine is suspended.
	boot time.Duration
}

// Coordinates reports whether the router has unfinished transactions over several slots. Then it needs SetBootTime
// before each call.
func (r *Router) Coordinates() bool { return r.transactions.coordinator.Busy() }

// SetBootTime sets the time by the clock of [Batch.Received].
func (r *Router) SetBootTime(boot time.Duration) { r.transactions.boot = boot }

// Transactions returns what the coordinator counts.
func (r *Router) Transactions() coordinator.Stats { return r.transactions.coordinator.Stats() }

// Conflicts returns the keys for which transactions have competed most.
func (r *Router) Conflicts() []coordinator.Conflict { return r.transactions.coordinator.Conflicts() }

// beginTransaction hands a client's atomic batch to the coordinator, which runs it as a two-phase commit across shards.
// It sets the transaction's deadlines.
func (r *Router) beginTransaction(b *Batch) {
	r.trace.received(b)
	// The coordinator also needs the time by the clock that runs during suspend. The arrival may advance it.
	r.transactions.boot = max(r.transactions.boot, b.Received)
	alone := b.Atomic.Alone || b.Journey != nil || b.hasLargeReplies()
	t := &coordinator.Transaction{
		Watched: b.Atomic.Watched, Idempotent: b.Atomic.Idempotent, Caller: b, Followed: b.Atomic.Followed,
		Alone: alone, Provisional: b.Provisional != nil, Division: b.Atomic.Division,
		RepeatUntil: r.now + r.deadlines.timeout, Deadline: r.now + r.deadlines.timeout, Reserved: b.Atomic.Reserved,
	}
	t.Commands = make([]command.Operation, 0, len(b.Calls))
	for i := range b.Calls {
		t.Commands = append(t.Commands, b.Calls[i].Operation)
	}
	if t.Idempotent == nil { // no attempt may start after the client could have timed out and retried
		t.RepeatUntil = r.now + ProposeTimeout(r.deadlines.timeout)
	} else {
		r.cluster.topology.CompleteRetention(t.Idempotent)
	}
	r.setCoordinatorTime()
	m := r.cluster.topology.Map
	// With a change log, prepares carry the number of writing shards, by which CDC links a transaction's changes.
	r.transactions.coordinator.CountsWriters = m.KeptHistoryBytes() > 0
	r.transactions.coordinator.Start(r.cluster.self, t)
}

// TakeOver takes over the cross-shard transactions that local replicas have reported as unfinished for too long,
// because their coordinator may be lost. now is as in Tick, boot as in SetBootTime.
func (r *Router) TakeOver(now, boot time.Duration, transactions []replica.Unfinished) {
	r.now, r.transactions.boot = now, boot
	r.setCoordinatorTime()
	for _, t := range transactions {
		r.transactions.coordinator.TakeOver(t)
	}
}

func (r *Router) setCoordinatorTime() { r.transactions.coordinator.SetTime(r.now, r.transactions.boot) }

// coordinate drives the transaction coordinator: it passes on the shards' answers, delivers finished transactions to
// their clients, and routes new requests. It loops, because routing can answer a request at once, for example with an
// error.
func (r *Router) coordinate() {
	t := &r.transactions
	r.setCoordinatorTime()
	for {
		answered := t.answered
		t.answered = nil
		for _, b := range answered {
			r.requestAnswered(b)
		}
		fx := t.coordinator.Effects()
		if len(answered)+len(fx.Requests)+len(fx.Done) == 0 {
			return
		}
		for _, done := range fx.Done {
			r.endTransaction(done)
		}
		for _, request := range fx.Requests {
			// This commit decision waits briefly, to share log entries with the prepares of the next transaction.
			if request.MayWait && t.delayed == nil {
				t.delayed, r.out.Delayed = request, request
			} else {
				r.beginRequest(request)
			}
		}
	}
}

// MaxDecisionDelay is how long a decision waits for the next transaction of its lane. It covers the round trip to a
// nearby client. Meanwhile the keys stay locked for the clients of other nodes.
const MaxDecisionDelay = 2 * time.Millisecond

// SendDelayed sends the decision of [Effects.Delayed], unless a later batch has already done so.
func (r *Router) SendDelayed(request *coordinator.Request) {
	if request != nil && request == r.transactions.delayed {
		r.transactions.delayed = nil
		r.beginRequest(request)
	}
}

// beginRequest routes a request of the transaction coordinator, with prepares or later steps, to the shards as an
// internal batch. Prepares inherit the earliest proposal deadline of their clients. They are not sent if one of those
// clients may have given up, and retried elsewhere.
func (r *Router) beginRequest(request *coordinator.Request) {
	b := &Batch{request: request, Calls: make([]Call, len(request.Operations)), Received: r.transactions.boot}
	limitsReplies := r.limitsReplies(request)
	for i := range request.Operations {
		b.Calls[i].Operation = request.Operations[i]
		b.Calls[i].Operation.LimitsReplies = limitsReplies
	}
	if t := request.Awaited(); t != nil && len(t.Members) == 0 {
		b.Journey = t.Caller.(*Batch).Journey
	}
	if request.Provisional() {
		b.Provisional = new(Provisional) // not the client's, who may get an answer before this batch does
	}
	if t := request.Transaction; t != nil {
		clients := t.Clients()
		b.Client = &transactionClients{r, clients}
		for _, m := range clients { // the earliest deadline counts
			if outer := m.Caller.(*Batch); outer.Urgent {
				b.Received = 0
			} else if m.Idempotent == nil && outer.Received != 0 {
				b.Received = min(b.Received, outer.Received+m.Delay)
			}
		}
	}
	r.admission.clients++
	r.begin(b) // bypasses admission control: other requests wait for the transaction's locks
}

// transactionClients are the clients of an attempt, which may get their answers before a request has ended.
type transactionClients struct {
	router *Router
	all    []*coordinator.Transaction
}

// Gone reports whether any of them has its answer, or may have given up. Each has its own time for that, so the batch
// of the attempt is stale from the start.
func (c *transactionClients) Gone() bool {
	return slices.ContainsFunc(c.all, func(t *coordinator.Transaction) bool {
		b, waits := t.Caller.(*Batch)
		if !waits {
			return true
		}
		// Received also covers the time before the batch reached the router.
		receivedLongAgo := b.Received != 0 && c.router.transactions.boot-b.Received >= StaleTime
		isStale := receivedLongAgo || c.router.now >= b.staleAt
		return isStale && b.Abandoned()
	})
}

// requestAnswered passes the shards' replies to a prepare or a later step back to the transaction coordinator. For
// prepares, it first records the log indexes in the clients' sessions and traces, because the coordinator may answer
// those clients at once.
func (r *Router) requestAnswered(b *Batch) {
	replies := make([]command.Reply, len(b.Calls))
	for i := range b.Calls {
		replies[i] = b.Calls[i].Reply
	}
	if t := b.request.Transaction; t != nil {
		if t.Caller != nil {
			r.trace.prepares(b)
		}
		r.recordPrepares(append(t.Clients(), t.Merged...), b) // a group has no merged transactions
	}
	r.transactions.coordinator.Healthy = r.deadlines.healthy()
	r.transactions.coordinator.Answered(b.request, replies)
}

// recordPrepares records, in the sessions and calls of a transaction's clients, the log indexes at which the shards
// have logged its prepares. A later read at these indexes finds the keys locked or changed, so it cannot miss the
// transaction. Clients that have been answered already are skipped.
func (r *Router) recordPrepares(clients []*coordinator.Transaction, prepares *Batch) {
	var served []katakv.Served
	for i := range prepares.Calls {
		if s := prepares.Calls[i].Served; s.Index != 0 {
			served = addServed(served, s)
		}
	}
	for _, t := range clients {
		b, waits := t.Caller.(*Batch)
		if !waits {
			continue
		}
		for i := 0; i < len(served) && b.Session != nil; i++ {
			b.Session.See(served[i])
			b.Session.SeeEpoch(r.cluster.topology.Map.Epoch)
		}
		if prepares.Provisional.Pending() {
			b.Provisional.record(prepares.Provisional.last)
		}
		for i := range b.Calls {
			b.Calls[i].ServedByShard = slices.Clip(served)
		}
	}
}

// addServed adds a shard's log index to a list with one entry for each shard, and keeps the higher of two indexes.
func addServed(all []katakv.Served, s katakv.Served) []katakv.Served {
	for i := range all {
		if all[i].Shard == s.Shard {
			all[i].Index = max(all[i].Index, s.Index)
			return all
		}
	}
	return append(all, s)
}

// SetResult copies the outcome of a cross-shard transaction into its atomic batch: the replies, an error for all calls,
// or only the flag that a watched key has changed.
func (b *Batch) SetResult(t *coordinator.Transaction) {
	if b.Atomic.Changed = t.Changed; t.Changed {
		return
	}
	if t.Err != nil {
		b.Refuse(t.Err)
		return
	}
	for i := range b.Calls {
		b.Calls[i].Reply = t.Replies[i]
	}
}

// endTransaction gives a client the result of its transaction.
func (r *Router) endTransaction(t *coordinator.Transaction) {
	b := t.Caller.(*Batch)
	t.Caller = nil
	b.SetResult(t)
	if t.Err == coordinator.ErrNoMemory && len(b.Calls) > 0 {
		b.Dropped, b.Calls[0].JoinedBytes = true, b.fragmentBytes
	}
	r.admission.answered()
	if t.Err == nil && !t.Changed {
		b.Journey.Record(r.now, journey.Step{Kind: journey.Committed, Node: r.cluster.self})
	}
	b.Journey.End(r.now, journey.Step{Kind: journey.Answered, Node: r.cluster.self})
	r.out.Done = append(r.out.Done, b)
}
