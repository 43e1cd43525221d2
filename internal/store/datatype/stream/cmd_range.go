package stream

import (
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// streamRangeOptions are the arguments of XRANGE and XREVRANGE.
type streamRangeOptions struct {
	from, to ID
	count    int64 // -1 means all
}

func checkStreamRange(args [][]byte, down bool) *katakv.Error {
	_, err := parseStreamRange(args, down)
	return err
}

// parseStreamRange parses the arguments of XRANGE, or of XREVRANGE if down is set, which gives the higher id first.
// The count is -1 without COUNT. A negative COUNT becomes 0, as in Redis.
func parseStreamRange(args [][]byte, down bool) (o streamRangeOptions, err *katakv.Error) {
	from, to := args[2], args[3]
	if down {
		from, to = to, from
	}
	if o.from, err = parseRangeStart(from); err != nil {
		return o, err
	}
	if o.to, err = parseRangeEnd(to); err != nil {
		return o, err
	}
	o.count = -1
	for rest := args[4:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) == 1 || !syntax.EqualFold(rest[0], "count") {
			return o, syntax.ErrSyntax
		}
		n, ok := syntax.ParseInt(rest[1])
		if !ok {
			return o, syntax.ErrNotInteger
		}
		o.count = max(n, 0)
	}
	return o, nil
}

var (
	errRangeStart = syntax.Invalidf("invalid start ID for the interval")
	errRangeEnd   = syntax.Invalidf("invalid end ID for the interval")
)

// parseRangeStart parses the lowest id of a range. A leading parenthesis excludes the id itself.
func parseRangeStart(arg []byte) (ID, *katakv.Error) {
	return parseBound(arg, 0, ID.Next, errRangeStart)
}

// parseRangeEnd parses the highest id of a range, like parseRangeStart.
func parseRangeEnd(arg []byte) (ID, *katakv.Error) {
	return parseBound(arg, math.MaxUint64, ID.Prev, errRangeEnd)
}

// parseBound parses one end of a range of stream ids into an inclusive id. An id without a sequence number gets the
// number missing. A leading "(" makes the bound exclusive, so inward steps to the neighboring id inside the range. If
// there is no such id, the error is outside.
func parseBound(arg []byte, missing uint64, inward func(ID) (ID, bool), outside *katakv.Error) (ID, *katakv.Error) {
	if len(arg) < 2 || arg[0] != '(' {
		return parseStreamID(arg, missing)
	}
	id, err := parseExactID(arg[1:], missing)
	id, ok := inward(id)
	if err == nil && !ok {
		err = outside
	}
	return id, err
}

var _ = commands.Add(&command.Spec{
	Name: "xrange", Syntax: "key start end [COUNT count]", Arity: -4, Flags: command.SpecReadOnly,
	Since: "5.0.0", Complexity: "O(log(N)+M) for M of N entries",
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return streamRange(tx, args, false) },
	Options: func(args [][]byte) *katakv.Error { return checkStreamRange(args, false) },
	Summary: "Returns the entries from one id to another",
})

var _ = commands.Add(&command.Spec{
	Name: "xrevrange", Syntax: "key end start [COUNT count]", Arity: -4, Flags: command.SpecReadOnly,
	Since: "5.0.0", Complexity: "O(log(N)+M) for M of N entries",
	Exec:    func(tx command.Tx, args [][]byte) command.Reply { return streamRange(tx, args, true) },
	Options: func(args [][]byte) *katakv.Error { return checkStreamRange(args, true) },
	Summary: "Returns the entries from one id back to another",
})

// streamRange executes XRANGE, or XREVRANGE if down is set. As in Redis, COUNT 0 gives a nil array for an existing
// stream, and an empty array for a missing key.
func streamRange(tx command.Tx, args [][]byte, down bool) command.Reply {
	o, _ := parseStreamRange(args, down)
	s, err := OpenKey(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	if o.count == 0 && s.Exists() {
		return command.Reply{Kind: command.ReplyNilArray}
	}
	visit := s.Ascend
	if down {
		visit = s.Descend
	}
	most := int64(s.size)
	if o.count > 0 {
		most = min(most, o.count)
	}
	sink := tx.Sink(int(most))
	if sink == nil {
		return entriesReply(s, visit, o.from, o.to, o.count)
	}
	// The sink keeps nothing, so all entries share one reply.
	left, parts := o.count, []command.Reply{{Kind: command.ReplyBulk}, {Kind: command.ReplyArray}}
	id, fields := &parts[0], &parts[1]
	visit(o.from, o.to, func(e Entry) bool {
		id.Bulk, fields.Array = e.ID.AppendText(id.Bulk[:0]), slices.Grow(fields.Array[:0], len(e.Fields))
		for _, text := range e.Fields {
			fields.Array = append(fields.Array, command.BulkReply(text))
		}
		sink.Emit(command.ReplyArray, command.Reply{Kind: command.ReplyArray, Array: parts})
		left--
		return left != 0
	})
	return command.Reply{Kind: command.ReplyArray}
}

// entryWalk is [stream.Stream.Ascend] or [stream.Stream.Descend].
type entryWalk func(from, to ID, visit func(Entry) bool)

// entriesReply returns up to count entries between two ids, in the direction of visit; a count below 1 means all.
// When the reply reaches manyEntries, it measures the whole result once, so that an oversized reply fails before it
// is built.
func entriesReply(s *Stream, visit entryWalk, from, to ID, count int64) command.Reply {
	reply := command.Reply{Kind: command.ReplyArray}
	visit(from, to, func(e Entry) bool {
		reply.Array = append(reply.Array, s.keep(entryReply(e)))
		return int64(len(reply.Array)) != count &&
			(len(reply.Array) != manyEntries || entriesFit(s, visit, from, to, count))
	})
	return reply
}
