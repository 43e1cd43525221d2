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

// parseBounds parses the min and max arguments of a range command: as members for a lexicographic range (BYLEX),
// otherwise as scores. Each kind has its own error message, as in Redis.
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

// parseScoreBound parses the min or max of a range by score, where a leading "(" makes the bound exclusive. As in
// Redis, a bound is more lenient than a score: it may have leading spaces, may be empty, which means zero, and may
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

// parseMemberBound parses the min or max of a lexicographic range (BYLEX): "[member" is inclusive, "(member" is
// exclusive, and "-" and "+" lie below and above all members.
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

// boundsOf converts the min and max of a range by score or by member into positions between elements of the set. An
// exclusive min and an inclusive max both lie after the elements that equal them.
func boundsOf(s *SortedSet, low, high rangeBound) (from, to Bound) {
	if !low.named {
		return low.position(low.score, low.exclusive), high.position(high.score, !high.exclusive)
	}
	// Elements are ordered by score first, so the position of a member needs a score. Ranges by member are meant for
	// sets in which all scores are equal. If the lowest and the highest differ, fall back to a binary search.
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

// search finds the position of a lexicographic bound (BYLEX) in a set whose scores are not all equal: just before the
// bound's member, or just after it if after is set. It does a binary search over the ranks, which is correct only
// if the members ascend with their scores. For other sets Redis does not define the result.
func (b *rangeBound) search(s *SortedSet, after bool) Bound {
	if b.end != 0 {
		return b.position(0, after)
	}
	rank := sort.Search(s.Len(), func(rank int) bool {
		e, _ := s.At(rank)
		order := bytes.Compare(e.Member, b.member)
		return order > 0 || order == 0 && !after
	})
	if e, found := s.At(rank); found {
		return BeforeMember(e.Score, e.Member)
	}
	return AfterScore(math.Inf(1))
}

// position converts the min or max of a range into a position between elements: just before the elements that equal
// the bound, or just after them if after is set. The bounds "-" and "+" give the two ends of the set. Elements are
// ordered by score first, so the caller must also supply a score for a bound that is a member.
func (b *rangeBound) position(score float64, after bool) Bound {
	switch {
	case b.end < 0:
		return BeforeScore(math.Inf(-1))
	case b.end > 0:
		return AfterScore(math.Inf(1))
	case b.named && after:
		return AfterMember(score, b.member)
	case b.named:
		return BeforeMember(score, b.member)
	case after:
		return AfterScore(score)
	}
	return BeforeScore(score)
}
