package kv

import (
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/scripting"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// replyBytes is the size of a reply without its values, when it is remembered or sent to another node.
const replyBytes = 12

var errLargeTransaction = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
	"the transaction changes more than %d MiB: nothing was changed; split it up", maxChangeBytes>>20)}

// Execute implements [command.Tx]. It executes the commands of a MULTI transaction in order, and returns their replies.
// As in Redis, an ordinary error of one command does not stop the others. If a command is refused, the whole
// transaction is refused and rolled back, and the result is nil. The same holds if a transaction that writes hits a
// limit that Redis does not have, or if a command with an ordinal fails.
func (t *tx) Execute(commands []command.Operation) []command.Reply {
	t.write.allowRollback()
	for i := range commands {
		// All commands must pass admission before the first one runs.
		if err := t.write.mayExecute(&commands[i]); err != nil {
			t.refuse(err)
			return nil
		}
	}
	replies := make([]command.Reply, 0, len(commands))
	for i := range commands {
		reply, ok := t.runNested(t.write.mayExecute(&commands[i]), &commands[i])
		if !ok || t.op.Writes() && t.write.abortedBy(&reply) {
			return nil
		}
		replies = append(replies, reply)
	}
	if t.limitsReply && tooManyReplies(replies) {
		t.refuse(errLargeReply)
	}
	t.read.opened = false // [tx.runNested] has counted all replies
	return replies
}

// abortedBy reports whether the reply to one of its commands aborts a transaction, and if so refuses the transaction. A
// participant that is being applied is committed already.
func (kw *keyWriter) abortedBy(reply *command.Reply) bool {
	if !reply.HitsLimitation() || kw.eval.pending.trial != nil {
		return false
	}
	kw.refuse(command.Aborted(reply.Err))
	return true
}

// runNested executes one command of a transaction or script, and counts its reply and writes against the limits. If
// refusal is not nil, that error is the reply and the command does not run. It returns false if the whole transaction
// is refused.
func (t *tx) runNested(refusal *katakv.Error, op *command.Operation) (command.Reply, bool) {
	t.read.last, t.read.opened, t.write.deletes = found{}, false, false
	reply := command.Reply{Kind: command.ReplyError, Err: refusal}
	if reply.Err == nil {
		reply.Err = op.CheckOptions() // the server has only checked the enclosing operation
	}
	if reply.Err == nil {
		reply = t.call(op)
	}
	t.read.recordAccess(op)
	t.addMissEvents(op)
	// The values of a string command were counted when it read them. Those from a collection are counted only here.
	if t.read.opened {
		t.meter.addToReply(bytesOf(&reply))
	} else {
		t.meter.addToReply(overheadBytes(&reply))
	}
	if t.mode != modeRead {
		t.write.mustFitSoFar()
	}
	// A participant that is being applied is committed already: its trial run has had no failure.
	if op.Ordinal != 0 && !t.meter.committed() {
		t.requireSuccess(op, &reply)
	}
	return reply, t.refusal == nil
}

// requireSuccess rolls a transaction back if its command op, which has an ordinal, has failed with a reply.
func (t *tx) requireSuccess(op *command.Operation, reply *command.Reply) {
	// That is no failure yet: the node recognizes the error, and repeats the transaction across shards.
	if reply.LacksSlots() && t.Reach() == command.OwnShard {
		t.refuse(reply.Err)
		return
	}
	if failure := txn.Failure(int(op.Ordinal), op, reply); failure != nil {
		t.refuse(failure)
	}
}

// Attempt implements [command.Tx]. It runs a script atomically: do executes commands through run, and their writes are
// rolled back unless do returns true. The replies of those commands go only to the script, so they have a size limit of
// their own and do not count toward the client's reply.
func (t *tx) Attempt(do func(run func(*command.Operation) (command.Reply, bool)) (command.Reply, bool)) command.Reply {
	t.write.allowRollback()
	var before savepoint
	if t.mode != modeRead {
		before = t.eval.pending.beginSavepoint()
	}
	outer := t.meter.replySize
	t.meter.replySize = replySize{most: maxOperationReplyBytes, tooMuch: errTooMuch, mostHeld: outer.mostHeld}
	reply, counts := t.runScript(do)
	t.meter.replySize = outer
	values := valueBytes(&reply)
	// Millions of tiny elements would not fit into a message to another node either.
	if t.meter.addToReply(values) && values+overheadBytes(&reply) > maxOperationReplyBytes && !t.meter.committed() {
		t.refuse(errTooMuch)
	}
	t.read.last, t.read.opened = found{}, false
	if t.mode != modeRead {
		t.eval.pending.endSavepoint(before, counts)
	}
	return reply
}

// runScript calls do, the body of a script, with the function that executes the script's commands. If the operation
// asks for it, the keys that the script has read are added to the reply. counts is false if the script's writes must be
// rolled back.
func (t *tx) runScript(
	do func(run func(*command.Operation) (command.Reply, bool)) (command.Reply, bool),
) (reply command.Reply, counts bool) {
	if t.script.run == nil {
		t.script.run = t.runForScript
	}
	if t.op.ReportsReads {
		t.script.reads = scripting.NewReadRecorder(t.op)
	}
	defer func() { // also after a panic
		t.script.end()
		t.read.listed = nil
	}()
	reply, counts = do(t.script.run)
	reads, limitation := t.script.reads, t.script.limitation
	// If the script has failed at a limit that Redis does not have, an enclosing transaction must abort. The
	// transaction recognizes that by the error code.
	inTransaction := !t.op.Spec.Flags.Has(command.SpecScript) || t.mode == modeSandbox
	if inTransaction && !counts && limitation != nil && reply.Kind == command.ReplyError {
		reply.Err = &katakv.Error{Code: limitation.Code, Message: reply.Err.Message} // Lua has lost the code
	}
	if reads != nil {
		reply = reads.AddTo(reply)
	}
	return reply, counts
}

// runningScript is what a tx observes of a script. Scripts cannot call scripts, so there is at most one.
type runningScript struct {
	reads      *scripting.ReadRecorder // nil unless the operation reports reads
	limitation *katakv.Error           // of the last command
	governor   scriptGovernor
	// run is runForScript as a function value, which would otherwise take an allocation for each script.
	run func(*command.Operation) (command.Reply, bool)
}

func (s *runningScript) end() {
	s.governor.end()
	*s = runningScript{run: s.run}
}

// runForScript executes one command that a script calls, in the command's own database. It records the command's reads
// if the operation reports them, and whether the command has hit a limit that Redis does not have. It returns false if
// the whole script is refused.
func (t *tx) runForScript(op *command.Operation) (command.Reply, bool) {
	if t.script.reads != nil {
		t.script.reads.Record(op)
	}
	database := t.read.useDatabase(op.DB)
	t.script.governor.beginCommand()
	reply, _ := t.nextOrGuess(op)
	t.script.governor.endCommand()
	t.database = database
	if t.script.limitation = nil; reply.HitsLimitation() {
		t.script.limitation = reply.Err
	}
	return reply, t.refusal == nil
}

// ScriptRules implements [command.Tx].
func (t *tx) ScriptRules() []byte { return t.op.ScriptRules }

// bytesOf returns the size of a reply with its values.
func bytesOf(r *command.Reply) int { return overheadBytes(r) + valueBytes(r) }

func valueBytes(r *command.Reply) int {
	n := len(r.Bulk)
	for i := range r.Array {
		n += valueBytes(&r.Array[i])
	}
	return n
}

// overheadBytes returns the size of a reply without its values: a fixed overhead for each element, and error messages.
func overheadBytes(r *command.Reply) int {
	n := replyBytes
	if r.Kind == command.ReplyError {
		n += len(r.Err.Message)
	}
	for i := range r.Array {
		n += overheadBytes(&r.Array[i])
	}
	return n
}

// CountSubscribers implements [command.Tx]. It returns the number of receivers for a message that a script publishes.
func (t *tx) CountSubscribers(channel []byte, sharded bool, budget *command.MatchBudget) int {
	// A participant runs twice, perhaps on two nodes, and must do the same both times. So its trial records the counts.
	if t.meter.committed() && len(t.pending.trial.Receivers) > 0 {
		trial := t.pending.trial
		recorded := trial.Receivers[0]
		trial.Receivers = trial.Receivers[1:]
		return recorded
	}
	records := t.locks.acquiring != nil && t.FeatureLevel() >= feature.RecordedReceivers
	switch {
	case t.FeatureLevel() < trialSubscriberCounts || t.shard.Subscribers == nil:
		return 0
	case t.locks.inParticipant && !records: // scripts stop publishing when they get zero, so assume a subscriber
		return 1
	}
	count := t.shard.Subscribers.CountSubscribers(channel, sharded, budget)
	if records {
		t.locks.receivers = append(t.locks.receivers, count)
	}
	return count
}

var (
	errNoSubscriptions = katakv.Errorf(katakv.CodeUnsupported,
		"PUBSUB is not available here: send it outside the script")
	// Scripts run in a participant only if the cross-shard executor cannot run their transaction, as with a flush.
	errPubSubRepeats = katakv.Errorf(katakv.CodeUnsupported,
		"a script cannot call PUBSUB in a transaction with FLUSHDB, FLUSHALL or a KATA command: run it by itself")
)

// Subscriptions implements [scripting.Subscribed].
func (t *tx) Subscriptions() (command.Subscriptions, *katakv.Error) {
	switch {
	case t.locks.inParticipant: // it runs twice, and must get the same replies both times
		return nil, errPubSubRepeats
	case t.shard.Subscribers == nil:
		return nil, errNoSubscriptions
	}
	return t.shard.Subscribers, nil
}

// IsStandby implements [scripting.Replicated]. A participant that is being applied was prepared before a demotion,
// since a standby rejects writes.
func (t *tx) IsStandby() bool { return t.shard.Standby && !t.meter.committed() }

// LimitsResultDepth implements [scripting.Replicated].
func (t *tx) LimitsResultDepth() bool {
	if t.mode == modeRead {
		return t.shard.ShallowResults
	}
	return t.eval.settings.FeatureLevel < feature.DeepScriptResults
}

// FeatureLevel implements [command.Tx].
func (t *tx) FeatureLevel() katakv.FeatureLevel {
	if t.mode == modeRead {
		return 0
	}
	return t.eval.settings.FeatureLevel
}
