package query

import (
	"cmp"
	"errors"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/schema"
	"github.com/katakv/katakv/internal/store/search/text"
	"github.com/katakv/katakv/internal/store/search/vector"
)

const (
	// MaxBytes limits a query with its parameters other than vectors. It allows a list of 100,000 escaped UUIDs.
	MaxBytes = 4 << 20
	// MaxClauses limits the terms, conditions and groups, each of which takes memory in every segment. A list of plain
	// tags counts once.
	MaxClauses = 1 << 16
	// MaxDepth limits recursion. Query builders add a pair of parentheses for each operand of a long chain.
	MaxDepth = 1 << 13
	// MaxFuzzyBytes limits a fuzzy term, whose length multiplies the cost of each comparison.
	MaxFuzzyBytes = 256
)

// Options are the arguments of a command that affect the meaning of its query.
type Options struct {
	// Dialect 0 means 1. Dialects 3 and 4 have the grammar of 2.
	Dialect     int
	Params      map[string][]byte
	Verbatim    bool
	NoStopwords bool
	Language    text.Language // empty for that of the index
	InFields    []string
	Slop        *int // nil or negative for any distance
	InOrder     bool
	// BindVector, if set, is called before a parameter is read as a vector. It may add the parameter to Params.
	BindVector func(parameter string, spec vector.Spec)
}

// Parse parses the query string of a search command for an index. If a query fails in dialect 1 but is valid in dialect
// 2, the error says so. Vectors in the result alias the parameters.
func Parse(source string, ix *schema.Index, o Options) (*Query, error) {
	q, err := parse(source, ix, o)
	if refusal, failed := errors.AsType[*katakv.Error](err); failed && o.Dialect < 2 {
		o.Dialect = 2
		if _, err := parse(source, ix, o); err == nil {
			return nil, katakv.Errorf(refusal.Code, "%s: this query needs DIALECT 2", refusal.Message)
		}
	}
	return q, err
}

// parse parses a whole query in one dialect: an optional filter expression, followed from dialect 2 on by an optional
// `=>[KNN ...]` clause. A second pass expands words to their stems and phonetic codes, and applies attributes.
func parse(source string, ix *schema.Index, o Options) (*Query, error) {
	o.Language = cmp.Or(o.Language, ix.Language)
	p := &parser{index: ix, options: o}
	p.scanner = scanner{source: source, rest: source, legacy: o.Dialect < 2, rules: ix.TextRules}
	p.scope = p.outermostScope()
	p.addBytes(len(source))
	var root Node
	if p.peek() != atEnd {
		root = p.expression(loosest)
	}
	// A query that is empty or has only stop words matches nothing. As the filter of KNN, it matches everything.
	q := &Query{Root: &None{}}
	if !p.legacy && p.acceptArrow(atKNN) {
		q.Root, q.KNN = &All{}, p.knn()
	}
	if p.peek() != atEnd {
		p.syntaxError()
	}
	if root != nil && p.err == nil {
		// Phonetic matching is on, unless an attribute disables it.
		q.Root = p.resolve(root, true)
	}
	// The name of the KNN distance is registered after those of ranges: it must be the last of q.Distances.
	if q.KNN != nil {
		p.nameDistance(q.KNN.As)
	}
	if p.err != nil {
		return nil, p.err
	}
	q.Distances = p.distances
	return q, nil
}

// parser parses by precedence climbing. Its methods return a nil Node for a clause that has only stop words, which
// then drops out of the clause around it.
type parser struct {
	scanner
	index   *schema.Index
	options Options

	scope                 *scope
	power                 lookahead[power]
	distances             []string
	bytes, clauses, depth int
}

func (p *parser) limit(n, most int, what string) {
	if n > most && p.err == nil {
		p.fail(katakv.Errorf(katakv.CodeTooLarge, "the query has more than %d %s: simplify or split it", most, what))
	}
}

func (p *parser) addBytes(n int) {
	p.bytes += n
	p.limit(p.bytes, MaxBytes, "bytes")
}

func (p *parser) addClause() {
	p.clauses++
	p.limit(p.clauses, MaxClauses, "clauses")
}

// power is an operator's precedence. An operand extends over all that follows with more power than its operator.
//
// In dialect 2, | binds more loosely than AND, and - and ~ take one clause. In dialect 1, | binds more tightly than AND
// and even than a field name, and - and ~ take most of what follows.
type power int

const (
	loosest power = iota
	union
	optional
	quotation
	negation
	intersection
	// pattern is for patterns, numbers and parameters in dialect 2, which stay within the field before them.
	pattern
	legacyUnion
)

// nextPower returns the power with which the next clause binds to the previous one.
func (p *parser) nextPower() power { return p.power.get(&p.scanner, p.scanPower) }

// scanPower returns the precedence (binding power) with which the next token continues the current expression, without
// consuming it. AND has no operator, so any token that begins a clause has a precedence. A token that cannot continue
// an expression, such as a closing parenthesis, has the lowest.
func (p *parser) scanPower() power {
	switch p.peek() {
	case '|':
		return p.inDialect(legacyUnion, union)
	case '~':
		return optional
	case '"':
		return quotation
	case '-':
		return negation
	case '(', '@':
		return intersection
	case atWord, '*', '%', '$':
		n := p.termLength(p.rest)
		// In dialect 2, a number, pattern or parameter binds more tightly than a word, so it stays within a preceding
		// `@field:` clause. The term is empty at *, % and $.
		if strings.Trim(p.rest[:n], "-.0123456789") == "" || strings.HasPrefix(p.rest[n:], "*") || p.atWildcard() {
			return p.inDialect(intersection, pattern)
		}
		return intersection
	}
	return loosest
}

func (p *parser) inDialect(one, two power) power {
	if p.legacy {
		return one
	}
	return two
}

// expression parses a sequence of clauses by precedence climbing. It continues while the next token binds more tightly
// than operator, the precedence of the enclosing operator. Clauses are joined by OR at a |, and otherwise by the
// implicit AND.
func (p *parser) expression(operator power) Node {
	left := p.clause()
	for next := p.nextPower(); next > operator; next = p.nextPower() {
		if p.accept('|') {
			left = or(left, p.expression(next))
		} else {
			// pattern is the highest precedence but for the | of dialect 1, so only that can extend the right operand.
			left = and(left, p.expression(pattern))
		}
	}
	return left
}

// and joins two query nodes by AND. A nil node, which had only stop words, is dropped. If left is already an And, right
// is appended to it, so that a long chain stays flat.
func and(left, right Node) Node {
	if left == nil || right == nil {
		return cmp.Or(left, right)
	}
	if chain, ok := left.(*And); ok {
		chain.Children = append(chain.Children, right)
		return chain
	}
	return &And{[]Node{left, right}}
}

// or joins two query nodes by OR. A nil node, which had only stop words, is dropped. If left is already an Or, right is
// appended to it, so that a long chain stays flat.
func or(left, right Node) Node {
	if left == nil || right == nil {
		return cmp.Or(left, right)
	}
	if chain, ok := left.(*Or); ok {
		chain.Children = append(chain.Children, right)
		return chain
	}
	return &Or{[]Node{left, right}}
}

// clause parses an operand and the attributes that may follow it, such as `=>{$weight: 2}`. It enforces the limits on
// the number of clauses and on nesting. Attributes are only attached here; [parser.resolve] applies them later.
func (p *parser) clause() Node {
	p.addClause()
	p.depth++
	p.limit(p.depth, MaxDepth, "levels of nesting")
	n := p.operand()
	p.depth--
	list := p.attributes()
	if inner, ok := n.(*attributed); ok { // parentheses make no clause of their own, so later attributes win
		inner.list = append(inner.list, list...)
	} else if n != nil && len(list) > 0 {
		return &attributed{n, list}
	}
	return n
}

// operand parses one operand of a query: a group in parentheses, a negated (-) or optional (~) clause, a field clause,
// tags in braces, a range in brackets, ismissing(), or text. It returns nil if the operand has only stop words. Braces
// and brackets are valid only within a clause that names exactly one field.
func (p *parser) operand() Node {
	switch next := p.peek(); {
	case p.accept('('):
		n := p.expression(loosest)
		p.expect(')')
		return n
	case p.accept('-'):
		if n := p.expression(p.inDialect(negation, pattern)); n != nil {
			return &Not{n}
		}
		return nil
	case p.accept('~'):
		if n := p.expression(p.inDialect(optional, pattern)); n != nil {
			return &Optional{n}
		}
		return nil
	case next == '@':
		return p.fieldClause()
	case len(p.scope.names) == 1 && p.accept('{'):
		return p.tags(p.scope.names[0])
	case len(p.scope.names) == 1 && p.accept('['):
		return p.brackets(p.scope.names[0])
	case p.acceptIsMissing():
		return p.missing()
	}
	return p.textClause()
}

// parameter parses a dollar sign and a name, and returns the value.
func (p *parser) parameter() []byte { return p.lookUp(p.parameterName()) }

func (p *parser) parameterName() string {
	if p.legacy {
		p.syntaxError()
	}
	p.expect('$')
	return p.word(wordLength(p.rest))
}

func (p *parser) lookUp(name string) []byte {
	value, ok := p.options.Params[name]
	if !ok {
		p.invalid("No such parameter `%s`", printable(name))
	}
	return value
}

// wordOrParameter consumes a $parameter and returns its value, or else consumes and returns the next n bytes. As in
// Redis, both may contain escapes, which are removed. A parameter's value counts toward the query's size limit at each
// use.
func (p *parser) wordOrParameter(n int) string {
	if !strings.HasPrefix(p.rest, "$") {
		return p.word(n)
	}
	value := p.parameter()
	p.addBytes(len(value))
	return text.Unescape(string(value))
}

// argument parses a number, word, quoted string or parameter within brackets or attributes.
func (p *parser) argument() string {
	p.skipCommas()
	if inside, found := p.quoted(); found {
		return text.Unescape(inside)
	}
	return p.wordOrParameter(lengthUntil(p.rest, text.Space+",;|()[]{}@$="))
}

func (p *parser) skipCommas() { p.rest = strings.TrimLeft(p.rest, text.Space+",") }
