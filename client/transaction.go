package client

import (
	"context"
	"errors"
	"strconv"

	"github.com/katakv/katakv"
)

// Unchanged is a condition of a transaction: the key still has the revision.
type Unchanged struct {
	Key string
	// Revision is that of a [Record]; zero if the key was absent.
	Revision katakv.Revision
}

var errChanged = errors.New("the transaction was not executed: a key on which it depends has changed")

// Transact executes a batch as a transaction: all commands in order, or none, and no command of others in between. It
// reports whether the conditions held; if one does not, nothing is executed, and that is no error:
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
// A command that returns an error, such as an Incr of a word, changes nothing, and the others are executed all the
// same: each Result has its own error, and the returned error sums them up as in [Commands.Run].
//
// The transaction has one request id, so retries apply it only once. The values that it reads may then take 64 KiB
// together. [WithoutRequestID] allows more, and so does a transaction that only reads.
func (c Commands) Transact(ctx context.Context, b *Batch, conditions ...Unchanged) (bool, error) {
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
	calls := unfinished(b.calls) // commands without elements, such as an empty HMSet, already have their result
	if len(calls)+len(conditions) == 0 {
		b.setResults()
		return true, nil
	}
	whole := c.transaction(calls, conditions)
	c.runAll(ctx, []*call{whole})
	if whole.err == nil && whole.value.IsNull() {
		// As with EXEC, a null reply means that a condition did not hold.
		_ = b.failAll(refused(name, errChanged))
		return false, nil
	}
	whole.finishCommands(calls)
	if whole.err != nil {
		return false, b.failAll(whole.err)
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

// transaction combines calls into a single KATA TRANSACTION call, which is a write if any of them is. The call is
// routed by the first key, of the conditions if there are any. That key's leader coordinates with the other shards.
func (c Commands) transaction(calls []*call, conditions []Unchanged) *call {
	var first []byte
	if len(conditions) > 0 {
		first = []byte(conditions[0].Key)
	} else {
		first = calls[0].key
	}
	writes, commands := false, make([][][]byte, len(calls))
	for i, k := range calls {
		writes = writes || k.writes
		// The options' expiry applies to commands that set a key. setArgs is their form that accepts one.
		if commands[i] = k.args; k.setArgs != nil && c.set.expiry != "" {
			commands[i] = c.set.withExpiry(k.setArgs)
		}
	}
	return newCall(writes, first, transactionArgs(first, conditions, commands)...)
}

// transactionArgs encodes KATA TRANSACTION, which does the work of WATCH, MULTI and EXEC in one command and so needs no
// connection state. After the routing key come the number of conditions, each condition's key and expected revision,
// and then each command, preceded by its number of arguments.
func transactionArgs(key []byte, conditions []Unchanged, commands [][][]byte) [][]byte {
	args := append(text("KATA", "TRANSACTION"), key, strconv.AppendInt(nil, int64(len(conditions)), 10))
	for _, c := range conditions {
		seen := "ABSENT"
		if c.Revision != 0 {
			seen = c.Revision.String()
		}
		args = append(args, []byte(c.Key), []byte(seen))
	}
	for _, command := range commands {
		args = append(append(args, strconv.AppendInt(nil, int64(len(command)), 10)), command...)
	}
	return args
}
