package match

import (
	"github.com/RoaringBitmap/roaring/v2"

	"github.com/katakv/katakv/internal/store/search/segment"
)

// clause is a cursor over the documents of one segment that match a query node. Its parent moves it either only by
// seek or only by has, each time beyond the current document.
type clause interface {
	// cost estimates the number of documents that seek visits in total.
	cost() int
	// seek moves to the first match that is at least target, and returns it or segment.None.
	seek(target uint32) uint32
	// has moves to a document and reports whether it matches.
	has(doc uint32) bool
	// score returns the clause's share of the score of the current match.
	score(s *scoring) float64
	// positions appends the positions of the matching words in the current match, in any order.
	positions(dst []uint32) []uint32
}

// filter is embedded by clauses without words.
type filter struct{}

func (filter) score(*scoring) float64          { return 0 }
func (filter) positions(dst []uint32) []uint32 { return dst }

// everything matches all documents.
type everything struct {
	filter
	documents int
}

// cost exceeds the number of documents, so that a conjunction takes its candidates from a more selective clause.
func (c *everything) cost() int                { return c.documents + 1 }
func (c *everything) has(uint32) bool          { return true }
func (c *everything) score(s *scoring) float64 { return s.term(1, 1) }

func (c *everything) seek(target uint32) uint32 {
	if target >= uint32(c.documents) {
		return segment.None
	}
	return target
}

// term matches the documents of a posting list.
type term struct {
	postings segment.Postings
	idf      float64
	fields   []int // the TEXT fields in which the term must occur; nil for any
	search   *search
}

func (c *term) cost() int                       { return c.postings.Len() }
func (c *term) has(doc uint32) bool             { return c.postings.Advance(doc) == doc && c.inFields() }
func (c *term) score(s *scoring) float64        { return s.term(c.idf, c.postings.Frequency()) }
func (c *term) positions(dst []uint32) []uint32 { return c.postings.AppendPositions(dst, c.fields) }

// seek returns the first document at or after target that has the term in one of the requested fields, or segment.None.
// All TEXT fields share one posting list per term, so documents that have it only in other fields are skipped.
func (c *term) seek(target uint32) uint32 {
	doc := c.postings.Advance(target)
	for c.fields != nil && doc != segment.None && !c.inFields() && c.search.spend(1) {
		doc = c.postings.Next()
	}
	return doc
}

// inFields reports whether the current document has the term in one of the requested fields. Only the term's positions
// record their fields, so it decodes those.
func (c *term) inFields() bool {
	if c.fields == nil {
		return true
	}
	c.search.positions = c.positions(c.search.positions[:0])
	return len(c.search.positions) > 0
}

// set matches the documents of a bitmap.
type set struct {
	filter
	rest roaring.IntPeekable
	len  int
	doc  uint32
}

// newSet treats nil as an empty bitmap.
func newSet(documents *roaring.Bitmap) set {
	if documents == nil || documents.IsEmpty() {
		return set{doc: segment.None}
	}
	rest := documents.Iterator()
	return set{rest: rest, len: int(documents.GetCardinality()), doc: rest.Next()}
}

func (c *set) cost() int           { return c.len }
func (c *set) has(doc uint32) bool { return c.doc <= doc && c.seek(doc) == doc }

// seek returns the first document in the bitmap that is at least target, or segment.None. It never moves back.
func (c *set) seek(target uint32) uint32 {
	if c.doc < target {
		// The iterator is already past c.doc, so the common step to the next document needs no search.
		if c.doc+1 < target {
			c.rest.AdvanceIfNeeded(target)
		}
		if c.doc = segment.None; c.rest.HasNext() {
			c.doc = c.rest.Next()
		}
	}
	return c.doc
}

// codeRange matches numbers or points. To produce candidates, it reads the field's sorted list. To test them, it reads
// their own values, so the width of the range does not matter.
type codeRange struct {
	filter
	search  *search
	segment *segment.Segment
	field   int
	lists   []segment.Sorted // contain all accepted codes
	accept  func(code uint64) bool

	selected *set
}

func (c *codeRange) has(doc uint32) bool      { return c.segment.HasCode(c.field, doc, c.accept) }
func (c *codeRange) score(s *scoring) float64 { return s.number() }

func (c *codeRange) cost() (pairs int) {
	for _, list := range c.lists {
		pairs += list.Len()
	}
	return pairs
}

// seek returns the first document at or after target whose number or point is in the range, or segment.None. The
// field's lists are sorted by value, not by document, so the first call collects all matches in a bitmap. A clause that
// only tests candidates never pays for that.
func (c *codeRange) seek(target uint32) uint32 {
	if c.selected == nil {
		if !c.search.spend(c.cost()) {
			return segment.None
		}
		c.selected = new(newSet(c.segment.Select(c.accept, c.lists...)))
	}
	return c.selected.seek(target)
}

// negation matches what its child does not match.
type negation struct {
	everything
	child  clause
	search *search
}

func (c *negation) has(doc uint32) bool    { return !c.child.has(doc) }
func (c *negation) score(*scoring) float64 { return 0 }

// seek returns the first document at or after target that the negated clause does not match. It tests every document in
// turn, and returns segment.None at the end or if the search is canceled.
func (c *negation) seek(target uint32) uint32 {
	for doc := target; doc < uint32(c.documents) && c.search.spend(1); doc++ {
		if c.has(doc) {
			return doc
		}
	}
	return segment.None
}

// optional matches all documents, and has the score and positions of its child where that matches.
type optional struct {
	everything
	child   clause
	matched bool
}

func (c *optional) has(doc uint32) bool {
	c.matched = c.child.has(doc)
	return true
}

func (c *optional) seek(target uint32) uint32 {
	doc := c.everything.seek(target)
	c.matched = doc != segment.None && c.child.has(doc)
	return doc
}

func (c *optional) score(s *scoring) float64 {
	if !c.matched {
		return 0
	}
	return c.child.score(s)
}

func (c *optional) positions(dst []uint32) []uint32 {
	if !c.matched {
		return dst
	}
	return c.child.positions(dst)
}

// boost multiplies a score.
type boost struct {
	clause
	weight float64
}

func (c *boost) score(s *scoring) float64 { return c.weight * c.clause.score(s) }
