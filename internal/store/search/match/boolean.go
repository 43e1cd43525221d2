package match

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/store/search/heap"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// conjunction matches what all children match. Here and in a union, scores are added in the order of the query, so
// that rounding is the same in every segment.
type conjunction struct {
	search   *search
	children []clause
	byCost   []clause
	phrase   *query.Phrase // nil if positions do not matter
}

func newConjunction(s *search, children []clause, phrase *query.Phrase) *conjunction {
	byCost := slices.Clone(children)
	slices.SortFunc(byCost, func(a, b clause) int { return cmp.Compare(a.cost(), b.cost()) })
	return &conjunction{s, children, byCost, phrase}
}

func (c *conjunction) cost() int           { return c.byCost[0].cost() }
func (c *conjunction) has(doc uint32) bool { return c.byCost[0].has(doc) && c.confirms(doc) }

// seek returns the first document at or after target that matches all children of an AND or a phrase, or segment.None.
// Only the child with the fewest matches produces candidates, and the others just test them.
func (c *conjunction) seek(target uint32) uint32 {
	for c.search.err == nil {
		doc := c.byCost[0].seek(target)
		if doc == segment.None || c.confirms(doc) {
			return doc
		}
		target = doc + 1
	}
	return segment.None
}

// confirms reports whether a candidate from the most selective child also matches all other children, and for a phrase,
// whether the words are close enough. It tests the children in order of selectivity, to fail early.
func (c *conjunction) confirms(doc uint32) bool {
	c.search.spend(len(c.byCost))
	for _, child := range c.byCost[1:] {
		if !child.has(doc) {
			return false
		}
	}
	return c.phrase == nil || c.search.isPhrase(c.children, c.phrase)
}

func (c *conjunction) score(s *scoring) (sum float64) {
	for _, child := range c.children {
		sum += child.score(s)
	}
	return sum
}

func (c *conjunction) positions(dst []uint32) []uint32 {
	for _, child := range c.children {
		dst = child.positions(dst)
	}
	return dst
}

// narrowUnion is the number of children up to which visiting all is faster than keeping a heap.
const narrowUnion = 8

// union matches what any child matches.
type union struct {
	search    *search
	children  []clause
	expansion bool // of a pattern or fuzzy term, which scores as its best term
	total     int  // of the children's costs

	heads   heap.Heap[uint32, uint32] // set by the first seek; in heap order only if the union is wide
	current []int                     // the children that match the current document, in ascending order
}

// head has the current document of a child as its key, and the position of the child as its value.
type head = heap.Item[uint32, uint32]

func (c *union) cost() int { return c.total }

// has reports whether any child of an OR matches a document, and records the matching children in c.current. It does
// not stop at the first match, because scores and positions need all of them.
func (c *union) has(doc uint32) bool {
	// With many children, the heap avoids testing each. If all of them are already past doc, none matches.
	if len(c.children) > narrowUnion {
		return (c.heads == nil || c.heads[0].Key <= doc) && c.seek(doc) == doc
	}
	c.current = c.current[:0]
	for i, child := range c.children {
		if child.has(doc) {
			c.current = append(c.current, i)
		}
	}
	return len(c.current) > 0
}

// seek returns the first document at or after target that any child of an OR matches, or segment.None. It records the
// children that match it in c.current, for scoring. c.heads has the current document of each child. A few children are
// scanned linearly, and many are kept in a heap.
func (c *union) seek(target uint32) uint32 {
	if c.heads == nil {
		c.heads = make([]head, len(c.children))
		for i, child := range c.children {
			c.heads[i] = head{Key: child.seek(target), Value: uint32(i)}
		}
		if len(c.heads) > narrowUnion {
			c.heads.Init(nil)
		}
	}
	c.current = c.current[:0]
	if len(c.heads) > narrowUnion {
		return c.seekWide(target)
	}
	least := uint32(segment.None)
	for i := range c.heads {
		h := &c.heads[i]
		if h.Key < target {
			h.Key = c.children[i].seek(target)
		}
		if h.Key < least {
			least, c.current = h.Key, c.current[:0]
		}
		if h.Key == least {
			c.current = append(c.current, i)
		}
	}
	return least
}

// seekWide is [union.seek] for an OR with many children, whose current documents are in a min-heap. It advances the
// child at the top until the lowest document is at least target. It returns segment.None at the end, or if the search
// is canceled.
func (c *union) seekWide(target uint32) uint32 {
	top := &c.heads[0]
	for top.Key < target {
		if !c.search.spend(1) {
			return segment.None
		}
		c.heads.ReplaceLeast(head{Key: c.children[top.Value].seek(target), Value: top.Value}, nil)
	}
	if top.Key != segment.None {
		c.collect(0)
		// Scores are added in the order of the query, so that rounding is the same in every segment.
		slices.Sort(c.current)
	}
	return top.Key
}

// collect appends to c.current the children that are on the lowest document, searching the heap from position i down. A
// subtree whose root is on a later document cannot contain any.
func (c *union) collect(i int) {
	if i < len(c.heads) && c.heads[i].Key == c.heads[0].Key {
		c.current = append(c.current, int(c.heads[i].Value))
		c.collect(2*i + 1)
		c.collect(2*i + 2)
	}
}

// score returns the sum of the scores of the OR's children that match the current document. The DISMAX scorer takes
// their maximum instead. So does the expansion of a pattern or fuzzy term, which counts as one word of the query.
func (c *union) score(s *scoring) (result float64) {
	for _, i := range c.current {
		if score := c.children[i].score(s); c.expansion || s.scorer == DisMax {
			result = max(result, score)
		} else {
			result += score
		}
	}
	return result
}

func (c *union) positions(dst []uint32) []uint32 {
	for _, i := range c.current {
		dst = c.children[i].positions(dst)
	}
	return dst
}
