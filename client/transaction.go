package client

import (
	"context"
	"strconv"

	"github.com/katakv/katakv"
)

// Unchanged is a condition of a transaction: the key still has the revision.
type Unchanged struct {
	Key string
	// Revision is that of a [Record]; zero if the key was absent.
	Revision katakv.Revision
}

// keyCondition is a condition of a transaction.
type keyCondition struct {
	key string
	Condition
}

// Transact executes a batch as a transaction: all commands in order, or none, and no command of others in between. It
// reports whether the transaction was committed. If one of the given records has changed, that is no error, and the
// caller reads again:
//
//	record, err := c.GetRecord(ctx, "user1:credit")
//	...
//	var b client.Batch
//	b.Set("user1:credit", spend(record.Value))
//	b.Append("user1:log", []byte("-3;"))
//	done, err := c.Transact(ctx, &b, client.Unchanged{Key: "user1:credit", Revision: record.Revision})
//
// Any keys of one [Database] may be combined, but cost less with one hash tag, as in "{user1}:credit".
//
// The transaction is rolled back if a condition of [Batch.Require] does not hold, if a command returns an error, as an
// Incr of a word does, or if a conditional write such as [Batch.SetIf] is not applied. The error then matches
// [ErrNotApplied], and wraps a [*RollbackError] that names the command and the key. Each Result has that error too,
// also after a changed record.
//
// The transaction has one request id, so retries apply it only once. The values that it reads may then take 64 KiB
// together. [WithoutRequestID] allows more, and so does a transaction that only reads. A rollback does not use up the
// id of [RequestID]: a transaction with other conditions or commands may have it again.
func (c Commands) Transact(ctx context.Context, b *Batch, unchanged ...Unchanged) (bool, error) {
	const name = "transaction"
	// Unlike Run, a transaction is a single write, so it may use the id of the RequestID option.
	if err := b.start(""); err != nil {
		return false, refused(name, err)
	}
	for _, k := range b.calls {
		if k.err != nil {
			return false, b.failAll(refused(name, k.err))
		}
	}
	var conditions []keyCondition
	for _, u := range unchanged {
		conditions = append(conditions, keyCondition{u.Key, IfRevision(u.Revision)})
	}
	conditions = append(conditions, b.conditions...)
	calls := unfinished(b.calls) // commands without elements, such as an empty HMSet, already have their result
	if len(calls)+len(conditions) == 0 {
		b.setResults()
		return true, nil
	}
	whole := c.transaction(calls, conditions, rollBack)
	c.runAll(ctx, []*call{whole})
	if whole.err == nil && whole.value.IsNull() {
		// The request id has the reply to an earlier release's transaction, whose condition did not hold.
		_ = b.failAll(refused(name, ErrConditionFailed))
		return false, nil
	}
	whole.finishCommands(calls)
	if whole.err != nil {
		condition := b.explainFailure(whole.err, conditions, calls)
		err := b.failAll(whole.err)
		if hasChanged := condition > 0 && condition <= len(unchanged); hasChanged {
			return false, nil
		}
		return false, err
	}
	b.setResults()
	if len(b.calls) == 0 {
		return true, nil
	}
	return true, outcomeOfAll(b.calls)
}

// finishCommands gives each command of a finished transaction its element of the reply, or else the transaction's
// error. A reply with another number of elements becomes that error.
func (k *call) finishCommands(commands []*call) {
	if k.err == nil && len(k.value.Elems) != len(commands) {
		k.maybeApplied = k.writes
		k.fail(unexpected(k.value), nil)
	}
	for i, command := range commands {
		command.attempts, command.id = k.attempts, k.id
		if k.err != nil {
			command.done, command.err = true, k.err
			continue
		}
		command.finish(k.value.Elems[i], k.value.Elems[i].Err())
	}
}

// failAll gives every command the same error, and returns it.
func (b *Batch) failAll(err error) error {
	for _, k := range b.calls {
		k.done, k.err = true, err
	}
	b.setResults()
	return err
}

// onFailure says what a failed command does to its transaction.
type onFailure bool

const keepOthers, rollBack onFailure = false, true

// transaction combines calls into a single KATA TRANSACTION call, which is a write if any of them is. The call is
// routed by the first key, of the conditions if there are any. That key's leader coordinates with the other shards.
//
// KATA TRANSACTION does the work of WATCH, MULTI and EXEC in one command, and so needs no connection state. After the
// routing key come the number of conditions, each condition with its key, and then each command, preceded by its number
// of arguments.
func (c Commands) transaction(calls []*call, conditions []keyCondition, mode onFailure) *call {
	var first []byte
	if len(conditions) > 0 {
		first = []byte(conditions[0].key)
	} else {
		first = calls[0].key
	}
	args := append(text("KATA", "TRANSACTION"), first)
	if mode == rollBack {
		args = append(args, []byte("ROLLBACK"))
	}
	args = append(args, strconv.AppendInt(nil, int64(len(conditions)), 10))
	for _, condition := range conditions {
		args = append(args, []byte(condition.key), []byte(condition.word))
	}
	writes := false
	for _, k := range calls {
		writes = writes || k.writes
		command := k.args
		// The options' expiry applies to commands that set a key. setArgs is their form that accepts one.
		if k.setArgs != nil && c.set.expiry != "" {
			command = c.set.withExpiry(k.setArgs)
		}
		args = append(append(args, strconv.AppendInt(nil, int64(len(command)), 10)), command...)
	}
	return newCall(writes, first, args...)
}
