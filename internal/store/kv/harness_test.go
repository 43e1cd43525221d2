package kv_test

import (
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// every is the range of all slots.
func every() *slot.Range { r := slot.All; return &r }

// makeReplica writes the meta record of a fresh replica, durably, and opens its machine.
func makeReplica(t testing.TB, e engine.Engine, shard katakv.ShardID, slots *slot.Range) *kv.ShardState {
	t.Helper()
	b := e.NewBatch()
	layout.WriteMeta(b, shard, &layout.Meta{
		Replica: 10 + katakv.ReplicaID(shard), Slots: slots, Applied: 10, AppliedTerm: 1,
		ConfState: &raftpb.ConfState{Voters: []uint64{11, 12, 13}},
	})
	if err := errors.Join(e.Commit(b), e.Flush()); err != nil {
		t.Fatal(err)
	}
	return openState(t, e, shard)
}

func openState(t testing.TB, r engine.Reader, shard katakv.ShardID) *kv.ShardState {
	t.Helper()
	m, err := kv.Open(r, shard)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// apply evaluates ops as a leader that has applied what m has, applies the entry that this makes, and commits it. What changes
// nothing becomes an empty entry, so that each call is one.
func apply(t testing.TB, w *kv.Writer, m *kv.ShardState, ops ...command.Operation) []command.Reply {
	t.Helper()
	return applyAt(t, w, m, 0, ops...)
}

// applyAt is apply of an entry with a stamp.
func applyAt(t testing.TB, w *kv.Writer, m *kv.ShardState, stamp int64, ops ...command.Operation) []command.Reply {
	t.Helper()
	data, replies := evaluate(t, kv.NewEvaluator(w.Engine(), m), m.Meta().Applied+1, stamp, ops...)
	applyEntry(t, w, m, data)
	return replies
}

// applyEntry applies the payload of an entry and commits it.
func applyEntry(t testing.TB, w *kv.Writer, m *kv.ShardState, data []byte) {
	t.Helper()
	meta := m.Meta()
	if effective, err := w.Apply(m, meta.Applied+1, meta.AppliedTerm, data); err != nil || !effective {
		t.Fatalf("apply: effective %v, %v", effective, err)
	}
	if err := w.Commit(); err != nil {
		t.Fatalf("commit: %v", err)
	}
}

// evaluate returns the payload of the entry that ops make as one request, and their replies. It first searches for
// expired keys, if that is due.
func evaluate(t testing.TB, e *kv.Evaluator, index katakv.Index, stamp int64, ops ...command.Operation) ([]byte, []command.Reply) {
	t.Helper()
	data, result := evaluateResult(t, e, index, stamp, kv.Options{}, ops...)
	return data, result.Replies
}

// evaluateResult is evaluate with options, and with the whole result.
func evaluateResult(
	t testing.TB, e *kv.Evaluator, index katakv.Index, stamp int64, options kv.Options, ops ...command.Operation,
) ([]byte, kv.Result) {
	t.Helper()
	err := e.Expiry().Search(e.Reader(), stamp)
	if err != nil {
		t.Fatal(err)
	}
	return evaluateWith(t, e, index, stamp, options, ops...)
}

func evaluateWithoutSearch(
	t testing.TB, e *kv.Evaluator, index katakv.Index, stamp int64, ops ...command.Operation,
) ([]byte, []command.Reply) {
	t.Helper()
	data, result := evaluateWith(t, e, index, stamp, kv.Options{}, ops...)
	return data, result.Replies
}

func evaluateWith(
	t testing.TB, e *kv.Evaluator, index katakv.Index, stamp int64, options kv.Options, ops ...command.Operation,
) ([]byte, kv.Result) {
	t.Helper()
	e.Begin(index, layout.Stamp{Clock: stamp, Time: stamp})
	result, err := e.Execute(ops, options)
	if err != nil {
		t.Fatalf("execute: %v", err)
	}
	data, err := e.Entry()
	if err != nil {
		t.Fatalf("make the entry: %v", err)
	}
	return data, result
}

// read answers an operation that only reads.
func read(m *kv.ShardState, r engine.Reader, op command.Operation) command.Reply {
	return m.Read(r, &op)
}

// idempotent gives op a request id.
func idempotent(id string, retention time.Duration, op command.Operation) command.Operation {
	op.Idempotent = &command.Idempotent{ID: []byte(id), Retention: retention}
	return op
}

// in makes op one on another database.
func in(database uint8, op command.Operation) command.Operation {
	op.DB = database
	return op
}

// do returns the operation of a command.
func do(name string, args ...string) command.Operation {
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = []byte(arg)
	}
	return command.New(name, words...)
}

func set(key, value string) command.Operation { return do("set", key, value) }

func get(key string) command.Operation { return do("get", key) }

func incrBy(key string, delta int64) command.Operation { return do("incrby", key, fmt.Sprint(delta)) }

// quoted shows a value, of a long one its length and checksum.
func quoted[T ~string | ~[]byte](value T) string {
	if len(value) <= 64 {
		return fmt.Sprintf("%q", value)
	}
	return fmt.Sprintf("%d bytes %x", len(value), crc32.ChecksumIEEE([]byte(value)))
}

// text shows a reply as redis-cli would, in one line.
func text(r command.Reply) string {
	switch r.Kind {
	case command.ReplyNil:
		return "nil"
	case command.ReplyOK:
		return "OK"
	case command.ReplyInt:
		return fmt.Sprint(r.Int)
	case command.ReplyBulk:
		return quoted(r.Bulk)
	case command.ReplyStatus:
		return string(r.Bulk)
	case command.ReplyRevision:
		return katakv.Revision(r.Int).String()
	case command.ReplyError:
		return "error " + r.Err.Code.String() + ": " + r.Err.Message
	}
	return "[" + joinTexts(r.Array, " ") + "]"
}

func texts(replies []command.Reply) string { return joinTexts(replies, "; ") }

// joinTexts shows each reply, followed by end.
func joinTexts(replies []command.Reply, end string) string {
	var s strings.Builder
	for i := range replies {
		s.WriteString(text(replies[i]))
		s.WriteString(end)
	}
	return s.String()
}
