package kv

import (
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/rollback"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/locks"
)

// A shard's side of cross-shard transactions: docs/decisions/0046-transactions-over-shards.md has the protocol. To
// prepare a participant, the leader executes its commands on trial, for the replies, and rolls them back. It logs the
// commands with the locks of all keys that they have used. Once the transaction is committed, the leader executes the
// commands again, and logs their effects.

const (
	// commitReserve is the capacity that the entry which applies a participant needs besides its changes: for the
	// decision with all slots, and the remembered replies.
	commitReserve = 2*katakv.SlotCount + 2*katakv.MaxRememberedReplyBytes
	// slotReserve is the capacity that each command needs in addition, if its slot remembers a request id.
	slotReserve = 2*katakv.MaxRequestIDBytes + 128
	// With [command.Operation.LimitsReplies], a participant returns at most participantBriefs times
	// [CommandMemory.BriefBytes], and shortReplyBytes for each command. Every shard of a node may do so at once.
	participantBriefs, shortReplyBytes = 4, 128
)

// PrepareParticipant implements [txn.Shard]. It is the first phase of the two-phase commit on this shard: it prepares
// the participant, and replies with a [txn.ParticipantAnswer]. If a key is locked, it decides whether the participant
// waits or reports a conflict to the coordinator.
func (it internodeTx) PrepareParticipant(p *txn.Participant) command.Reply {
	t := it.tx
	e := t.eval
	if !t.ownsSlot(p.Slot) || it.awaitsSchedule(p) {
		return command.Reply{}
	}
	t.write.allowRollback()
	answer := it.prepare(p)
	switch {
	case t.refusal == errLocked && t.locks.blocker == backlogLock: // it waits, whatever its priority
	case t.refusal == errLocked:
		// The transaction may hold locks on other shards. It waits here, by keeping errLocked, only if it has priority
		// over the holder. Priorities are totally ordered, so waits form no cycle. Otherwise it gets a conflict, and
		// its coordinator aborts and retries it.
		if e.request.RefusesParticipants || !t.locks.blocker.MayBeAwaitedBy(p.Transaction, p.Repeats) {
			t.refusal, answer = nil, txn.ParticipantAnswer{Outcome: txn.ParticipantConflict}
			answer.DB, answer.Key = t.locks.key.DB, []byte(t.locks.key.Key)
			if !e.request.RefusesParticipants {
				answer.HasPriority = true
				if t.locks.blocker != reservedLock {
					answer.Priority = t.locks.blocker.Repeats
				}
			}
		}
	case t.refusal != nil && t.refusal.Code == katakv.CodeNotLeader: // the coordinator does not know of a split yet
		t.refusal, answer = nil, txn.ParticipantAnswer{Outcome: txn.ParticipantConflict}
	case rollback.Is(t.refusal) && p.Idempotent != nil:
		// The trial's writes are undone already. The error is a reply now, since a refusal would undo its record too.
		failure := command.ErrorReply(t.refusal)
		t.refusal = nil
		e.participant.rememberRollback(p, &failure)
		return failure
	}
	return answer.Reply()
}

// prepare prepares this shard's participant of a cross-shard transaction. It executes the commands in a trial run to
// learn their replies and the keys that they use, and rolls their writes back. It then logs the commands and locks
// those keys, so that executing them again at commit gives the same result. A retry of a request that was executed
// before gets the stored answer.
func (it internodeTx) prepare(p *txn.Participant) txn.ParticipantAnswer {
	t := it.tx
	e := t.eval
	// A node that has found this participant missing may have aborted the transaction. If a late request were prepared
	// now, the coordinator would see all participants prepared and acknowledge an aborted transaction.
	if _, aborted := t.read.view.remembered(locks.AbortedID(p.Slot, p.Transaction)); aborted ||
		e.pending.locks.Position(p.Slot, p.Transaction) >= 0 {
		return txn.ParticipantAnswer{Outcome: txn.ParticipantRefused}
	}
	switch {
	case e.request.RefusesParticipants:
		return txn.ParticipantAnswer{Outcome: txn.ParticipantConflict}
	case e.request.HeldForListing:
		return txn.ParticipantAnswer{Outcome: txn.ParticipantConflict, HasPriority: true}
	case e.request.AwaitsAllKeys && !slices.ContainsFunc(p.Commands, isFlush):
		return txn.ParticipantAnswer{Outcome: txn.ParticipantConflict, HasPriority: true, Priority: txn.FlushRank}
	}
	if p.Idempotent != nil {
		if answer, recalled := t.eval.participant.recallReplies(p); recalled || t.refusal != nil {
			return answer
		}
	}
	// Whatever the commands depend on besides their keys is saved with them, and everything that could refuse them is
	// checked now. Once all participants are prepared, the transaction is committed, and none may fail.
	logged := locks.Prepared{Primary: p.Primary, Trial: locks.Trial{
		Index: e.pending.index, Position: e.pending.position, Time: e.pending.state.Time, Random: uint64(t.random),
		MaxValue: e.settings.MaxValueBytes, Bloom: e.settings.Bloom,
		Levels: locks.Levels{Oldest: e.settings.FeatureLevel, Newest: e.settings.FeatureLevel},
	}}
	for i := range p.Commands {
		t.database = p.Commands[i].DB
		if err := t.write.mayExecute(&p.Commands[i]); err != nil {
			t.refuse(err)
			return txn.ParticipantAnswer{}
		}
	}
	logged.Lock = &locks.Lock{
		Holder: p.Transaction, Home: p.Slot, Index: e.pending.index, Repeats: p.Repeats,
		Slots: slot.Range{First: p.Slot, Last: p.Slot},
	}
	// The trial yields the replies and the keys to lock. Its writes are rolled back until the decision.
	t.locks.acquiring = logged.Lock
	mark, changes := e.pending.beginSavepoint(), t.changes
	replies, unchanged := it.executeParticipant(p)
	all := command.Reply{Kind: command.ReplyArray, Array: replies}
	if p.Idempotent != nil && (tooManyReplies(replies) || !fitsStoredReply(&all)) {
		t.refuse(errLargeReply)
	}
	changed := e.pending.bytes - mark.bytes
	logged.Changes = it.countChanges(p, &mark, changes)
	e.pending.endSavepoint(mark, false)
	t.read.last, t.locks.acquiring = found{}, nil
	logged.Receivers, t.locks.receivers = t.locks.receivers, nil
	if t.refusal != nil {
		return txn.ParticipantAnswer{}
	}
	splitAt := e.settings.SplitAt
	if splitAt != 0 && logged.Lock.Slots.Last >= splitAt { // new locks there could starve the split
		return txn.ParticipantAnswer{Outcome: txn.ParticipantConflict}
	}
	if !unchanged {
		if p.Idempotent != nil {
			// A late attempt could find the key unchanged again, after the client was told otherwise.
			t.eval.participant.rememberReplies(p, nil)
		}
		return txn.ParticipantAnswer{Outcome: txn.ParticipantChanged}
	}
	if it.exceedsReplyLimit(p) {
		return txn.ParticipantAnswer{Outcome: txn.ParticipantTooLarge, ReplyBytes: t.meter.own}
	}
	// A participant that only reads is logged too. Locks in the leader's memory would be lost with the leader, and the
	// keys could change before the other participants are prepared.
	stored := *t.op
	stored.LimitsReplies = false // it concerns only the trial
	t.eval.participant.logPrepared(&stored, p, &logged, changed)
	return txn.ParticipantAnswer{Outcome: txn.ParticipantLogged, Replies: replies}
}

// exceedsReplyLimit reports whether the trial of a participant has read more than it may return.
func (it internodeTx) exceedsReplyLimit(p *txn.Participant) bool {
	brief := it.tx.read.shard.Memory.BriefBytes
	isLimited := it.tx.op.LimitsReplies && brief > 0
	return isLimited && it.tx.meter.own > participantBriefs*brief+len(p.Commands)*shortReplyBytes
}

// executeParticipant executes the commands of a transaction participant, both in the trial run that prepares it and at
// commit. unchanged is false if a watched key has changed; then no command runs. If a command is refused, or the
// participant is rolled back, there are no replies and t.refusal is set.
func (it internodeTx) executeParticipant(p *txn.Participant) (replies []command.Reply, unchanged bool) {
	t := it.tx
	t.locks.inParticipant = true
	defer func() { t.locks.inParticipant = false }()
	for _, w := range p.Watched {
		t.meter.step()
		t.database, t.read.last = w.DB, found{}
		if w.Ordinal != 0 {
			if !w.Require(t) {
				return nil, false
			}
			continue
		}
		if !w.OnlyTime && it.revisionOf(w) != w.Revision || w.Invalidated(t) {
			return nil, false
		}
	}
	replies = make([]command.Reply, 0, len(p.Commands))
	for i := range p.Commands {
		c := &p.Commands[i]
		t.database = c.DB
		reply, ok := t.runNested(nil, c) // prepare has asked whether it may be executed
		if !ok || t.write.abortedBy(&reply) {
			return nil, true
		}
		if !it.exceedsReplyLimit(p) { // otherwise the trial continues only to learn the size
			replies = append(replies, reply)
		}
	}
	t.read.opened = false // [tx.runNested] has counted all replies
	return replies, true
}

// revisionOf returns the current revision of a watched key, to validate a transaction. If a whole database is watched,
// it returns a digest of all its keys and their revisions instead.
func (it internodeTx) revisionOf(w txn.WatchedIn) (revision katakv.Revision) {
	t := it.tx
	if !w.AllKeys {
		return t.read.Find(w.Key).Revision
	}
	home := slot.In(w.DB, nil)
	t.read.Walk(command.Walk{First: home, Last: home}, func(_ katakv.Slot, key []byte, v command.KeyInfo) bool {
		revision = txn.AddToDigest(revision, key, v.Revision)
		return true
	})
	return revision
}

// countChanges returns [locks.Prepared.Changes] for a run of a participant. mark and changes are the savepoint and
// t.changes from before that run.
func (it internodeTx) countChanges(p *txn.Participant, mark *savepoint, changes int) int {
	t := it.tx
	d := &t.eval.pending
	count := t.changes - changes + d.changes - mark.changes + len(d.events) - len(mark.events)
	// At commit, a participant without changes is not executed again. These two cases need that even without writes.
	if p.Idempotent != nil {
		count++ // the slots will remember the replies
	}
	if p.Writers > 1 {
		count++ // change feeds count the participant, even if it changes nothing
	}
	return count
}

// replayPrepared executes a committed participant with the inputs of its trial run. Its locks have kept its keys
// unchanged since, so it writes what the client was told, also on another leader.
func (it internodeTx) replayPrepared(
	op *command.Operation, p *txn.Participant, logged *locks.Prepared,
) []command.Reply {
	t := it.tx
	commands := *p
	commands.Watched = nil // their revisions were right
	var replies []command.Reply
	it.asInTrial(op, logged.Trial, it.levelOfTrial(op, &commands, logged), func() {
		t.eval.annotateParticipant(p, func() { replies, _ = it.executeParticipant(&commands) })
	})
	return replies
}

// asInTrial calls run with the inputs of a trial run, and at a feature level.
func (it internodeTx) asInTrial(op *command.Operation, trial locks.Trial, level katakv.FeatureLevel, run func()) {
	t := it.tx
	e := t.eval
	d := &e.pending
	// The shard's time goes back to that of the trial: a key that has expired since must still be present for these
	// commands. The present time is restored below, so the entry's stamp does not go back.
	present, time, generator, maxValue := t.op, d.state.Time, t.random, e.settings.MaxValueBytes
	t.op, d.state.Time, t.random, e.settings.MaxValueBytes = op, trial.Time, random(trial.Random), trial.MaxValue
	presentLevel, bloom := e.settings.FeatureLevel, e.settings.Bloom
	d.trial, e.settings.FeatureLevel, e.settings.Bloom = &trial, level, trial.Bloom
	run()
	d.trial, e.settings.FeatureLevel, e.settings.Bloom = nil, presentLevel, bloom
	t.op, d.state.Time, t.random, e.settings.MaxValueBytes = present, time, generator, maxValue
	t.read.last = found{}
}

// StepTransaction implements [txn.Shard]. It executes a step of the two-phase commit that follows the prepare, such as
// commit, abort or apply, and replies with the transaction's state in slot s.
func (it internodeTx) StepTransaction(id txn.ID, s katakv.Slot, step txn.Step) command.Reply {
	t := it.tx
	if !t.ownsSlot(s) {
		return command.Reply{}
	}
	t.write.allowRollback()
	state := t.eval.participant.step(id, s, step)
	return state.Reply()
}

// A participant is scheduled if [txn.Watched.From] of all its watched keys lies in the near future. An executor
// computes such a participant for the time of its commit, because keys expire faster than it can validate them. The
// participant waits without locks, and the leader then evaluates it in an entry with exactly that time.

// maxScheduleWait is how many milliseconds early a scheduled participant may arrive. An earlier one fails validation:
// it would miss the deadline for proposing a write. The holder of a shard reservation has no such deadline.
const maxScheduleWait, maxReservedScheduleWait = 1400, 4600

// awaitsSchedule reports whether a transaction participant has arrived before the time for which its executor has
// computed it, and blocks the participant until then if so. That time is the earliest From of its watched keys. A
// participant that is more than maxScheduleWait early is not blocked, and fails validation instead.
func (it internodeTx) awaitsSchedule(p *txn.Participant) bool {
	t := it.tx
	at, now := int64(math.MaxInt64), t.clock.time()
	for i := range p.Watched {
		at = min(at, p.Watched[i].From)
	}
	latest := now + maxScheduleWait
	if _, reserved := t.eval.reservations.byKey[wholeShard]; reserved {
		latest = now + maxReservedScheduleWait
	}
	if at <= now || at > latest {
		return false
	}
	t.locks.block(t.database, nil, nil)
	t.locks.scheduledAt = at
	return true
}
