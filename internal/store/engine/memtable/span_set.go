package memtable

import (
	"bytes"
	"slices"
	"sort"

	"github.com/katakv/katakv/internal/store/engine"
)

// spanSet is a set of keys, as ascending spans that do not touch. It never changes, so readers need no lock. One commit
// may delete very many collections, each as a range.
type spanSet []engine.Span

// with returns the union of the set and some spans in any order.
func (s spanSet) with(spans ...engine.Span) spanSet {
	all := slices.Concat(s, spans)
	slices.SortFunc(all, func(a, b engine.Span) int { return bytes.Compare(a.Start, b.Start) })
	union := all[:0]
	for _, next := range all {
		switch last := len(union) - 1; {
		case string(next.Start) >= string(next.End):
		case last < 0 || string(next.Start) > string(union[last].End):
			union = append(union, next)
		case string(next.End) > string(union[last].End):
			union[last].End = next.End
		}
	}
	return union
}

// find returns the span that contains a key.
func (s spanSet) find(key []byte) (span engine.Span, ok bool) {
	at := sort.Search(len(s), func(i int) bool { return string(s[i].End) > string(key) })
	if at == len(s) || string(s[at].Start) > string(key) {
		return engine.Span{}, false
	}
	return s[at], true
}

func (s spanSet) contains(key []byte) bool {
	if len(s) == 0 {
		return false
	}
	_, ok := s.find(key)
	return ok
}
