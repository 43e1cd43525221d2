package match

import (
	"math"
	"slices"

	"github.com/katakv/katakv/internal/store/search/query"
)

// positionLists returns, for each clause, the sorted and distinct word positions at which it matches the current
// document, for phrase matching and proximity scoring. Clauses without positions, such as tags, are omitted. The lists
// share a buffer, and are valid until a clause moves. It returns nil if the search has failed or is canceled.
func (s *search) positionLists(clauses []clause) [][]uint32 {
	s.positions, s.lists = s.positions[:0], s.lists[:0]
	for _, c := range clauses {
		start := len(s.positions)
		s.positions = c.positions(s.positions)
		if list := s.positions[start:]; len(list) > 0 {
			slices.Sort(list)
			s.lists = append(s.lists, slices.Compact(list))
		}
		if len(s.positions) > maxPositions {
			s.fail(errTooManyPositions)
		}
		if !s.spend(len(s.positions) - start) {
			return nil
		}
	}
	return s.lists
}

// isPhrase reports whether clauses that all match the current document also satisfy a phrase's slop (the number of
// other words allowed between them) and order. With fewer than two clauses that have positions, nothing can be
// violated.
func (s *search) isPhrase(clauses []clause, phrase *query.Phrase) bool {
	lists := s.positionLists(clauses)
	switch {
	case len(lists) < 2:
		return true
	case phrase.InOrder:
		return s.fitInOrder(lists, phrase.Slop)
	default:
		return s.fitInAnyOrder(lists, phrase.Slop)
	}
}

// fitInOrder reports whether the words of a phrase occur in order, with at most slop other words between them in total.
// lists has the ascending positions of each word in the document. For each position of the first word, it greedily
// takes the earliest possible position of each following word. Later starts cannot use earlier positions, so the lists
// are consumed as it goes.
func (s *search) fitInOrder(lists [][]uint32, slop int) bool {
	rest := lists[1:]
	for _, first := range lists[0] {
		last := first
		for i, list := range rest {
			for len(list) > 0 && list[0] <= last {
				list = list[1:]
			}
			if len(list) == 0 || !s.spend(1) {
				return false
			}
			rest[i], last = list, list[0]
		}
		if int(last-first)-len(rest) <= slop {
			return true
		}
	}
	return false
}

// fitInAnyOrder reports whether the words of a phrase occur in any order, with at most slop other words between them in
// total. lists has the ascending positions of each word in the document. It slides a window that has one position of
// each list, always advancing the earliest. As in Redis, lists may share a position, but the window must span more than
// one word.
func (s *search) fitInAnyOrder(lists [][]uint32, slop int) bool {
	// Among lists at the same position, advancing the one with the nearest successor widens the window least.
	rank := func(list []uint32) uint64 {
		if len(list) == 1 {
			return uint64(list[0])<<32 | math.MaxUint32
		}
		return uint64(list[0])<<32 | uint64(list[1])
	}
	for s.spend(len(lists)) {
		earliest, last := 0, uint32(0)
		for i, list := range lists {
			if last = max(last, list[0]); rank(list) < rank(lists[earliest]) {
				earliest = i
			}
		}
		if width := int(last - lists[earliest][0]); width > 0 && width-(len(lists)-1) <= slop {
			return true
		}
		if lists[earliest] = lists[earliest][1:]; len(lists[earliest]) == 0 {
			break
		}
	}
	return false
}

// distancePenalty returns the number by which Redis's older scorers (BM25 and TFIDF) divide a score, so that documents
// rank lower if the query's words are far apart. It is the Euclidean norm, rounded down, of the distances between
// consecutive top-level clauses that match. If that is zero, it is the number of gaps between those clauses.
func (s *search) distancePenalty(root clause) float64 {
	clauses := make([]clause, 0, narrowUnion)
	switch c := root.(type) {
	case *boost:
		return s.distancePenalty(c.clause)
	case *conjunction:
		clauses = c.children
	case *union:
		if c.expansion {
			return 1
		}
		for _, i := range c.current {
			clauses = append(clauses, c.children[i])
		}
	}
	if len(clauses) < 2 {
		return 1
	}
	lists, squares := s.positionLists(clauses), 0.0
	for i := 1; i < len(lists); i++ {
		distance := float64(leastDistance(lists[i-1], lists[i]))
		squares += distance * distance
	}
	if squares == 0 {
		return float64(len(clauses) - 1)
	}
	return math.Floor(math.Sqrt(squares))
}

// leastDistance returns the smallest difference between a word position in a and one in b. Both lists are ascending and
// not empty. They are swapped as needed, so that the loop always advances the one with the lower first position.
func leastDistance(a, b []uint32) uint32 {
	least := uint32(math.MaxUint32)
	for ; len(a) > 0; a = a[1:] {
		if a[0] > b[0] {
			a, b = b, a
		}
		least = min(least, b[0]-a[0])
	}
	return least
}
