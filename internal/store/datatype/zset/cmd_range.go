package zset

import (
	"math"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// rangeBy says by what a range selects members.
type rangeBy uint8

const (
	byRank rangeBy = iota
	byScore
	byMember
)

// rangeCommand describes what the name of a command says about its range, such as ZREVRANGEBYSCORE.
type rangeCommand struct {
	by      rangeBy
	reverse bool
	// anyOrder means that BYSCORE, BYLEX and REV may be used, as in ZRANGE.
	anyOrder bool
	// store is 1 if a destination key comes before the key that is read, otherwise 0.
	store int
}

// sortedRange is a range as the arguments of a command describe it.
type sortedRange struct {
	by          rangeBy
	reverse     bool
	scores      bool
	skip, limit int64
	// low and high are the bounds of a range by score or member, first and last those of a range by rank.
	low, high   rangeBound
	first, last int64
}

var (
	errLimitByRank = syntax.Invalidf(
		"syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	errScoresByName = syntax.Invalidf("syntax error, WITHSCORES not supported in combination with BYLEX")
)

func (c rangeCommand) check(args [][]byte) *katakv.Error {
	_, err := c.parse(args)
	return err
}

// parse parses the bounds and options of ZRANGE or one of its variants, with Redis's errors. The options come first,
// because they decide whether the bounds are ranks, scores or members. A reverse range by score or member gives max
// before min, so its bounds are swapped.
func (c rangeCommand) parse(args [][]byte) (r sortedRange, err *katakv.Error) {
	args = args[1+c.store:]
	r = sortedRange{by: c.by, reverse: c.reverse, limit: -1}
	if err = c.parseOptions(&r, args[3:]); err != nil {
		return r, err
	}
	switch {
	case r.limit != -1 && r.by == byRank:
		return r, errLimitByRank
	case r.scores && r.by == byMember:
		return r, errScoresByName
	}
	low, high := args[1], args[2]
	if r.by != byRank {
		if r.reverse {
			low, high = high, low
		}
		r.low, r.high, err = parseBounds(r.by, low, high)
		return r, err
	}
	var ok, also bool
	r.first, ok = syntax.ParseInt(low)
	r.last, also = syntax.ParseInt(high)
	if !ok || !also {
		return r, syntax.ErrNotInteger
	}
	return r, nil
}

// parseOptions parses the options after the bounds of ZRANGE or one of its variants. BYSCORE or BYLEX, and REV, are
// allowed only once each, and only for ZRANGE and ZRANGESTORE (anyOrder). For the other commands the name already
// implies them, as in ZREVRANGEBYSCORE.
func (c rangeCommand) parseOptions(r *sortedRange, options [][]byte) *katakv.Error {
	chosen := !c.anyOrder
	for i := 0; i < len(options); i++ {
		switch {
		case c.store == 0 && syntax.EqualFold(options[i], "withscores"):
			r.scores = true
		case syntax.EqualFold(options[i], "limit") && i+2 < len(options):
			var ok, also bool
			r.skip, ok = syntax.ParseInt(options[i+1])
			r.limit, also = syntax.ParseInt(options[i+2])
			if !ok || !also {
				return syntax.ErrNotInteger
			}
			i += 2
		case c.anyOrder && !r.reverse && syntax.EqualFold(options[i], "rev"):
			r.reverse = true
		case !chosen && syntax.EqualFold(options[i], "bylex"):
			r.by, chosen = byMember, true
		case !chosen && syntax.EqualFold(options[i], "byscore"):
			r.by, chosen = byScore, true
		default:
			return syntax.ErrSyntax
		}
	}
	return nil
}

var _ = commands.Add(
	rangeSpec("zrange", "start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]", "1.2.0",
		"Returns a range of members by rank, by score or by member", rangeCommand{anyOrder: true}),
	rangeSpec("zrevrange", "start stop [WITHSCORES]", "1.2.0",
		"Returns a range of members by rank, from the highest score down", rangeCommand{reverse: true}),
	rangeSpec("zrangebyscore", "min max [WITHSCORES] [LIMIT offset count]", "1.0.5",
		"Returns the members with scores in a range", rangeCommand{by: byScore}),
	rangeSpec("zrevrangebyscore", "max min [WITHSCORES] [LIMIT offset count]", "2.2.0",
		"Returns the members with scores in a range, from the highest down",
		rangeCommand{by: byScore, reverse: true}),
	rangeSpec("zrangebylex", "min max [LIMIT offset count]", "2.8.9",
		"Returns a range of members that have the same score", rangeCommand{by: byMember}),
	rangeSpec("zrevrangebylex", "max min [LIMIT offset count]", "2.8.9",
		"Returns a range of members that have the same score, in reverse order",
		rangeCommand{by: byMember, reverse: true}),
)

// rangeSpec returns the row of a command that returns a range.
func rangeSpec(name, syntax, since, summary string, c rangeCommand) *command.Spec {
	return &command.Spec{
		Name: name, Syntax: "key " + syntax, Arity: -4, Flags: command.SpecReadOnly, Since: since,
		Complexity: "O(log(N)+M) for M of N members", Exec: c.exec, Options: c.check,
		Summary: summary,
	}
}

var _ = commands.Add(&command.Spec{
	Name: "zrangestore", Syntax: "destination source min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]", Arity: -5,
	FirstKey: 1, LastKey: 2, Step: 1, Flags: command.SpecWrite | command.SpecDenyOOM, Since: "6.2.0",
	Complexity: "O(log(N)+M) for M of N members", Access: "OW update;RO access", Evidence: command.EvidencePositive,
	Exec: rangeCommand{anyOrder: true, store: 1}.exec, Options: rangeCommand{anyOrder: true, store: 1}.check,
	Summary: "Stores a range of a sorted set in the destination, and returns its size",
})

// exec executes ZRANGE and its variants. It replies with the elements of the range, or for ZRANGESTORE stores them in
// the destination key. c.store is 1 for ZRANGESTORE, whose destination shifts the source key by one argument. The
// arguments were validated before, so parsing cannot fail.
func (c rangeCommand) exec(tx command.Tx, args [][]byte) command.Reply {
	r, _ := c.parse(args)
	s, err := openSorted(tx, args[1+c.store])
	if err != nil {
		return command.ErrorReply(err)
	}
	defer s.store.Pass(s.store.Pass(true))
	selected := r.within(s)
	if c.store > 0 {
		var elements []Scored
		s.VisitAll(selected, func(e Scored) {
			if tx.Hold(collection.ValueBytes + len(e.Member)) {
				elements = append(elements, Scored{Member: slices.Clone(e.Member), Score: e.Score})
			}
		})
		return storeScored(tx, args[1], elements, "zrangestore")
	}
	expected := 0
	if r.by == byRank {
		expected = selected.Limit
	}
	found := newElementsReply(tx, r.scores, expected)
	s.VisitAll(selected, found.add)
	return found.Reply()
}

// within converts the parsed arguments of a range command into a Range of the set s. A range by rank becomes a skip
// and a limit. A LIMIT offset that is negative or beyond the set selects nothing, as in Redis: the zero Range has a
// limit of 0. A negative LIMIT count selects all.
func (r *sortedRange) within(s *SortedSet) Range {
	if r.by == byRank {
		first, last := ranksWithin(r.first, r.last, s.Len())
		return Range{Reverse: r.reverse, Skip: first, Limit: last - first + 1}
	}
	if r.skip < 0 || r.skip >= int64(s.Len()) {
		return Range{}
	}
	from, to := boundsOf(s, r.low, r.high)
	return Range{
		From: from, To: to, Reverse: r.reverse, Skip: int(r.skip), Limit: int(max(-1, min(r.limit, math.MaxInt32))),
	}
}

func checkBounds(by rangeBy) func(args [][]byte) *katakv.Error {
	return func(args [][]byte) *katakv.Error {
		_, _, err := parseBounds(by, args[2], args[3])
		return err
	}
}

var _ = commands.Add(&command.Spec{
	Name: "zcount", Syntax: "key min max", Arity: 4, Flags: command.SpecReadOnly | command.SpecFast, Since: "2.0.0",
	Complexity: "O(log(N)) for N members",
	Exec:       func(tx command.Tx, args [][]byte) command.Reply { return countRange(tx, args, byScore) },
	Options:    checkBounds(byScore),
	Summary:    "Returns how many members have scores in a range",
})

var _ = commands.Add(&command.Spec{
	Name: "zlexcount", Syntax: "key min max", Arity: 4, Flags: command.SpecReadOnly | command.SpecFast, Since: "2.8.9",
	Complexity: "O(log(N)) for N members",
	Exec:       func(tx command.Tx, args [][]byte) command.Reply { return countRange(tx, args, byMember) },
	Options:    checkBounds(byMember),
	Summary:    "Returns how many members there are in a range, which all have the same score",
})

// countRange executes ZCOUNT, or ZLEXCOUNT if by is byMember: it replies with the number of members between min and
// max. The arguments were validated before, so parsing cannot fail.
func countRange(tx command.Tx, args [][]byte, by rangeBy) command.Reply {
	s, err := openSorted(tx, args[1])
	if err != nil {
		return command.ErrorReply(err)
	}
	low, high, _ := parseBounds(by, args[2], args[3])
	return command.IntReply(int64(s.Count(boundsOf(s, low, high))))
}

// ranksWithin converts the inclusive start and stop indexes of a command such as ZRANGE into ranks of a set with size
// elements. As in Redis, negative indexes count from the end, and indexes outside the set are clamped. For an empty
// range it returns 0 and -1, so that to-from+1 is the count in every case.
func ranksWithin(first, last int64, size int) (from, to int) {
	if first < 0 {
		first = max(0, first+int64(size))
	}
	if last < 0 {
		last += int64(size)
	}
	last = min(last, int64(size)-1)
	if first > last {
		return 0, -1
	}
	return int(first), int(last)
}
