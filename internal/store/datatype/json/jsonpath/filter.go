package jsonpath

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/katakv/katakv/internal/store/datatype/json/document"
	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

// maxNesting limits the parentheses, negations and filters within each other, because parsing is recursive.
const maxNesting = 128

// condition is the expression of a filter.
type condition interface {
	holds(e *evaluation, n *document.Node) bool
}

type (
	anyOf      []condition
	allOf      []condition
	negation   struct{ condition }
	existence  struct{ *operand }
	regexMatch struct{ text, pattern *operand }
	comparison struct {
		left, right *operand
		accepts     ordering
	}
)

// operand is a literal, or a path from the root or, if relative, from the tested value.
type operand struct {
	literal  []byte
	steps    []step
	relative bool
}

// ordering is a set of outcomes of a comparison.
type ordering uint8

const (
	less ordering = 1 << iota
	equal
	greater
	identical // equal containers, which have no order
	unrelated
)

var operators = []struct {
	token   string
	accepts ordering
}{
	{"==", equal | identical},
	{"<=", less | equal},
	{">=", greater | equal},
	{"<", less},
	{">", greater},
}

// disjunction parses the expression of a JSONPath filter: tests joined by && and ||, where && binds more tightly.
func (p *parser) disjunction() condition {
	var alternatives anyOf
	for more := true; more; more = p.take("||") {
		all := allOf{p.test()}
		for p.take("&&") {
			all = append(all, p.test())
		}
		alternatives = append(alternatives, all)
	}
	return alternatives
}

// test parses one term of a JSONPath filter: a negation, an expression in parentheses, a comparison, a regular
// expression match, or a bare operand, which tests for existence. It limits the nesting, because parsing is recursive.
func (p *parser) test() condition {
	if p.nesting++; p.nesting > maxNesting {
		p.fail(fmt.Sprintf("at most %d nested expressions", maxNesting))
	}
	defer func() { p.nesting-- }()
	if p.take("!") {
		return negation{p.test()}
	}
	if p.take("(") {
		inner := p.disjunction()
		p.expect(")")
		return inner
	}
	left := p.operand()
	if p.take("=~") {
		return regexMatch{left, p.operand()}
	}
	if p.take("!=") { // also holds if an operand has no value
		return negation{comparison{left, p.operand(), equal | identical}}
	}
	for _, o := range operators {
		if p.take(o.token) {
			return comparison{left, p.operand(), o.accepts}
		}
	}
	return existence{left}
}

// operand parses one side of a comparison in a JSONPath filter: a path from the tested value (@) or from the root ($),
// or a literal, which it converts to canonical JSON text.
func (p *parser) operand() *operand {
	switch b := p.peek(); b {
	case '@', '$':
		p.at++
		return &operand{steps: p.steps(), relative: b == '@'}
	case '"', '\'':
		return &operand{literal: p.string()}
	}
	start := p.at
	literal, err := value.Compact(p.takeWhile(func(b byte) bool { return b == '.' || isNameByte(b) }))
	if err != nil {
		p.at = start
		p.fail("a path, a string, a number, true, false or null")
	}
	return &operand{literal: literal}
}

func (c anyOf) holds(e *evaluation, n *document.Node) bool {
	return e.doc.Spend(stepWork) && slices.ContainsFunc(c, func(c condition) bool { return c.holds(e, n) })
}

func (c allOf) holds(e *evaluation, n *document.Node) bool {
	return !slices.ContainsFunc(c, func(c condition) bool { return !c.holds(e, n) })
}

func (c negation) holds(e *evaluation, n *document.Node) bool {
	return e.doc.Spend(stepWork) && !c.condition.holds(e, n)
}

func (c existence) holds(e *evaluation, n *document.Node) bool {
	defer e.truncate(len(e.matches))
	return len(c.values(e, n)) > 0
}

func (c comparison) holds(e *evaluation, n *document.Node) bool {
	return e.anyPair(n, c.left, c.right, func(a, b *document.Node) bool { return c.accepts&compare(a, b) != 0 })
}

func (c regexMatch) holds(e *evaluation, n *document.Node) bool {
	return e.anyPair(n, c.text, c.pattern, func(text, pattern *document.Node) bool {
		return text.Kind() == value.String && pattern.Kind() == value.String &&
			e.matchPattern(pattern.Text(), value.Unquote(text.Text()))
	})
}

// anyPair evaluates a comparison in a JSONPath filter for the value n. Each operand may match several values, and the
// result is true if any pair of them passes the test. The operands' matches are pushed onto e.matches only temporarily,
// since they are not results of the whole path.
func (e *evaluation) anyPair(n *document.Node, left, right *operand, test func(a, b *document.Node) bool) bool {
	defer e.truncate(len(e.matches))
	lefts, rights := left.values(e, n), right.values(e, n)
	for i := 0; i < len(lefts)*len(rights) && e.doc.Spend(stepWork); i++ {
		if test(lefts[i/len(rights)], rights[i%len(rights)]) {
			return true
		}
	}
	return false
}

func (e *evaluation) truncate(matches int) { e.matches = e.matches[:matches] }

// values returns the values of an operand of a JSONPath filter while the filter tests n. It may push them onto
// e.matches, which the caller truncates. A literal or a path from the root does not depend on n, so it is evaluated
// once and cached.
func (o *operand) values(e *evaluation, n *document.Node) []*document.Node {
	if !e.doc.Spend(stepWork) {
		return nil
	}
	before := len(e.matches)
	if o.relative {
		e.follow(n, o.steps)
		return e.matches[before:]
	}
	constant, known := e.constants[o]
	if known {
		return constant
	}
	if o.literal != nil {
		constant = []*document.Node{e.doc.Literal(o.literal)}
	} else {
		e.follow(e.doc.Root(), o.steps)
		constant = slices.Clone(e.matches[before:])
	}
	if e.constants == nil {
		e.constants = map[*operand][]*document.Node{}
	}
	e.constants[o] = constant
	return constant
}

// compare orders two JSON values for a JSONPath filter. Integers and floats compare numerically with each other; other
// values of different kinds are unrelated. Arrays and objects have no order, so equal ones are reported as identical,
// which satisfies == but not <= or >=.
func compare(a, b *document.Node) ordering {
	var sign int
	switch kind := a.Kind(); {
	case kind.IsNumber() && b.Kind().IsNumber():
		sign = value.ParseNumber(a.Text()).Compare(value.ParseNumber(b.Text()))
	case kind != b.Kind():
		return unrelated
	case kind == value.String:
		sign = bytes.Compare(value.Unquote(a.Text()), value.Unquote(b.Text()))
	case !kind.IsContainer():
		sign = bytes.Compare(a.Text(), b.Text()) // "false" precedes "true"
	case a.Equal(b):
		return identical
	default:
		return unrelated
	}
	return [...]ordering{less, equal, greater}[1+sign]
}
