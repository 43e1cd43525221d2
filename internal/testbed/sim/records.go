package sim

import (
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
)

// records are the records of registers that a client saw last. It overwrites them on condition that they are unchanged.
type records map[string]seenRecord

// seenRecord is a value with its revision.
type seenRecord struct {
	value    string
	revision katakv.Revision
}

// compareAndSet makes op replace the record of its key that the client saw last, or read the key if it saw none. No
// value of a register is written twice, so the checker can compare values where the cluster compares revisions.
func (g *generator) compareAndSet(op *check.Operation) {
	old, seen := g.records[op.Keys[0]]
	if !seen {
		op.Kind = check.Get
		return
	}
	op.Kind, op.Values, op.Delta = check.CompareAndSet, []string{old.value, g.value()}, int64(old.revision)
}

// revisionCommand returns the command of operations that use revisions, which every read of a register returns; false
// for other operations.
func revisionCommand(op *check.Operation) (command.Operation, bool) {
	_, name := splitDatabase(op.Keys[0])
	key := toKey(op.Keys[0])
	switch {
	case op.Kind == check.Get && strings.HasPrefix(name, "register:"):
		return command.New("kata|get", key), true
	case op.Kind == check.CompareAndSet:
		return kata.SetRecord(key, []byte(op.Values[1]), kata.Condition{Revision: katakv.Revision(op.Delta)},
			kata.Expiry{}), true
	}
	return command.Operation{}, false
}

// reply converts a reply for the history.
func (g *generator) reply(op *check.Operation, r *command.Reply) check.Reply {
	if op.Kind == check.MGet && op.Delta == asRecords && r.Kind != command.ReplyError {
		return g.replyOfSeveral(op, r)
	}
	return g.records.reply(op, r)
}

// reply converts a reply for the history, and remembers the record in it. A reply of the wrong shape becomes an error,
// which no model allows.
func (known records) reply(op *check.Operation, r *command.Reply) check.Reply {
	if r.Kind == command.ReplyError {
		return toReply(r)
	}
	var now seenRecord
	var out check.Reply
	switch out = toReply(r); {
	case op.Kind == check.CompareAndSet:
		change, err := kata.DecodeChange(r)
		if err != nil {
			return check.Reply{Kind: check.ReplyError, Error: err.Error()}
		}
		out = check.Reply{Kind: check.Int}
		if change.Applied {
			out.Int = 1
			now = seenRecord{op.Values[1], change.Revision}
		}
	case op.Kind == check.Get && r.Kind == command.ReplyArray:
		record, _, err := kata.DecodeRecord(r)
		if err != nil {
			return check.Reply{Kind: check.ReplyError, Error: err.Error()}
		}
		now = seenRecord{string(record.Value), record.Revision}
		out = check.Reply{Kind: check.Bulk, Bulk: now.value}
	default:
		return out
	}
	if now.revision == 0 {
		delete(known, op.Keys[0])
	} else {
		known[op.Keys[0]] = now
	}
	return out
}
