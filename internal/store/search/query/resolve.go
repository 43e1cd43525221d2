package query

import (
	"math"
	"strconv"
	"strings"

	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Attributes follow the clause that they modify, so two kinds of nodes are provisional until the whole query is read.
type (
	word struct {
		scope *scope
		term  string
	}
	attributed struct {
		child Node
		list  []attribute
	}
)

func (*word) node()       {}
func (*attributed) node() {}

type attribute struct{ name, value string } // The name is in lower case.

// attributes parses any number of lists like =>{$name: value; $name: value}, which modify the query clause before them,
// as $weight does. The names and values are validated later, when they are applied.
func (p *parser) attributes() (list []attribute) {
	for p.acceptArrow(atAttributes) {
		for more := true; more && p.accept('$'); more = p.accept(';') {
			name := strings.ToLower(p.name())
			p.expect(':')
			list = append(list, attribute{name, p.argument()})
		}
		p.expect('}')
	}
	return list
}

// resolve is the parser's second pass over the tree. It expands plain words to their stems and phonetic codes, applies
// attributes such as $weight, and applies SLOP and INORDER to each AND. The first pass cannot do that, because
// attributes follow the clause that they modify. phonetic is the inherited value of the attribute $phonetic.
func (p *parser) resolve(n Node, phonetic bool) Node {
	switch n := n.(type) {
	case *word:
		return p.expand(n, phonetic)
	case *attributed:
		return p.apply(n.child, n.list, phonetic)
	case *And:
		return p.apply(n, nil, phonetic)
	case *Or:
		p.resolveAll(n.Children, phonetic)
	case *Not:
		n.Child = p.resolve(n.Child, phonetic)
	case *Optional:
		n.Child = p.resolve(n.Child, phonetic)
	}
	return n
}

func (p *parser) resolveAll(nodes []Node, phonetic bool) {
	for i, n := range nodes {
		nodes[i] = p.resolve(n, phonetic)
	}
}

// expand returns the union of the index terms that a query word matches: the word itself and, unless the query is
// VERBATIM, its stem and its phonetic code. Each is searched only in the fields that index it. Marker bytes distinguish
// stems and phonetic codes from words in the dictionary.
func (p *parser) expand(w *word, phonetic bool) Node {
	s, term := w.scope, text.Shorten(w.term)
	var n Node = &Term{s.fields, term}
	if p.options.Verbatim {
		return n
	}
	if len(s.stemmed) > 0 {
		stem := p.options.Language.Stem(term)
		n = or(n, &Term{s.stemmed, text.StemMarker + stem})
		if stem != term { // A word that is its own stem is indexed without a derived term.
			n = or(n, &Term{s.stemmed, stem})
		}
	}
	if phonetic && len(s.phonetic) > 0 {
		n = or(n, &Term{s.phonetic, text.PhoneticMarker + text.Phonetic(term)})
	}
	return n
}

// apply resolves a query node under the attributes of its `=>{...}` list, which override the command's options. An AND
// with a slop (a limit on the words between its terms) or a required order becomes a Phrase. A weight wraps the result
// in a Boost. A slop of -1 means any distance.
func (p *parser) apply(n Node, list []attribute, phonetic bool) Node {
	weight, slop, inOrder := 1.0, -1, p.options.InOrder
	if p.options.Slop != nil {
		slop = min(*p.options.Slop, math.MaxInt32)
	}
	vectors, _ := n.(*VectorRange)
	for _, a := range list {
		switch {
		case a.name == "weight":
			weight = p.nonNegative(a)
		case a.name == "slop":
			slop = p.integer(a, -1)
		case a.name == "inorder":
			inOrder = p.boolean(a)
		case a.name == "phonetic":
			phonetic = p.boolean(a)
		case a.name == "yield_distance_as" && vectors != nil && vectors.As == "":
			vectors.As = a.value
			p.nameDistance(a.value)
		case a.name == "epsilon" && vectors != nil: // Range queries are exact.
			p.nonNegative(a)
		default:
			p.invalid("Invalid attribute %s", printable(a.name))
		}
	}
	if chain, ok := n.(*And); !ok {
		n = p.resolve(n, phonetic)
	} else if p.resolveAll(chain.Children, phonetic); slop >= 0 {
		n = &Phrase{chain.Children, slop, inOrder}
	} else if inOrder {
		n = &Phrase{chain.Children, math.MaxInt32, true}
	}
	if weight != 1 {
		return &Boost{n, weight}
	}
	return n
}

func (p *parser) check(a attribute, valid bool) {
	if !valid {
		p.invalid("Invalid value (%s) for `%s`", printable(a.value), a.name)
	}
}

// nonNegative returns a finite number that is not negative.
func (p *parser) nonNegative(a attribute) float64 {
	f, ok := syntax.ParseDouble([]byte(a.value))
	p.check(a, ok && f >= 0 && f <= math.MaxFloat64)
	return f
}

// integer caps its result, so that sums and products of it do not overflow.
func (p *parser) integer(a attribute, least int) int {
	n, err := strconv.Atoi(a.value)
	p.check(a, err == nil && n >= least)
	return min(n, math.MaxInt32)
}

func (p *parser) boolean(a attribute) bool {
	b, err := strconv.ParseBool(strings.ToLower(a.value))
	p.check(a, err == nil)
	return b
}
