package link

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/ops/keycopy/remote"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// internalNode is a node of the standby.
type internalNode interface {
	// Run executes operations, each on one slot, and returns their replies. It sets what marks them as internal.
	Run(ctx context.Context, operations []command.Operation) []command.Reply
	// LastSlot returns the last slot of the shard that has a slot.
	LastSlot(katakv.Slot) katakv.Slot
}

// nodeTarget is a [keycopy.Target]: a standby, which rejects the writes of clients.
type nodeTarget struct{ node internalNode }

func (w nodeTarget) Name() string      { return "this cluster" }
func (w nodeTarget) ExactExpiry() bool { return true }

// Run executes Redis commands of the key copy (replication below feature level 11) on the local node, without a
// connection, and returns the results as a client would see them. If one command cannot be parsed, none is executed.
func (w nodeTarget) Run(ctx context.Context, database int, commands [][]any) []remote.Result {
	operations := make([]command.Operation, len(commands))
	results := make([]remote.Result, len(commands))
	for i, args := range commands {
		var refused *katakv.Error
		if operations[i], refused = operationOf(args); refused != nil {
			return slices.Repeat([]remote.Result{{Err: refused}}, len(results))
		}
		operations[i].DB = uint8(database)
	}
	for i, reply := range w.node.Run(ctx, operations) {
		results[i].Value, results[i].Err = valueOfReply(&reply), errorOfReply(&reply)
	}
	return results
}

// operationOf parses a command whose arguments are byte slices, strings or numbers, as package keycopy passes them.
func operationOf(args []any) (command.Operation, *katakv.Error) {
	words := make([][]byte, len(args))
	for i, arg := range args {
		if text, ok := arg.([]byte); ok {
			words[i] = text
		} else {
			words[i] = fmt.Append(nil, arg)
		}
	}
	return command.Parse(words)
}

// errorOfReply converts an error reply into the error that the Go client would return, which package keycopy expects.
// It returns nil for other replies, and for a permission error: that is the reply to any write to one of this cluster's
// own CDC streams. Such a stream keeps its contents, whatever the primary has under its key.
func errorOfReply(reply *command.Reply) error {
	if reply.Kind != command.ReplyError || reply.Err.Code == katakv.CodeNoPermission {
		return nil
	}
	err := &client.ReplyError{Prefix: reply.Err.Prefix(), Text: reply.Err.Error()}
	if reply.Err.Code.Outcome() == katakv.OutcomeUnknown {
		return errors.Join(client.ErrUnknown, err)
	}
	return err
}

// valueOfReply converts a reply into the value that a client receives over RESP2, which package keycopy expects.
func valueOfReply(reply *command.Reply) client.Value {
	v := client.Value{Kind: client.KindBulk, Bytes: reply.Bulk, Int: reply.Int}
	switch reply.Kind {
	case command.ReplyNil, command.ReplyNilArray:
		v.Kind = client.KindNull
	case command.ReplyOK:
		v.Kind, v.Bytes = client.KindSimple, []byte("OK")
	case command.ReplyInt, command.ReplyBool:
		v.Kind = client.KindInt
	case command.ReplyError:
		v.Kind, v.Bytes = client.KindError, []byte(reply.Err.Error())
	case command.ReplyArray, command.ReplyMap, command.ReplySet, command.ReplyPairs, command.ReplyPairMap:
		v.Kind, v.Elems = client.KindArray, make([]client.Value, len(reply.Array))
		for i := range reply.Array {
			v.Elems[i] = valueOfReply(&reply.Array[i])
		}
	}
	return v
}

func (w nodeTarget) Do(ctx context.Context, database int, args []any) error {
	return w.Run(ctx, database, [][]any{args})[0].Err
}

func (w nodeTarget) Transact(ctx context.Context, database int, commands [][]any) error {
	return w.TransactAll(ctx, database, [][][]any{commands})[0]
}

// TransactAll executes several single-slot transactions in one batch, and returns an error or nil for each. An invalid
// transaction is not executed, and does not affect the others.
func (w nodeTarget) TransactAll(ctx context.Context, database int, transactions [][][]any) []error {
	results := make([]error, len(transactions))
	var operations []command.Operation
	var places []int // for each operation, the index of its transaction
	for i, commands := range transactions {
		op, err := transactionOf(database, commands)
		if results[i] = err; err == nil {
			operations, places = append(operations, op), append(places, i)
		}
	}
	for i, reply := range w.node.Run(ctx, operations) {
		results[places[i]] = errorOfTransaction(&reply)
	}
	return results
}

// transactionOf combines commands into one atomic operation, like MULTI ... EXEC. All keys must be in one slot.
func transactionOf(database int, commands [][]any) (op command.Operation, err error) {
	t := txn.Transaction{DB: uint8(database)}
	for _, args := range commands {
		op, refused := operationOf(args)
		if refused != nil {
			return op, refused
		}
		t.Commands = append(t.Commands, op)
	}
	op, oneSlot := t.Operation()
	if !oneSlot {
		return op, errors.New("a transaction on keys of several slots")
	}
	return op, nil
}

// errorOfTransaction returns the error of a transaction's reply, or nil. As in Redis, a failed command does not undo
// the others, so its error is marked with [remote.ErrPartial].
func errorOfTransaction(reply *command.Reply) error {
	if err := errorOfReply(reply); err != nil {
		return err
	}
	for i := range reply.Array {
		if err := errorOfReply(&reply.Array[i]); err != nil {
			return errors.Join(remote.ErrPartial, err)
		}
	}
	return nil
}

// Keys lists the keys of one of the standby's databases for package keycopy. Database 0 covers all slots, and any other
// database is in one slot. Each scan ends at the last slot of a shard, because only one shard executes an operation.
func (w nodeTarget) Keys(ctx context.Context, database int) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		from, last := katakv.Slot(0), katakv.Slot(katakv.SlotCount-1)
		if database != 0 {
			from = slot.In(uint8(database), nil)
			last = from
		}
		scan := keyspace.ScanOptions{Cursor: keyspace.ScanCursor(int(from), 0), Count: remote.ScanCount}
		for end := keyspace.ScanCursor(int(last)+1, 0); scan.Cursor < end; {
			op := scan.ScanRange(min(w.node.LastSlot(keyspace.ScanSlot(scan.Cursor)), last), false)
			op.DB = uint8(database)
			reply := w.node.Run(ctx, []command.Operation{op})[0]
			err := errorOfReply(&reply)
			var page keyspace.KeyPage
			if err == nil {
				page, err = keyspace.DecodeKeyPage(&reply)
			}
			if err != nil {
				yield("", err)
				return
			}
			for key := range page.Keys.All() {
				if !yield(string(key), nil) {
					return
				}
			}
			scan.Cursor = page.Next
		}
	}
}

// Count returns 1 if the database has any keys, and otherwise 0. Package keycopy only checks whether it is empty.
func (w nodeTarget) Count(ctx context.Context, database int) (int64, error) {
	for _, err := range w.Keys(ctx, database) {
		return 1, err
	}
	return 0, nil
}
