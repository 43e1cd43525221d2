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
	{"!=", less | greater | unrelated},
	{"<=", less | equal},
	{">=", greater | equal},
	{"<", less},
	{">", greater},
}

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
	for _, o := range operators {
		if p.take(o.token) {
			return comparison{left, p.operand(), o.accepts}
		}
	}
	return existence{left}
}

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

func (c existence) holds(e *evaluation, n *document.Node) bool { return c.value(e, n) != nil }

func (c comparison) holds(e *evaluation, n *document.Node) bool {
	return c.accepts&compare(c.left.value(e, n), c.right.value(e, n)) != 0
}

func (c regexMatch) holds(e *evaluation, n *document.Node) bool {
	text, pattern := c.text.value(e, n), c.pattern.value(e, n)
	return text != nil && pattern != nil && text.Kind() == value.String && pattern.Kind() == value.String &&
		e.matchPattern(pattern.Text(), value.Unquote(text.Text()))
}

// value returns the value of the operand when n is tested. A path has none unless it matches exactly one.
func (o *operand) value(e *evaluation, n *document.Node) *document.Node {
	if !e.doc.Spend(stepWork) {
		return nil
	}
	if o.relative {
		return e.only(n, o.steps)
	}
	constant, known := e.constants[o]
	if known {
		return constant
	}
	if o.literal != nil {
		constant = e.doc.Literal(o.literal)
	} else {
		constant = e.only(e.doc.Root(), o.steps)
	}
	if e.constants == nil {
		e.constants = map[*operand]*document.Node{}
	}
	e.constants[o] = constant
	return constant
}

func (e *evaluation) only(start *document.Node, steps []step) (match *document.Node) {
	before := len(e.matches)
	if e.follow(start, steps); len(e.matches) == before+1 {
		match = e.matches[before]
	}
	e.matches = e.matches[:before]
	return match
}

func compare(a, b *document.Node) ordering {
	if a == nil || b == nil {
		return unrelated
	}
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
