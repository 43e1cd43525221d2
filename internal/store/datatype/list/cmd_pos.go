package list

import (
	"bytes"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datatype"
	"github.com/katakv/katakv/internal/store/syntax"
)

// positionsOptions are the options of LPOS, after key and element.
type positionsOptions struct {
	// rank says which match is returned first, from 1. If it is negative, the search starts at the end of the list.
	rank int64
	// count limits the matches that are returned, maxLen the elements that are compared; zero means no limit.
	count, maxLen int64
	withCount     bool
}

var errRank = syntax.Invalidf("RANK can't be zero: use 1 to start from the first match, 2 from the second ... " +
	"or use negative to start from the end of the list")

// parsePositions parses the options of LPOS: RANK, COUNT and MAXLEN. By default LPOS returns the first match.
func parsePositions(args [][]byte) (positionsOptions, *katakv.Error) {
	o := positionsOptions{rank: 1, count: 1}
	for rest := args[3:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) == 1 {
			return o, syntax.ErrSyntax
		}
		n, ok := syntax.ParseInt(rest[1])
		switch {
		case syntax.EqualFold(rest[0], "rank"):
			switch o.rank = n; {
			case !ok:
				return o, syntax.ErrNotInteger
			case n == math.MinInt64: // as Redis from 7.2 on
				return o, datatype.ErrNegatable
			case n == 0:
				return o, errRank
			}
		case syntax.EqualFold(rest[0], "count"):
			if o.count, o.withCount = n, true; !ok || n < 0 {
				return o, syntax.Invalidf("COUNT can't be negative")
			}
		case syntax.EqualFold(rest[0], "maxlen"):
			if o.maxLen = n; !ok || n < 0 {
				return o, syntax.Invalidf("MAXLEN can't be negative")
			}
		default:
			return o, syntax.ErrSyntax
		}
	}
	return o, nil
}

var _ = commands.Add(&command.Spec{
	Name: "lpos", Syntax: "key element [RANK rank] [COUNT num-matches] [MAXLEN len]", Arity: -3,
	Flags: command.SpecReadOnly, Since: "6.0.6", Complexity: "O(N) for N elements that are looked at",
	Exec: openList.Then(listPositions), Options: syntax.Check(parsePositions),
	Summary: "Returns the index of an element in a list, or with COUNT those of several that are equal to it",
})

// listPositions implements LPOS. With COUNT it returns an array of the indexes of matching elements, and otherwise one
// index or nil.
func listPositions(_ command.Tx, args [][]byte, l *List) command.Reply {
	o, _ := parsePositions(args)
	found := positions(l, args[2], &o)
	switch {
	case o.withCount:
		return command.Reply{Kind: command.ReplyArray, Array: found}
	case len(found) > 0:
		return found[0]
	}
	return command.Reply{}
}

// positions returns the indexes of the list elements that equal wanted, for LPOS. It skips the matches before the
// o.rank-th one, and searches from the tail if the rank is negative. It stops after o.count matches or o.maxLen
// comparisons; zero means no limit.
func positions(l *List, wanted []byte, o *positionsOptions) []command.Reply {
	index, step, skip, visit := 0, 1, o.rank-1, l.Ascend
	if o.rank < 0 {
		index, step, skip, visit = l.Len()-1, -1, -o.rank-1, l.Descend
	}
	defer l.store.Pass(l.store.Pass(true))
	var found []command.Reply
	compared := int64(0)
	visit(index, func(element []byte) bool {
		if bytes.Equal(element, wanted) {
			if skip--; skip < 0 && l.store.Hold(collection.ValueBytes) {
				found = append(found, command.IntReply(int64(index)))
			}
		}
		compared++
		index += step
		return (o.count == 0 || int64(len(found)) < o.count) && (o.maxLen == 0 || compared < o.maxLen)
	})
	return found
}
