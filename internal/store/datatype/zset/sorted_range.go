package zset

import (
	"bytes"
	"slices"
)

// Bound is a position between elements of a sorted set.
type Bound []byte

// BeforeScore returns the position before all elements with a score.
func BeforeScore(score float64) Bound { return appendScore(nil, score) }

// AfterScore returns the position after all elements with a score. Element keys begin with the encoded score, so
// that position is the encoded score plus one, as a big-endian number.
func AfterScore(score float64) Bound {
	b := appendScore(nil, score)
	for i := scoreBytes - 1; ; i-- { // ends, as no score has only bytes of 0xff
		if b[i]++; b[i] != 0 {
			return b
		}
	}
}

// BeforeMember returns the position before the element with a score and a member, whether it exists or not.
func BeforeMember(score float64, member []byte) Bound { return sortKeyOf(member, score).key }

// AfterMember returns the position after that element.
func AfterMember(score float64, member []byte) Bound { return append(sortKeyOf(member, score).key, 0) }

// Range selects the elements between two positions. The zero value of From and To selects all.
type Range struct {
	// A nil From is the start of the set, and a nil To its end.
	From, To Bound
	// Reverse visits the elements in descending order.
	Reverse bool
	// Skip is how many elements are skipped, and Limit how many are visited after that; a negative Limit means all.
	Skip, Limit int
}

// Rank returns how many elements lie before a position.
func (s *SortedSet) Rank(b Bound) int {
	s.writeSubkeys()
	if s.tree != nil {
		return s.tree.Rank(b)
	}
	return s.search(b)
}

// Count returns how many elements lie between two positions.
func (s *SortedSet) Count(from, to Bound) int {
	end := s.size
	if to != nil {
		end = s.Rank(to)
	}
	return max(0, end-s.Rank(from))
}

// countIn returns how many elements a range has.
func (s *SortedSet) countIn(r Range) int {
	n := max(s.Count(r.From, r.To)-r.Skip, 0)
	if r.Limit >= 0 {
		return min(n, r.Limit)
	}
	return n
}

// longVisit is the number of elements after which counting the rest of a range costs little in comparison.
const longVisit = 1 << 14

// VisitAll visits all elements of a range, for a command that needs every one. After longVisit elements it counts the
// rest once, and stops if they would exceed the command's read limit, which fails the command. So an oversized range
// fails early, and short ranges do not pay for the count.
func (s *SortedSet) VisitAll(r Range, visit func(Scored)) {
	seen := 0
	s.visitKeys(r, func(p sortKey) bool {
		visit(p.scored())
		seen++
		return seen != longVisit || s.CanRead(s.countIn(r)-seen)
	})
}

// Visit visits the elements of a range until visit returns false. Members are valid during the call of visit, which
// must not write.
func (s *SortedSet) Visit(r Range, visit func(Scored) bool) {
	s.visitKeys(r, func(p sortKey) bool { return visit(p.scored()) })
}

// visitKeys visits the sort keys of the elements in a range, honoring its direction, skip and limit, until visit
// returns false. All range reads build on it. Skipped elements are not scanned: the start is found by rank.
func (s *SortedSet) visitKeys(r Range, visit func(sortKey) bool) {
	s.writeSubkeys()
	if r.Limit == 0 {
		return
	}
	each := func(p sortKey) bool {
		r.Limit-- // a negative limit never reaches 0
		return visit(p) && r.Limit != 0
	}
	// An element's value in the tree is empty unless its score is -0.
	visitElement := func(key, value []byte) bool { return each(sortKey{key, len(value) > 0}) }
	if s.tree != nil && r.Skip > 0 && !r.Reverse {
		s.tree.AscendAt(s.Rank(r.From)+r.Skip, func(key, value []byte) bool {
			return (r.To == nil || bytes.Compare(key, r.To) < 0) && visitElement(key, value)
		})
		return
	}
	if !s.skip(&r) {
		return
	}
	switch {
	case s.tree != nil && r.Reverse:
		s.tree.Descend(r.From, r.To, visitElement)
	case s.tree != nil:
		s.tree.Ascend(r.From, r.To, visitElement)
	default:
		s.visitPacked(&r, each)
	}
}

// visitPacked visits the elements between r.From and r.To in a small set, which is packed in the head, until each
// returns false. It follows r.Reverse. The caller handles r.Skip and r.Limit.
func (s *SortedSet) visitPacked(r *Range, each func(sortKey) bool) {
	from, to := s.search(r.From), len(s.packed)
	if r.To != nil {
		to = s.search(r.To)
	}
	for n := from; n < to; n++ {
		i := n
		if r.Reverse {
			i = from + to - 1 - n
		}
		if !each(s.packed[i]) {
			return
		}
	}
}

// skip applies r.Skip, the offset of a range, without reading the skipped elements: it computes the rank at which the
// visit starts and moves the bound there. That is r.From, or r.To for a reverse range. It returns false if the offset
// leads beyond the end of the set.
func (s *SortedSet) skip(r *Range) bool {
	if r.Skip == 0 {
		return true
	}
	if !r.Reverse {
		rank := s.Rank(r.From) + r.Skip
		if rank >= s.size {
			return false
		}
		r.From = s.boundAt(rank)
		return true
	}
	rank := s.size - r.Skip
	if r.To != nil {
		rank = s.Rank(r.To) - r.Skip
	}
	if rank <= 0 {
		return false
	}
	r.To = s.boundAt(rank)
	return true
}

// boundAt returns the position before the element with a rank, which must exist.
func (s *SortedSet) boundAt(rank int) Bound {
	if s.tree == nil {
		return s.packed[rank].key
	}
	key, _, _ := s.tree.At(rank)
	return key
}

// At returns the element with a rank, if it exists. The rank must not be negative. The caller owns the member.
func (s *SortedSet) At(rank int) (e Scored, found bool) {
	s.Visit(Range{Skip: rank, Limit: 1}, func(at Scored) bool {
		e, found = Scored{slices.Clone(at.Member), at.Score}, true
		return true
	})
	return e, found
}

// walkedRanks is the distance up to which walking to the next rank reads fewer subkeys than searching for it.
const walkedRanks = 128

// AtRanks returns the elements with the given ranks, in the same order, for ZRANDMEMBER. Ranks may repeat. It reads
// them in ascending order, and continues one scan while the next rank is near, which is cheaper than a seek. Elements
// that cannot be read stay empty.
func (s *SortedSet) AtRanks(ranks []int) []Scored {
	defer s.store.Pass(s.store.Pass(true))
	elements, wanted := make([]Scored, len(ranks)), make([]int, len(ranks))
	for i := range wanted {
		wanted[i] = i
	}
	slices.SortFunc(wanted, func(a, b int) int { return ranks[a] - ranks[b] })
	// wanted has the indexes of the ranks that are still unread. Each round is one scan. A round without progress, as
	// after the read limit is exceeded, ends the loop.
	for before := -1; len(wanted) > 0 && len(wanted) != before; {
		before = len(wanted)
		rank := ranks[wanted[0]]
		s.Visit(Range{Skip: rank, Limit: -1}, func(e Scored) bool {
			for again := false; len(wanted) > 0 && ranks[wanted[0]] == rank; again, wanted = true, wanted[1:] {
				// Repeats count as reads too.
				if again && s.tree != nil && !s.store.MayRead(len(e.Member)) || !s.store.Hold(len(e.Member)) {
					wanted = nil
					break
				}
				elements[wanted[0]] = Scored{slices.Clone(e.Member), e.Score}
			}
			rank++
			return len(wanted) > 0 && ranks[wanted[0]]-rank < walkedRanks
		})
	}
	return elements
}
