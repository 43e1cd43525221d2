package coordinator

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// Transaction is what a client wants to take effect as a whole. The coordinator fills in the result.
type Transaction struct {
	// Commands are executed in order, each in its database. Each has a key or is a [keyspace.FlushRange].
	Commands []command.Operation
	// Watched are keys whose revisions must be the given ones, or else nothing is executed.
	Watched []txn.WatchedIn
	// Idempotent is the request id of the whole transaction; nil: it has none.
	Idempotent *command.Idempotent
	// No attempt begins after RepeatUntil. The client has its answer at Deadline at the latest. The coordinator moves
	// both while the transaction waits for others that commit, in all by Delay.
	RepeatUntil, Deadline, Delay time.Duration
	// Followed is set if the caller expects to start another transaction on these keys right after this one.
	Followed bool
	// Reserved starts the transaction ahead of earlier ones on its keys, which may be waiting for its reservations.
	Reserved bool
	// Alone keeps the transaction from being merged or grouped with others; see merge.go and group.go.
	Alone bool
	// Provisional is set if the caller confirms by itself that the prepares are durable. It implies Alone.
	Provisional bool
	// Division, unless nil, is that of Commands and Watched. It requires Alone.
	Division *Division
	// Caller is opaque data of the code that has started the transaction.
	Caller any

	// Replies has one reply for each command, unless a watched key has Changed, or Err is set.
	Replies []command.Reply
	Changed bool
	Err     *katakv.Error
	// Merged are the transactions whose commands follow this one's own, until it is answered.
	Merged []*Transaction
	// Members is set if the transaction is a group, which the coordinator has made. A group has no Caller.
	Members []*Transaction

	shares  []share  // of the latest attempt
	attempt *attempt // the one under way; nil: the next one waits until repeatAt
	repeats uint64
	// digest is [txn.Participant.Digest].
	digest uint64
	// since is when the deadlines were set, and contended is set once the transaction has waited for another.
	since     time.Duration
	contended bool
	// rivalsFlushes gives the transaction the rank of a flush; see priority.go.
	rivalsFlushes bool
	// extensions counts how often the deadlines were restarted because an attempt was slow.
	extensions int
	// repeatAt is when the next attempt begins.
	repeatAt time.Duration
	// doubtful is set once an earlier attempt may have taken effect. From then on no error may say that nothing has.
	doubtful bool
	answered bool
	// setsAbsent is set for an MSETNX; see msetnx.go.
	setsAbsent bool
	place      place
	// bytes is the size of all commands, if the transaction may be merged or grouped with others.
	bytes int
	// grouped is set while it waits for a group or is a member of one. ungrouped keeps it out of further groups.
	grouped, ungrouped bool
}

// Request has operations for shards, which may go to their leaders all at once. The replies go to
// [Coordinator.Answered].
type Request struct {
	Operations []command.Operation
	// Transaction is set if the operations are its prepares, which must not be repeated after an unknown outcome. It is
	// nil for the later steps: those release locks, and should not wait behind other requests.
	Transaction *Transaction
	// MayWait is set for steps that should briefly wait for the prepares of the next transaction, to share their log
	// entries. No later request may overtake them.
	MayWait bool

	attempt *attempt
}

// Provisional reports whether the answers may come before the operations are durable. That is so for the prepares of a
// [Transaction.Provisional], and for the steps that apply it, which a takeover would repeat. An abort must be durable,
// or a takeover could commit what the client was told has failed.
func (r *Request) Provisional() bool {
	return r.attempt.provisional && (r.attempt.phase == preparing || r.attempt.phase == applying)
}

// Awaited returns the transaction whose client waits for the replies, or nil.
func (r *Request) Awaited() *Transaction { return r.attempt.transaction }

// Effects is what the caller must do. It belongs to the receiver.
type Effects struct {
	// Requests go to the leaders of shards, in order.
	Requests []*Request
	// Done transactions have their result.
	Done []*Transaction
}

// Stats counts transactions since the start.
type Stats struct {
	Committed uint64
	// Repeated counts the attempts after the first.
	Repeated uint64
	// Waited counts the transactions that have waited for an earlier one of this node with the same key.
	Waited uint64
	// Unfinished is how many attempts the coordinator has not finished yet.
	Unfinished int
	// UnfinishedBytes is the estimated memory of their commands, which shards execute after the client's reply.
	UnfinishedBytes int
}

// Coordinator is the state machine. See the package comment.
type Coordinator struct {
	// CountsWriters makes prepares carry [txn.Participant.Writers].
	CountsWriters bool
	// Healthy is set while no node is suspected or overloaded. Slow attempts are then repeated after RepeatUntil too.
	Healthy bool
	// Overtime is how long after its Deadline a transaction still waits for an attempt that is under way.
	Overtime time.Duration
	// Placement is needed to form groups; nil: none are formed.
	Placement Placement

	homeOf func(katakv.Slot) katakv.Slot

	self   katakv.NodeID
	number uint64 // of the last attempt
	// now is the time for deadlines. boot also runs while the machine is suspended: it measures how long other nodes
	// have waited.
	now, boot time.Duration

	// waiting are the transactions whose clients wait, and some that are answered, by the time of their start.
	waiting []*Transaction
	// paused are the attempts with steps to send again.
	paused []*attempt
	// cleanup collects the steps that delete the records of finished attempts; nil if there are none.
	cleanup *attempt
	// takenOver are the transactions that this node finishes for lost coordinators.
	takenOver map[txn.ID]bool

	// lastUsers has, by the hash of a key, the newest transaction that uses it; see queue.go.
	lastUsers map[uint32]*Transaction
	// convoy is the newest transaction of the convoy, or nil; see convoy.go.
	convoy *Transaction
	// enqueued counts the transactions that have entered the queue.
	enqueued uint64
	// nextTurn is zero until a shard has reported the priority of a lock; see priority.go.
	nextTurn uint64

	gathering gathering
	conflicts conflicts
	stats     Stats
	out       Effects
}

// New returns a coordinator. boot counts the starts of the node: it is part of the ids of transactions, so that none is
// used twice. homeOf returns the first slot of the shard that has a slot, by the node's present map.
func New(boot katakv.BootID, homeOf func(katakv.Slot) katakv.Slot) *Coordinator {
	return &Coordinator{
		homeOf:    homeOf,
		number:    boot.Numbers(),
		takenOver: make(map[txn.ID]bool),
		lastUsers: make(map[uint32]*Transaction),
	}
}

// Effects returns the effects since the last call.
func (c *Coordinator) Effects() Effects {
	c.beginGroups()
	out := c.out
	c.out = Effects{}
	return out
}

// Stats returns the counts since the start.
func (c *Coordinator) Stats() Stats { return c.stats }

// Busy reports whether there are transactions that are not finished.
func (c *Coordinator) Busy() bool { return c.stats.Unfinished > 0 || len(c.waiting) > 0 }

// SetTime sets the time for the following calls: that of deadlines, and that of a clock which also runs while the
// machine is suspended.
func (c *Coordinator) SetTime(now, boot time.Duration) { c.now, c.boot = now, boot }

// Start accepts a transaction. self is the id of this node.
func (c *Coordinator) Start(self katakv.NodeID, t *Transaction) {
	c.self, t.since = self, c.now
	if t.Idempotent != nil {
		t.digest = txn.Digest(t.Commands, t.Watched)
	}
	t.replaceMSetNX()
	c.admit(t)
}

// admit merges a new transaction into a waiting one, queues it after earlier transactions on the same keys, or begins
// it at once. A transaction with key reservations never waits, because the earlier ones may be blocked by those
// reservations.
func (c *Coordinator) admit(t *Transaction) {
	if c.merge(t) {
		return
	}
	c.waiting = append(c.waiting, t)
	if !c.enqueue(t) || t.Reserved {
		c.begin(t)
	}
}

// Tick runs the coordinator's timers. It fails transactions whose deadline has passed, begins attempts that are due,
// resends failed commit and abort steps, and deletes the records of finished attempts.
func (c *Coordinator) Tick() {
	for _, t := range c.waiting { // transactions that are admitted meanwhile are not due yet
		switch {
		// A member of a group is handled through the group, which has the earliest deadline of its members.
		case t.answered, t.grouped:
		case t.attempt != nil && c.now < t.Deadline+c.Overtime:
		case t.Deadline <= c.now:
			c.expire(t)
		case t.attempt == nil && t.repeatAt <= c.now && !c.keepsWaiting(t):
			c.begin(t)
		}
	}
	c.waiting = slices.DeleteFunc(c.waiting, func(t *Transaction) bool { return t.answered })
	c.resumeSteps()
	c.forgetIfDue()
}

// expire fails a transaction whose deadline has passed. Between attempts the error is retryable. During an attempt the
// outcome is unknown, because that attempt continues without its client and may still commit.
func (c *Coordinator) expire(t *Transaction) {
	if t.attempt == nil {
		c.fail(t, errContended)
		return
	}
	t.attempt.transaction = nil
	c.fail(t, katakv.Errorf(katakv.CodeUnknown,
		"not all shards have answered in time; the transaction may or may not take effect: read before you retry"))
}

// refused fails a transaction with an error that has prevented its attempt. If other transactions were merged into it,
// one of their commands may be the cause, so each is retried separately instead.
func (c *Coordinator) refused(t *Transaction, err *katakv.Error) {
	if len(t.Merged) == 0 {
		c.fail(t, err)
		return
	}
	c.retrySingly(t)
	c.begin(t)
}

// fail answers a client with an error. If an earlier attempt has taken effect, an error that means "not applied"
// becomes "outcome unknown", so that the client does not execute the transaction twice.
func (c *Coordinator) fail(t *Transaction, err *katakv.Error) {
	if t.doubtful && err.Code.Outcome() == katakv.OutcomeNotApplied {
		err = katakv.Errorf(katakv.CodeUnknown,
			"the transaction was executed, but its replies are lost (%s): read before you retry", err.Message)
	}
	t.Err = err
	c.answer(t)
}

// answer completes a transaction whose result is set: it adds the transaction to Effects.Done, passes the result on to
// the transactions merged into it, and lets those queued after it begin once its keys are unlocked. A group has no
// client of its own, so only its members are answered.
func (c *Coordinator) answer(t *Transaction) {
	t.answered, t.attempt, t.place.waits = true, nil, false
	if len(t.Members) > 0 {
		c.answerMembers(t)
		return
	}
	if t.Err == nil {
		// Those queued after t see that the queue is not stuck, and keep waiting.
		c.recordProgress(t)
	}
	// An MSETNX has run as an MSET that watches its keys as absent, and needs its own reply.
	if t.setsAbsent {
		t.restoreMSetNX()
	}
	c.out.Done = append(c.out.Done, t)
	if len(t.Merged) > 0 {
		c.answerMerged(t)
	}
	c.dequeue(t)
}
