package checktest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/check"
)

var kinds = map[string]check.Kind{
	"GET": check.Get, "MGET": check.MGet, "EXISTS": check.Exists, "STRLEN": check.Strlen, "SET": check.Set,
	"SETNX": check.SetNX, "MSET": check.MSet, "DEL": check.Del, "INCRBY": check.IncrBy, "APPEND": check.Append,
	"CAS": check.CompareAndSet, "WATCH": check.Transaction, "MULTI": check.Transaction,
}

var options = map[string]check.SetOptions{"NX": check.IfAbsent, "XX": check.IfPresent, "GET": check.WithGet}

// Parse reads a history, one operation a line, with times in milliseconds: `1 0..5 SET k v NX -> OK` is one of
// client 1. What follows the arrow is a reply, `?` for an unknown outcome, or `refused`. Behind a `@` may follow what
// was said of the answer: `@ 12 bounded age5 s3` is index 12 of shard 1, level bounded, 5 ms old, in session 3.
func Parse(t testing.TB, text string) check.History {
	t.Helper()
	var h check.History
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		op, err := ParseOperation(line)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		h = append(h, op)
	}
	return h
}

// ParseOperation reads one line of a history.
func ParseOperation(line string) (check.Operation, error) {
	var op check.Operation
	line, said, _ := strings.Cut(line, " @ ")
	parseServed(&op, strings.Fields(said))
	deed, result, _ := strings.Cut(line, " -> ")
	words := strings.Fields(deed)
	var call, end int
	if _, err := fmt.Sscanf(words[0]+" "+words[1], "%d %d..%d", &op.Client, &call, &end); err != nil {
		return op, err
	}
	op.Call, op.Return = time.Duration(call)*time.Millisecond, time.Duration(end)*time.Millisecond
	op.Kind = kinds[words[2]]
	args := words[3:]
	if op.Kind == check.Transaction {
		parseMulti(&op, words[2:])
	} else {
		parseArguments(&op, args)
	}
	switch result {
	case "?":
		op.Outcome, op.Return = katakv.OutcomeUnknown, check.Never
	case "refused":
		op.Outcome = katakv.OutcomeNotApplied
	default:
		op.Outcome, op.Reply = katakv.OutcomeApplied, parseReply(op.Kind, op.Options, result)
		if op.Kind == check.Transaction {
			op.Reply = parseMultiReply(op.Multi, result)
		}
	}
	return op, nil
}

func parseArguments(op *check.Operation, args []string) {
	switch op.Kind {
	case check.MGet, check.Exists, check.Del:
		op.Keys = args
	case check.MSet:
		for pair := range slices.Chunk(args, 2) {
			op.Keys, op.Values = append(op.Keys, pair[0]), append(op.Values, pair[1])
		}
	case check.IncrBy:
		op.Keys = args[:1]
		op.Delta, _ = strconv.ParseInt(args[1], 10, 64)
	case check.Get, check.Strlen:
		op.Keys = args[:1]
	case check.CompareAndSet:
		op.Keys, op.Values = args[:1], args[1:3]
	default:
		op.Keys, op.Values = args[:1], args[1:2]
		for _, word := range args[2:] {
			op.Options |= options[word]
		}
	}
}

func parseServed(op *check.Operation, words []string) {
	if len(words) > 0 {
		op.Served = katakv.Served{Shard: 1, Node: 1, Age: katakv.UnknownAge}
	}
	for _, word := range words {
		var n int
		if _, err := fmt.Sscanf(word, "age%d", &n); err == nil {
			op.Served.Age = time.Duration(n) * time.Millisecond
		} else if _, err := fmt.Sscanf(word, "s%d", &n); err == nil {
			op.Session = n
		} else if _, err := fmt.Sscanf(word, "%d", &n); err == nil {
			op.Served.Index = katakv.Index(n)
		}
		for level := katakv.LevelStrong; level.Valid(); level++ {
			if word == level.String() {
				op.Served.Level, op.Asked.Level = level, level
			}
		}
	}
}

func parseReply(kind check.Kind, options check.SetOptions, text string) check.Reply {
	n, err := strconv.ParseInt(text, 10, 64)
	isBulk := kind == check.Get || kind == check.Set && options&check.WithGet != 0
	switch {
	case text == "nil":
		return check.Reply{Kind: check.Nil}
	case strings.HasPrefix(text, "error"):
		return check.Reply{Kind: check.ReplyError, Error: strings.TrimPrefix(text, "error ")}
	case kind == check.MGet:
		reply := check.Reply{Kind: check.Array}
		for _, word := range strings.Fields(text) {
			reply.Array = append(reply.Array, parseReply(check.Get, 0, word))
		}
		return reply
	case text == "OK" && !isBulk:
		return check.Reply{Kind: check.OK}
	case isBulk || err != nil:
		return check.Reply{Kind: check.Bulk, Bulk: text}
	default:
		return check.Reply{Kind: check.Int, Int: n}
	}
}

// parseMulti reads a transaction: `WATCH k a MULTI SET k b ; GET j` watches k, which must hold a, or nothing with
// `nil`.
func parseMulti(op *check.Operation, words []string) {
	op.Multi = &check.Multi{}
	for ; words[0] == "WATCH"; words = words[3:] {
		w := check.Watched{Key: words[1], Value: words[2], Present: true}
		if w.Value == "nil" {
			w.Value, w.Present = "", false
		}
		op.Multi.Watched = append(op.Multi.Watched, w)
		op.Keys = append(op.Keys, w.Key)
	}
	for deed := range strings.SplitSeq(strings.Join(words[1:], " "), " ; ") {
		words := strings.Fields(deed)
		step := check.Operation{Kind: kinds[words[0]]}
		if words[0] == "REFUSE" {
			step.Kind, step.Keys = check.Refuse, words[1:]
		} else {
			parseArguments(&step, words[1:])
		}
		op.Multi.Steps = append(op.Multi.Steps, step)
		op.Keys = append(op.Keys, step.Keys...)
	}
	slices.Sort(op.Keys)
	op.Keys = slices.Compact(op.Keys)
}

// parseMultiReply reads a word for each step; `changed` means that a watched key had changed, `undone` that all was
// refused.
func parseMultiReply(m *check.Multi, text string) check.Reply {
	switch text {
	case "changed":
		return check.Reply{}
	case "undone":
		return check.Reply{Kind: check.ReplyError}
	}
	reply := check.Reply{Kind: check.Array}
	for i, word := range strings.Fields(text) {
		reply.Array = append(reply.Array, parseReply(m.Steps[i].Kind, m.Steps[i].Options, word))
	}
	return reply
}
