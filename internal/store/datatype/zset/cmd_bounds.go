package zset

import (
	"bytes"
	"math"
	"sort"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// rangeBound is the lower or upper bound of a range by score or by member.
type rangeBound struct {
	score  float64
	member []byte
	// named means that the bound is a member; otherwise it is a score.
	named bool
	// end is -1 for a bound below all members ("-"), 1 for one above all ("+"), otherwise 0.
	end int
	// exclusive means that the bound itself is not part of the range.
	exclusive bool
}

var (
	errScoreBound  = syntax.Invalidf("min or max is not a float")
	errMemberBound = syntax.Invalidf("min or max not valid string range item")
)

func parseBounds(by rangeBy, low, high []byte) (from, to rangeBound, err *katakv.Error) {
	parse, refusal := parseScoreBound, errScoreBound
	if by == byMember {
		parse, refusal = parseMemberBound, errMemberBound
	}
	from, ok := parse(low)
	if ok {
		to, ok = parse(high)
	}
	if !ok {
		return from, to, refusal
	}
	return from, to, nil
}

// parseScoreBound parses a score. As in Redis, a bound may have leading spaces, may be empty, which means zero, and may
// exceed the range of a double.
func parseScoreBound(text []byte) (b rangeBound, ok bool) {
	text, b.exclusive = bytes.CutPrefix(text, []byte("("))
	if len(text) == 0 {
		return b, true
	}
	text = bytes.TrimLeft(text, " \t\n\v\f\r")
	if b.score, ok = syntax.ParseDouble(text); ok {
		return b, true
	}
	if x, isNumber := syntax.ParseLongDouble(text); isNumber {
		b.score, _ = x.Float64()
		return b, true
	}
	return b, false
}

func parseMemberBound(text []byte) (b rangeBound, ok bool) {
	b.named = true
	switch {
	case string(text) == "-":
		b.end = -1
	case string(text) == "+":
		b.end = 1
	case len(text) > 0 && (text[0] == '(' || text[0] == '['):
		b.member, b.exclusive = text[1:], text[0] == '('
	default:
		return b, false
	}
	return b, true
}

// boundsOf converts the bounds of a range into positions in the sorted set.
func boundsOf(s *SortedSet, low, high rangeBound) (from, to Bound) {
	if !low.named {
		return low.position(low.score, low.exclusive), high.position(high.score, !high.exclusive)
	}
	score := scoreAtEnd(s, false)
	if score != scoreAtEnd(s, true) {
		return low.search(s, low.exclusive), high.search(s, !high.exclusive)
	}
	return low.position(score, low.exclusive), high.position(score, !high.exclusive)
}

// scoreAtEnd returns the lowest score of the set, or the highest.
func scoreAtEnd(s *SortedSet, highest bool) (score float64) {
	s.Visit(Range{Reverse: highest, Limit: 1}, func(e Scored) bool {
		score = e.Score
		return true
	})
	return score
}

// search returns the position before the member, or after it if behind is set, in a set with different scores. It uses
// a binary search, which is correct only if members are in the order of their scores. For other sets Redis does not
// define the result of a range by member.
func (b *rangeBound) search(s *SortedSet, behind bool) Bound {
	if b.end != 0 {
		return b.position(0, behind)
	}
	rank := sort.Search(s.Len(), func(rank int) bool {
		e, _ := s.At(rank)
		order := bytes.Compare(e.Member, b.member)
		return order > 0 || order == 0 && !behind
	})
	if e, found := s.At(rank); found {
		return BeforeMember(e.Score, e.Member)
	}
	return BehindScore(math.Inf(1))
}

// position returns the position before the bound, or after it if behind is set. If the bound is a member, score is its
// score.
func (b *rangeBound) position(score float64, behind bool) Bound {
	switch {
	case b.end < 0:
		return BeforeScore(math.Inf(-1))
	case b.end > 0:
		return BehindScore(math.Inf(1))
	case b.named && behind:
		return BehindMember(score, b.member)
	case b.named:
		return BeforeMember(score, b.member)
	case behind:
		return BehindScore(score)
	}
	return BeforeScore(score)
}
