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

// errorOfReply returns the error that a client would get for a reply, or nil. A stream that this cluster fills with its
// own changes is refused to everybody. It stays as it is, whatever the source has there.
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

// valueOfReply returns a reply as a client receives it by the second version of the protocol.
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

func (w nodeTarget) TransactAll(ctx context.Context, database int, transactions [][][]any) []error {
	results := make([]error, len(transactions))
	var operations []command.Operation
	var places []int // of the transactions that are executed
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

// transactionOf returns commands as one operation.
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

// Count returns 1 if there are any keys: nobody needs to know more.
func (w nodeTarget) Count(ctx context.Context, database int) (int64, error) {
	for _, err := range w.Keys(ctx, database) {
		return 1, err
	}
	return 0, nil
}
