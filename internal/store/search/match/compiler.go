package match

import (
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/store/geo"
	"github.com/katakv/katakv/internal/store/search/query"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/segment"
)

// compiler turns query nodes into the clauses of one segment. A nil clause matches nothing.
type compiler struct {
	*search
	live segment.Live

	// If gathered is set, terms are counted there instead of being compiled: once, even if the query repeats them.
	gathered  *Statistics
	counted   map[termPlace]bool
	deletions int

	expansions int
	yields     bool // results carry the distance of some range
}

type termPlace struct{ field, position int }

// compile turns a node of a parsed query into a clause: a cursor over the matching documents of one segment. It returns
// nil if nothing in the segment can match, or if the search has failed. If c.gathered is set, the same traversal only
// counts the documents of each term for the scoring statistics, and its result is unused.
func (c *compiler) compile(node query.Node) clause {
	if !c.spend(1) {
		return nil
	}
	all := everything{documents: c.live.Len()}
	switch n := node.(type) {
	case *query.None:
	case *query.All:
		return new(all)
	case *query.And:
		return c.conjunction(n.Children, nil)
	case *query.Phrase:
		return c.conjunction(n.Children, n)
	case *query.Or:
		return c.union(c.compileAll(n.Children), false)
	case *query.Not:
		if c.gathered == nil { // negated terms have no score
			return &negation{all, orEmpty(c.compile(n.Child)), c.search}
		}
	case *query.Optional:
		return &optional{everything: all, child: orEmpty(c.compile(n.Child))}
	case *query.Boost:
		if child := c.compile(n.Child); child != nil {
			return &boost{child, n.Weight}
		}
	case *query.Term:
		return c.lookUp(c.scope(n.Fields), n.Term)
	case *query.Tags:
		var children []clause
		for _, tag := range n.Tags {
			if child := c.lookUp(c.tagScope(n.Field), tag); child != nil {
				children = append(children, child)
			}
		}
		return c.union(children, false)
	case *query.Pattern:
		in := c.scope(n.Fields)
		return c.expand(in, c.globTerms(in.dictionary, n.Glob))
	case *query.Fuzzy:
		in := c.scope(n.Fields)
		return c.expand(in, c.similarTerms(in.dictionary, n.Term, n.Distance))
	case *query.Range:
		return c.numbers(n)
	case *query.Circle:
		return c.circle(n)
	case *query.VectorRange:
		return c.vectorRange(n)
	case *query.Missing:
		return &term{postings: c.live.Missing(n.Field)}
	default:
		c.fail(fmt.Errorf("cannot evaluate a query node of type %T", node))
	}
	return nil
}

func orEmpty(c clause) clause {
	if c == nil {
		return new(newSet(nil))
	}
	return c
}

// compileAll compiles query nodes for one segment, and omits those that match nothing there.
func (c *compiler) compileAll(nodes []query.Node) (clauses []clause) {
	for i, node := range nodes {
		if compiled := c.compile(node); compiled != nil {
			clauses = append(slices.Grow(clauses, len(nodes)-i), compiled)
		}
	}
	return clauses
}

// conjunction compiles an AND, or a phrase if that is not nil. It returns nil if any child matches nothing in the
// segment.
func (c *compiler) conjunction(nodes []query.Node, phrase *query.Phrase) clause {
	children := c.compileAll(nodes)
	if len(children) == 0 || len(children) < len(nodes) {
		return nil
	}
	return newConjunction(c.search, children, phrase)
}

// union returns the clause for an OR of compiled children, or nil if there are none. expansion means that they are the
// terms that one pattern or fuzzy term matches.
func (c *compiler) union(children []clause, expansion bool) clause {
	if len(children) == 0 {
		return nil
	}
	// A single child replaces the union only if it is a term. Which children exist differs between segments, and
	// distancePenalty must see the same top-level clauses in all of them, or scores would depend on the segment.
	if _, isTerm := children[0].(*term); isTerm && len(children) == 1 {
		return children[0]
	}
	u := &union{search: c.search, children: children, expansion: expansion}
	for _, child := range children {
		u.total += child.cost()
	}
	return u
}

// scope says where a term is searched.
type scope struct {
	dictionary *segment.Dictionary
	field      int   // a TAG field, or textFields
	only       []int // some of the TEXT fields, or nil for all
}

func (c *compiler) tagScope(field int) scope { return scope{c.live.Tags(field), field, nil} }

// scope returns the dictionary in which to look up a term for some fields, and the fields to which its matches must be
// restricted. fields is either one TAG field, which has its own dictionary, or TEXT fields, which all share one.
// Without fields, nothing matches.
func (c *compiler) scope(fields []int) scope {
	defined, searchable := c.live.Index().Fields, 0
	if len(fields) == 0 {
		return scope{dictionary: &segment.Dictionary{}}
	}
	if defined[fields[0]].Type == schema.Tag {
		return c.tagScope(fields[0])
	}
	for i := range defined {
		if defined[i].Type == schema.Text && !defined[i].NoIndex {
			searchable++
		}
	}
	// A search in all TEXT fields needs no restriction, which saves decoding the positions of each match.
	if len(fields) == searchable && !slices.ContainsFunc(fields, func(i int) bool { return defined[i].NoIndex }) {
		fields = nil
	}
	return scope{c.live.Words(), textFields, fields}
}

func (c *compiler) lookUp(in scope, text string) clause {
	if position, found := in.dictionary.Search(text); c.spend(1) && found {
		return c.term(in, position)
	}
	return nil
}

// term returns the clause for the term at a position of a dictionary. While scoring statistics are gathered, it instead
// adds the term's number of live documents to them, once per segment, and returns nil.
func (c *compiler) term(in scope, position int) clause {
	postings, text := in.dictionary.Postings(position), in.dictionary.Term(position)
	if c.gathered == nil {
		idf := 0.0 // a factor of every scorer
		if in.field == textFields || !c.options.UnscoredTags {
			idf = c.scoring.idf(in.field, text)
		}
		return &term{postings, idf, in.only, c.search}
	}
	if place := (termPlace{in.field, position}); !c.counted[place] && c.spend(min(postings.Len(), c.deletions)) {
		c.counted[place] = true
		c.gathered.count(termKey{in.field, string(text)}, uint64(c.live.Count(postings)))
	}
	return nil
}

// numbers compiles a range of a NUMERIC field. Segments store numbers as integer codes of the same order.
func (c *compiler) numbers(n *query.Range) clause {
	low, high := segment.NumberCode(n.Min), segment.NumberCode(n.Max)
	return &codeRange{
		search: c.search, segment: c.live.Segment, field: n.Field,
		lists:  []segment.Sorted{c.live.Codes(n.Field).Between(low, high)},
		accept: func(code uint64) bool { return low <= code && code <= high },
	}
}

// circle compiles a radius query on a GEO field. The geohash cells around the center yield the candidates, and the
// exact distance decides which of them match.
func (c *compiler) circle(n *query.Circle) clause {
	return &codeRange{
		search: c.search, segment: c.live.Segment, field: n.Field,
		lists: c.live.Codes(n.Field).Around(n.Center, n.Meters),
		accept: func(code uint64) bool {
			return geo.Distance(geo.Position(n.Center), geo.PositionOf(float64(code))) <= n.Meters
		},
	}
}
