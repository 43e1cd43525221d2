package sim

import (
	"slices"
	"strconv"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
	"github.com/katakv/katakv/internal/lab/workload"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/kata"
	"github.com/katakv/katakv/internal/store/command/txn"
)

// asRecords in the Delta of an MGET makes it a transaction that reads records, whose revisions can be watched.
const asRecords = 1

const (
	// maxSteps is the largest number of commands in a transaction.
	maxSteps = 4
	// refuseOneIn: one transaction in so many is one that every shard refuses. They need a request id, which makes them
	// cheap to generate.
	refuseOneIn = 8
	// largestDelta is large enough that the sums of random deltas are practically unique.
	largestDelta = 1 << 40
)

// transaction makes op a transaction on keys of a group. It watches the keys whose records the client has read, because
// the client has chosen its writes by them.
func (g *generator) transaction(op *check.Operation, keys []string) {
	m := &check.Multi{}
	for _, key := range keys {
		if seen, known := g.records[key]; known {
			m.Watched = append(m.Watched, check.Watched{
				Key: key, Value: seen.value, Present: seen.revision != 0,
				Revision: int64(seen.revision),
			})
			delete(g.records, key)
		}
	}
	op.Kind, op.Multi, op.Values = check.Transaction, m, nil
	for range 1 + g.Rand.IntN(maxSteps) {
		m.Steps = append(m.Steps, g.Draw(stepMix, g.groupValue, keys[g.Rand.IntN(len(keys))]))
	}
	if !slices.ContainsFunc(m.Steps, func(step check.Operation) bool { return step.Kind.Writes() }) {
		m.Steps = append(m.Steps, check.Operation{Kind: check.Set, Keys: keys[:1], Values: []string{g.groupValue()}})
	}
	if g.retries && g.Rand.IntN(refuseOneIn) == 0 {
		m.Steps = append(m.Steps, check.Operation{Kind: check.Refuse, Keys: keys[:1]})
	}
	op.Keys = nil
	for _, key := range keys {
		watches := func(w check.Watched) bool { return w.Key == key }
		has := func(step check.Operation) bool { return step.Keys[0] == key }
		if slices.ContainsFunc(m.Watched, watches) || slices.ContainsFunc(m.Steps, has) {
			op.Keys = append(op.Keys, key)
		}
	}
}

// stepMix has the commands of transactions. Some increment a value that is no number: they fail, and the others are
// executed.
var stepMix = workload.Mix{
	{Weight: 3, Kind: check.Set},
	{Weight: 1, Kind: check.Set, Options: []check.SetOptions{check.IfAbsent, check.IfPresent, check.WithGet}},
	{Weight: 3, Kind: check.IncrBy, Delta: 1, DeltaRange: largestDelta},
	{Weight: 1, Kind: check.Del},
	{Weight: 2, Kind: check.Get},
}

// groupValue returns a value for a key of a group: a word or a number.
func (g *generator) groupValue() string {
	if g.Rand.IntN(2) == 0 {
		return strconv.FormatInt(1+g.Rand.Int64N(largestDelta), 10)
	}
	return g.Word()
}

// transactionCommand returns the command of operations that are sent as transactions; false for other operations.
func transactionCommand(op *check.Operation) (command.Operation, bool) {
	t := txn.Transaction{}
	t.DB, _ = splitDatabase(op.Keys[0])
	switch {
	case op.Kind == check.MGet && op.Delta == asRecords:
		for _, key := range op.Keys {
			t.Commands = append(t.Commands, command.New("kata|get", toKey(key)))
		}
	case op.Kind == check.Transaction:
		for _, w := range op.Multi.Watched {
			t.Watched = append(t.Watched, txn.Watched{Key: toKey(w.Key), Revision: katakv.Revision(w.Revision)})
		}
		for i := range op.Multi.Steps {
			t.Commands = append(t.Commands, toSteps(&op.Multi.Steps[i])...)
		}
	default:
		return command.Operation{}, false
	}
	out, _ := t.Operation()
	return out, true
}

// toSteps returns the commands for a step of a transaction. A step that is to be refused writes a value larger than a
// remembered reply may be, and reads it.
func toSteps(step *check.Operation) []command.Operation {
	if step.Kind != check.Refuse {
		return []command.Operation{toCommand(step)}
	}
	key := toKey(step.Keys[0])
	return []command.Operation{
		command.New("setrange", key, strconv.AppendInt(nil, katakv.MaxRememberedReplyBytes, 10), []byte{'x'}),
		command.New("get", key),
	}
}

// replyOfSeveral converts the reply to an MGET of records into that to a normal MGET, and remembers the records.
func (g *generator) replyOfSeveral(op *check.Operation, r *command.Reply) check.Reply {
	if r.Kind != command.ReplyArray || len(r.Array) != len(op.Keys) {
		return check.Reply{Kind: check.ReplyError, Error: "no array of records"}
	}
	out := check.Reply{Kind: check.Array}
	for i, key := range op.Keys {
		record, found, err := kata.DecodeRecord(&r.Array[i])
		if err != nil {
			return check.Reply{Kind: check.ReplyError, Error: err.Error()}
		}
		g.records[key] = seenRecord{string(record.Value), record.Revision}
		value := check.Reply{}
		if found {
			value = check.Reply{Kind: check.Bulk, Bulk: string(record.Value)}
		}
		out.Array = append(out.Array, value)
	}
	g.nextTransaction = op.Keys
	return out
}
