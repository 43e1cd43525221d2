package coordinator

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// attempt is one try to execute a transaction, with an id of its own. Other nodes may finish it if it takes long.
type attempt struct {
	id txn.ID
	// transaction is nil once its client has an answer, or another attempt has begun.
	transaction *Transaction
	// locking has the same transaction, or the members of a group, for as long as the attempt may have locked keys.
	locking []*Transaction
	// size is the number of transactions that share the attempt.
	size uint64
	// memoryBytes is its part of [Stats.UnfinishedBytes].
	memoryBytes int
	// participants has one element for each shard, the primary first.
	participants []participant
	// began is when the prepares were sent, by the clock that also runs while the machine is suspended.
	began time.Duration

	// takenOver is set if another coordinator has begun the attempt: see takeover.go.
	takenOver bool
	// answered is set if the client was told that the transaction is committed, before the primary has logged it.
	answered bool
	// appliedEarly is set if the other participants apply their writes without waiting for the primary's decision.
	// followed is [Transaction.Followed].
	appliedEarly, followed bool
	// lacksMemory is set if the answer to a prepare was replaced by [ErrDroppedAnswer].
	lacksMemory bool
	// provisional is [Transaction.Provisional].
	provisional bool
	// steps are those that the shards have to take in this phase; see finish.go. They are sent again at retryAt.
	phase   phase
	steps   []slotStep
	retryAt time.Duration
	retries int // in all phases
}

// participant is what the coordinator knows of one shard's prepare.
type participant struct {
	slot  katakv.Slot
	state participantState
	// replies come from the trial execution of the commands during the prepare, or are the stored replies of an earlier
	// attempt with the same request id.
	replies []command.Reply
}

type participantState uint8

const (
	// participantInDoubt means that the prepare has no definite answer: the shard may have logged it, or may still do
	// so.
	participantInDoubt participantState = iota
	participantLogged
	// participantAbsent means that the shard has not logged the prepare, and never will.
	participantAbsent
)

// begin starts the next two-phase commit attempt of a transaction, or queues the transaction to share an attempt with
// others (group commit). It divides the commands among the shards for every attempt, since a shard may have been split.
func (c *Coordinator) begin(t *Transaction) {
	// t no longer waits in the per-key queue, so no other transaction can be merged into it.
	t.place.waits = false
	if t.Deadline <= c.now { // Tick has yet to notice the timeout; prepares would lock keys in vain
		c.fail(t, errContended)
		return
	}
	if t.grouped = c.Placement != nil && !c.gathering.contended() && t.mayJoinGroup(); t.grouped {
		c.gathering.ready = append(c.gathering.ready, t)
		return
	}
	var err *katakv.Error
	if t.shares, err = t.sharesFor(c.homeOf); err != nil {
		c.refused(t, err)
		return
	}
	// A command with keys in several slots and invalid arguments goes to no shard. If all commands are like that, their
	// errors are the whole result.
	if len(t.shares) == 0 {
		t.Replies = t.join(nil)
		c.answer(t)
		return
	}
	c.sendPrepares(t)
}

// sendPrepares starts phase one of a two-phase commit: it creates an attempt, and emits one request with a prepare for
// each shard of the transaction. The shard of the first share is the primary participant.
func (c *Coordinator) sendPrepares(t *Transaction) {
	// t, or each member of a group, stays in the per-key queue for as long as this attempt may lock its keys.
	locking := t.Clients()
	for _, m := range locking {
		m.place.locking++
	}
	if len(t.Members) > 0 {
		c.preferLocalPrimary(t.shares)
	}
	// Every attempt has a new id. Shards remember the refusals of an aborted id, and its delayed prepares and steps
	// must not be mistaken for those of the next attempt.
	c.number++
	c.stats.Unfinished++
	a := &attempt{
		id: txn.ID{Node: c.self, Number: c.number}, size: uint64(len(locking)), provisional: t.Provisional,
		transaction: t, locking: locking, began: c.boot, participants: make([]participant, len(t.shares)),
	}
	for i := range t.Commands {
		a.memoryBytes += t.Commands[i].MemoryBytes()
	}
	c.stats.UnfinishedBytes += a.memoryBytes
	r := &Request{Transaction: t, attempt: a, Operations: make([]command.Operation, len(t.shares))}
	slots := make([]katakv.Slot, len(t.shares))
	for i := range t.shares {
		slots[i], a.participants[i].slot = t.shares[i].slot, t.shares[i].slot
	}
	priority, rules, writers := c.priority(t), t.scriptRules(), c.writers(t)
	for i := range t.shares {
		s := &t.shares[i]
		p := txn.Participant{
			Transaction: a.id, Slot: s.slot, Repeats: priority, Primary: slots[0], Idempotent: t.Idempotent,
			Digest: t.digest, ScriptRules: rules, Watched: s.watched, Commands: s.commands,
		}
		if i == 0 {
			// The list is logged with the primary's prepare. From it, a takeover learns which prepares must exist for
			// the transaction to be committed.
			p.Slots = slots
		}
		if writers > 1 && s.writes() {
			p.Writers = writers
		}
		if s.prepare != nil {
			r.Operations[i] = p.Readdress(s.prepare)
		} else {
			r.Operations[i] = p.Operation()
		}
	}
	t.attempt = a
	c.out.Requests = append(c.out.Requests, r)
}

// writers returns how many shards of a transaction have write commands. CDC uses that number to link the changes of one
// transaction. It is zero unless CountsWriters is set.
func (c *Coordinator) writers(t *Transaction) (n int) {
	for i := range t.shares {
		if c.CountsWriters && t.shares[i].writes() {
			n++
		}
	}
	return n
}

func (sh *share) writes() bool {
	return slices.ContainsFunc(sh.commands, func(op command.Operation) bool { return op.WritesKeys() })
}

// scriptRules returns the ACL rules that the transaction's scripts must obey, or nil. The rules belong to the user, so
// the first command that has some speaks for all.
func (t *Transaction) scriptRules() []byte {
	for i := range t.Commands {
		if rules := t.Commands[i].ScriptRules; len(rules) > 0 {
			return rules
		}
	}
	return nil
}

// Answered handles the replies to a request.
func (c *Coordinator) Answered(r *Request, replies []command.Reply) {
	if r.attempt.phase == preparing {
		c.judge(r.attempt, replies)
		return
	}
	c.stepsAnswered(r.attempt, replies)
}

// votes count the answers to the prepares of an attempt.
type votes struct {
	absent, doubtful, changed int
	// recalled and executed count only participants with replies. recalled are those that have stored replies for the
	// request id, and executed are those that have logged their prepare in this attempt.
	recalled, executed int
	err                *katakv.Error
	// rolledBack counts the participants in which a condition or a command has failed. failure is the first of those in
	// the order of the transaction.
	rolledBack int
	failure    rollback.Reason
	// released is set if a shard has rejected the request id, because the client has already sent a later request.
	released bool
	// reused is the refusal of a shard that knows the request id for other commands.
	reused *katakv.Error
	// locked are the answers that name a key which another transaction has locked.
	locked []txn.ParticipantAnswer
	// outranked counts those of them that also give the priority of the lock, and highest is the highest one.
	outranked int
	highest   uint64
}

// count tallies the shards' answers to the prepares of an attempt. It also records for each participant whether its
// prepare is logged, definitely not logged (absent), or in doubt.
func (a *attempt) count(replies []command.Reply) (v votes) {
	for i := range a.participants {
		p, reply := &a.participants[i], &replies[i]
		answer, malformed := txn.DecodeParticipantAnswer(reply)
		p.replies = answer.Replies
		a.lacksMemory = a.lacksMemory || reply.Err == ErrDroppedAnswer
		reason, rolledBack := rollback.Of(reply.Err)
		switch {
		case rolledBack:
			if v.rolledBack == 0 || reason.Precedes(v.failure) {
				v.failure = reason
			}
			p.state = participantAbsent
			v.rolledBack++
		case reply.Kind == command.ReplyError && reply.Err.Code.Outcome() == katakv.OutcomeNotApplied:
			// A participant is absent only if the answer proves that its prepare is not logged; it is never sent again.
			// After a timeout or a lost leader it is in doubt: counted as absent, it would let the client hear "not
			// applied" of a transaction that a takeover then commits.
			p.state, v.err = participantAbsent, reply.Err
			if reply.Err.Code == katakv.CodeReused {
				v.reused = reply.Err
			}
		case reply.Kind == command.ReplyError && command.IsReleasedRequest(reply.Err):
			p.state, v.released = participantAbsent, true
		case malformed != nil:
			p.state = participantInDoubt
			v.doubtful++
		case answer.Outcome == txn.ParticipantLogged:
			p.state = participantLogged
			v.executed += a.weight(i)
		default:
			p.state = participantAbsent
		}
		if p.state == participantAbsent {
			v.absent++
		}
		switch answer.Outcome {
		case txn.ParticipantConflict:
			if len(answer.Key) > 0 {
				v.locked = append(v.locked, answer)
			}
			if answer.HasPriority {
				v.outranked, v.highest = v.outranked+1, max(v.highest, answer.Priority)
			}
		case txn.ParticipantChanged:
			v.changed++
		case txn.ParticipantRecalled:
			v.recalled += a.weight(i)
		}
	}
	return v
}

// weight is 1 if the i-th participant has replies that are stored under a request id, and 0 otherwise.
func (a *attempt) weight(i int) int {
	if t := a.transaction; t != nil && t.Idempotent != nil && t.shares[i].hasReplies() {
		return 1
	}
	return 0
}

// judge ends phase one of a two-phase commit, once each prepare has an answer or an error. It commits the attempt if
// all participants have logged their prepares and the client still waits. It aborts if a prepare will never be logged.
// Otherwise it proposes an abort, and the primary's decision counts. A takeover is another node finishing the same
// attempt because this coordinator seems lost.
//
// Invariant: a takeover commits the attempt if and only if every participant has logged its prepare, unless the primary
// has logged an abort first. What the coordinator tells its client must hold whether or not a takeover is running.
func (c *Coordinator) judge(a *attempt, replies []command.Reply) {
	v, t := a.count(replies), a.transaction
	for _, answer := range v.locked {
		c.conflicts.add(answer.DB, answer.Key)
	}
	// Frequent lock conflicts suspend group commit. blame keeps the likely causes of a failure out of later groups.
	c.gathering.record(a, len(v.locked) > 0)
	switch {
	case t == nil:
	case len(t.Members) > 0:
		c.blame(t.Members, a, replies)
	case v.err != nil || v.rolledBack > 0:
		c.blame(t.Merged, a, replies)
	}
	switch {
	case v.absent > 0:
		a.transaction = nil
		c.discard(a)
		if t != nil {
			c.judgeAbsent(t, a, v)
		}
	case v.doubtful > 0 || t == nil: // only the primary can tell whether it is committed
		// All prepares may be logged, so a takeover may commit the attempt. Neither unlock keys nor retry before the
		// primary has answered: its first decision stands, and a retry after a commit would execute the commands twice.
		c.decide(a, txn.StepAbort)
	case (len(t.Merged) == 0 || t.onlyReads()) && c.boot-a.began <= finishTime:
		// Merged writers wait for the primary instead. That round lets their clients join the next merged transaction,
		// which would otherwise be half as large.
		c.commitEarly(a)
	default:
		// The transaction is committed. But after finishTime a takeover may have aborted it, and all shards may have
		// forgotten that abort. Then the client has to wait for the primary's decision.
		if c.boot-a.began <= finishTime {
			a.answered = true
			c.committed(a)
		}
		c.decide(a, txn.StepCommit)
	}
}

// judgeAbsent answers or retries a transaction whose attempt cannot commit, because some participant will never log its
// prepare. The votes give the reason: a known request id, a changed watched key, an error, a rollback, or a lock
// conflict.
func (c *Coordinator) judgeAbsent(t *Transaction, a *attempt, v votes) {
	if v.released {
		c.fail(t, command.ErrReleasedRequest)
		return
	}
	if v.recalled > 0 && v.reused != nil { // the recalled replies are those of the other request
		c.fail(t, v.reused)
		return
	}
	if v.recalled > 0 { // an earlier attempt was committed
		t.doubtful = true
		switch {
		case v.recalled == t.sharesWithReplies():
			c.reply(t, a)
			return
		// Some shards have stored replies for the request id, but others have none. The original result is incomplete,
		// and committing the commands of those shards would apply them twice.
		case v.executed > 0:
			c.fail(t, ErrLostReply)
			return
		}
		c.repeat(t) // some participants have not applied its writes yet
		return
	}
	switch {
	case v.changed > 0:
		t.Changed = true
		c.answer(t)
	case v.err != nil:
		c.refused(t, v.err)
	// A rollback counts only once all shards have run their participants. One that has not may have an earlier failure,
	// such as the stale revision that explains this one, or the reply of an attempt that has committed.
	case v.rolledBack == v.absent && v.doubtful == 0:
		c.refused(t, v.failure.Err())
	// Every other refusal names the priority of a lock, so the next attempt can exceed it and wait for that lock.
	case v.outranked > 0 && v.outranked+v.rolledBack == v.absent:
		c.lostTo(t, v.highest)
	default:
		c.repeat(t)
	}
}

// onlyReads reports whether it makes no difference to a transaction's keys whether it is committed or aborted.
func (t *Transaction) onlyReads() bool {
	return t.Idempotent == nil && !slices.ContainsFunc(t.Commands, func(c command.Operation) bool { return c.Writes() })
}

func (t *Transaction) sharesWithReplies() int {
	n := 0
	for i := range t.shares {
		if t.shares[i].hasReplies() {
			n++
		}
	}
	return n
}

// committed delivers the result of a committed attempt to its client, unless the client has been answered already. If
// replies were lost and the transaction has a request id, it starts another attempt to fetch them.
func (c *Coordinator) committed(a *attempt) {
	t := a.transaction
	a.transaction = nil
	if t == nil {
		return
	}
	// The replies came with the answers to the prepares, and are lost for a participant in doubt. Only a request id
	// makes another attempt safe: it recalls the stored replies instead of executing the commands.
	inDoubt := func(p participant) bool { return p.state == participantInDoubt }
	if t.Idempotent != nil && slices.ContainsFunc(a.participants, inDoubt) {
		t.doubtful = true
		c.repeat(t) // another node has committed it, and the slots remember the replies
		return
	}
	c.reply(t, a)
}

// reply answers the client of a committed transaction with the combined replies of all participants. If the replies of
// a participant were lost, the client gets ErrLostReply.
func (c *Coordinator) reply(t *Transaction, a *attempt) {
	replies := make([][]command.Reply, len(a.participants))
	for i := range a.participants {
		replies[i] = a.participants[i].replies
		if len(replies[i]) == len(t.shares[i].commands) || !t.shares[i].hasReplies() {
			continue
		}
		if len(t.Members) == 0 {
			c.fail(t, ErrLostReply)
			return
		}
		// In a group of transactions, only the members with commands on this shard get the error.
		replies[i] = slices.Repeat([]command.Reply{command.ErrorReply(ErrLostReply)}, len(t.shares[i].commands))
	}
	t.Replies = t.join(replies)
	c.answer(t)
}

const (
	// pauseStep is by how much the pause before an attempt grows with each one, and maxPause is the longest. The first
	// repetition comes at once: it goes before those that have not been repeated.
	pauseStep = 10 * time.Millisecond
	maxPause  = 200 * time.Millisecond
	// maxExtensions lets a transaction in a healthy cluster wait about as long as any write does for a slow disk.
	maxExtensions = 2
)

// repeat begins another attempt, after a pause.
func (c *Coordinator) repeat(t *Transaction) {
	c.repeatAfter(t, min(time.Duration(t.repeats)*pauseStep, maxPause))
}

// repeatAfter schedules the next attempt of an aborted transaction: at once if pause is zero, and otherwise through
// Tick. The transaction fails with a retryable error if that attempt would begin too late. A group is never retried as
// a whole: it fails, which makes its members retry individually.
func (c *Coordinator) repeatAfter(t *Transaction, pause time.Duration) {
	if len(t.Members) > 0 {
		c.fail(t, errContended) // dissolves the group
		return
	}
	t.attempt, t.repeatAt = nil, c.now+pause
	t.repeats++
	c.stats.Repeated++
	// In a healthy cluster the time was spent on a slow attempt, not on an outage, so the deadlines restart.
	if c.Healthy && t.repeatAt >= t.RepeatUntil && t.extensions < maxExtensions && c.renew(t) {
		t.extensions++
	}
	switch {
	case t.repeatAt >= t.RepeatUntil:
		c.fail(t, errContended)
	case pause == 0:
		c.begin(t)
	}
}

var (
	errContended = katakv.Errorf(katakv.CodeTryAgain,
		"the transaction timed out on conflicts or an unavailable shard; nothing was changed: try again")
	errForgotten = katakv.Errorf(katakv.CodeUnknown,
		"the shards were unreachable; the transaction may or may not take effect: read before you retry")
)

// ErrLostReply is the error of a transaction that was committed, but whose replies are not known.
var ErrLostReply = katakv.Errorf(katakv.CodeUnknown,
	"the transaction was executed, but a leader was lost with its replies: read before you retry")

// ErrDroppedAnswer stands for the answer to a prepare whose replies the node has no memory for. The participant is then
// in doubt, so the attempt is aborted. The transaction fails with ErrNoMemory: only its caller can wait for memory.
var (
	ErrDroppedAnswer = katakv.Errorf(katakv.CodeUnknown, "the answer to a prepare was dropped")
	ErrNoMemory      = katakv.Exhaustedf("this node has no memory for the reply; nothing was changed: retry")
)
