package check

import (
	"fmt"
	"strings"

	"github.com/katakv/katakv"
)

var kindNames = [...]string{
	Get: "GET", MGet: "MGET", Exists: "EXISTS", Strlen: "STRLEN", Set: "SET", SetNX: "SETNX", MSet: "MSET", Del: "DEL",
	IncrBy: "INCRBY", Append: "APPEND", CompareAndSet: "CAS", Transaction: "MULTI", Refuse: "REFUSE",
}

// String returns the name of the Redis command.
func (k Kind) String() string {
	if int(k) < len(kindNames) && kindNames[k] != "" {
		return kindNames[k]
	}
	return fmt.Sprintf("kind-%d", uint8(k))
}

// String returns the operation on one line: `c3 1.2s..1.25s SET "k" "v" NX -> OK`.
func (op *Operation) String() string {
	var line strings.Builder
	fmt.Fprintf(&line, "c%d %v..", op.Client, op.Call)
	if op.Return != Never {
		fmt.Fprintf(&line, "%v", op.Return)
	}
	line.WriteString(" " + op.describe())
	switch op.Outcome {
	case katakv.OutcomeApplied:
		fmt.Fprintf(&line, " -> %v", op.Reply)
	case katakv.OutcomeUnknown:
		line.WriteString(" -> ?")
	default:
		line.WriteString(" -> not applied")
	}
	if op.Served.Index != 0 {
		fmt.Fprintf(&line, " by %v at %v/%d, %v", op.Served.Node, op.Served.Shard, op.Served.Index, op.Served.Level)
		if op.Served.Level != katakv.LevelStrong {
			fmt.Fprintf(&line, ", age %v", op.Served.Age)
		}
	}
	return line.String()
}

// describe returns the operation as a Redis command with quoted and shortened arguments, for the checkers' messages.
func (op *Operation) describe() string {
	if op.Kind == Transaction {
		return op.Multi.String()
	}
	var line strings.Builder
	line.WriteString(op.Kind.String())
	for i, key := range op.Keys {
		fmt.Fprintf(&line, " %q", key)
		if i < len(op.Values) {
			fmt.Fprintf(&line, " %s", Shorten(op.Values[i]))
		}
	}
	switch op.Kind {
	case IncrBy:
		fmt.Fprintf(&line, " %d", op.Delta)
	case CompareAndSet:
		fmt.Fprintf(&line, " %s", Shorten(op.Values[1]))
	}
	// The names are in the order of the bits of SetOptions.
	for i, name := range []string{"NX", "XX", "GET"} {
		if op.Options&(1<<i) != 0 {
			line.WriteString(" " + name)
		}
	}
	return line.String()
}

// String returns the reply as redis-cli would show it, on one line.
func (r Reply) String() string {
	switch r.Kind {
	case Nil:
		return "nil"
	case OK:
		return "OK"
	case Int:
		return fmt.Sprint(r.Int)
	case Bulk:
		return Shorten(r.Bulk)
	case Array:
		return fmt.Sprint(r.Array)
	default:
		return "error " + r.Error
	}
}

// String returns the values of the keys.
func (s *state) String() string {
	var line strings.Builder
	for i, v := range s.values {
		fmt.Fprintf(&line, "%s%q: %v", strings.Repeat(", ", min(i, 1)), s.home.keys[i], bulk(v))
	}
	return line.String()
}

// Shorten quotes a value. Of a long one it keeps the beginning and the end, where values usually differ.
func Shorten(text string) string {
	const most = 64
	if len(text) <= most {
		return fmt.Sprintf("%q", text)
	}
	return fmt.Sprintf("%q...%q (%d bytes)", text[:most/4], text[len(text)-most/2:], len(text))
}
