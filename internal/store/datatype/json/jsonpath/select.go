package jsonpath

import (
	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// stepWork is what a selector, an operand or a match costs; see [document.Document.Spend].
const stepWork = 24

// Select returns the values that the path matches in an existing document, in Redis's order. A value may occur more
// than once. The result is incomplete if the document reports an error afterwards.
func (p *Path) Select(d *document.Document) []*document.Node {
	if p.IsRoot() {
		return []*document.Node{d.Root()}
	}
	e := evaluation{doc: d}
	e.follow(d.Root(), p.steps)
	return e.matches
}

type evaluation struct {
	doc *document.Document
	// matches is also a stack: a path in a filter adds its matches, and removes them again.
	matches []*document.Node
	// constants has the values of operands that do not depend on the tested value.
	constants map[*operand][]*document.Node
	patterns  map[string]pattern
}

// follow evaluates the remaining steps of a JSON path from the value n, depth first, and appends the matches to
// e.matches. For recursive descent (..) it also applies the same steps to every nested array and object. It stops when
// the command's work limit is exceeded.
func (e *evaluation) follow(n *document.Node, steps []step) {
	if len(steps) == 0 {
		if e.doc.Allocate(stepWork) {
			e.matches = append(e.matches, n)
		}
		return
	}
	for _, s := range steps[0].selectors {
		if !e.doc.Spend(stepWork) {
			return
		}
		s.apply(e, n, steps[1:])
	}
	if steps[0].descends {
		for child := range n.Containers {
			e.follow(child, steps)
		}
	}
}

// selector picks children of n, and follows the remaining steps from each.
type selector interface {
	apply(e *evaluation, n *document.Node, rest []step)
}

type (
	name     []byte // quoted
	index    int
	slice    struct{ from, to, stride int }
	wildcard struct{}
	filter   struct{ condition }
)

func (s name) apply(e *evaluation, n *document.Node, rest []step) {
	if member := n.Member(s); member != nil {
		e.follow(member, rest)
	}
}

// Position resolves an index, which counts from the end if it is negative, to a position from 0 to length.
func Position(index, length int) int {
	if index < 0 {
		return max(length+index, 0)
	}
	return min(index, length)
}

// apply evaluates the JSONPath selector [i]: it follows the remaining steps from that element of the array n. A
// negative index counts from the end, and stops at the first element. An index past the end matches nothing.
func (s index) apply(e *evaluation, n *document.Node, rest []step) {
	if n.Kind() != value.Array {
		return
	}
	if at := Position(int(s), n.Len()); at < n.Len() {
		e.follow(n.At(at), rest)
	}
}

// apply evaluates the JSONPath selector [from:to:stride]: it follows the remaining steps from each selected element of
// the array n. Negative bounds count from the end, and both are clamped to the array.
func (s slice) apply(e *evaluation, n *document.Node, rest []step) {
	if n.Kind() != value.Array {
		return
	}
	for at, end := Position(s.from, n.Len()), Position(s.to, n.Len()); at < end && e.doc.Err() == nil; at += s.stride {
		e.follow(n.At(at), rest)
	}
}

func (wildcard) apply(e *evaluation, n *document.Node, rest []step) {
	for child := range n.Children {
		e.follow(child, rest)
	}
}

func (s filter) apply(e *evaluation, n *document.Node, rest []step) {
	for child := range n.Children {
		if s.holds(e, child) {
			e.follow(child, rest)
		}
	}
}
