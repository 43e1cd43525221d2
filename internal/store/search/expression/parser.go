package expression

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Row is what an expression is evaluated on. An error from a method ends the evaluation.
type Row interface {
	// Value returns the value in a column.
	Value(column int) (Value, error)
	// Charge accounts for a string that a function has built.
	Charge(bytes int) error
}

// Expression is a compiled expression. Its result is never missing.
type Expression func(Row) (Value, error)

// Compile compiles an expression. column resolves the name of a property.
func Compile(text string, params map[string][]byte, column func(name string) (int, error)) (Expression, error) {
	return compile(parser{text: text, params: params, column: column})
}

// CompileIndexFilter is [Compile] for the FILTER of an index, in which a comparison with a missing property is false.
func CompileIndexFilter(text string, column func(name string) (int, error)) (Expression, error) {
	return compile(parser{text: text, column: column, lenient: true})
}

// compile parses the whole text of an APPLY or FILTER expression into a function that evaluates it for a row. Trailing
// text is a syntax error. The length is limited because the compiled form is many times larger.
func compile(p parser) (Expression, error) {
	if len(p.text) > MaxTextBytes {
		return nil, katakv.Errorf(katakv.CodeTooLarge,
			"the expression is longer than %d bytes: split it into several steps", MaxTextBytes)
	}
	p.rest = p.text
	e := p.expression(precedenceOr)
	if p.skipSpaces(); p.rest != "" {
		p.unexpected()
	}
	if p.err != nil {
		return nil, p.err
	}
	return e, nil
}

// Check validates an expression that has no parameters and may name any property.
func Check(text string) error {
	_, err := Compile(text, nil, func(string) (int, error) { return 0, nil })
	return err
}

const (
	spaces = " \t\n\v\f\r"
	digits = "0123456789"
)

// parser compiles by precedence climbing. The first error discards the remaining text, which ends all loops.
type parser struct {
	text    string
	params  map[string][]byte
	column  func(name string) (int, error)
	lenient bool // see chain

	rest  string
	depth int
	err   error
}

// expression parses operands that are joined by binary operators with a precedence of at least lowest, by precedence
// climbing. It collects the operators in one flat chain, so that a long a || b || c does not count toward MaxDepth,
// which bounds the recursion.
func (p *parser) expression(lowest int) Expression {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > MaxDepth {
		p.fail(katakv.Errorf(katakv.CodeTooLarge,
			"the expression is nested more than %d levels deep; split it into several APPLY steps", MaxDepth))
	}
	first := p.operand()
	var links []link
	for {
		i := slices.IndexFunc(operators, func(o operator) bool { return o.precedence >= lowest && p.take(o.symbol) })
		if i < 0 {
			return chain(first, links, p.lenient)
		}
		o := &operators[i]
		// The right operand takes only operators that bind tighter, which makes this one left-associative. The minimum
		// lets ^ take another ^, so that it associates to the right.
		links = append(links, link{o, p.expression(min(o.precedence+1, precedencePower))})
	}
}

// operand parses one operand of an APPLY or FILTER expression: a literal, a @property, a $parameter, a function call,
// an expression in parentheses, or a unary operator with its operand. !x is compiled as a conditional, and -x as 0 - x.
// Errors are recorded in the parser.
func (p *parser) operand() Expression {
	switch {
	case p.take("("):
		defer p.expect(")")
		return p.expression(precedenceOr)
	case p.take("!"):
		return choose(p.expression(precedenceComparison), constant(Number(0)), constant(Number(1)))
	case p.take("-"):
		return chain(constant(Number(0)), []link{{&minus, p.expression(precedenceSign)}}, false)
	case p.take("+"):
		return p.expression(precedenceSign)
	case p.take("@"):
		name, column := p.property()
		return required(name, column, p.lenient)
	case p.take("$"):
		name := p.name()
		value, ok := p.params[name]
		if !ok {
			p.fail(syntax.Invalidf("No such parameter `%s`", echo(name)))
		}
		// The value is copied at each evaluation, and charged to the row. Copying it now, for each mention of a large
		// parameter, would make the compiled form arbitrarily large.
		return func(row Row) (Value, error) { return String(string(value)), row.Charge(len(value)) }
	case p.take(`"`):
		return p.quoted('"')
	case p.take("'"):
		return p.quoted('\'')
	case p.startsWithAny(digits + "."):
		return p.number()
	}
	name := p.name()
	switch {
	case p.take("("):
		return p.call(strings.ToLower(name))
	case name == "inf":
		return constant(Number(math.Inf(1)))
	case name != "NULL":
		p.fail(syntax.Invalidf("Unknown symbol '%s'", echo(name)))
	}
	return constant(Null())
}

// property parses the name after the @ of a property in an expression, and resolves it to the column of the row that
// holds its value. An error is recorded in the parser.
func (p *parser) property() (name string, column int) {
	name = p.name()
	column, err := p.column(name)
	if err != nil {
		p.fail(err)
	}
	return name, column
}

// call parses the arguments of a function call in an expression, after the opening parenthesis, and compiles the call.
func (p *parser) call(name string) Expression {
	// exists(@property) is compiled specially, because evaluating a missing property is an error. For any other
	// argument, the parser backs up.
	if start := p.rest; name == "exists" && p.take("@") {
		if _, column := p.property(); p.take(")") || p.err != nil {
			return present(column)
		}
		p.rest = start
	}
	var args []Expression
	for !p.take(")") && p.err == nil {
		if len(args) > 0 {
			p.expect(",")
		}
		args = append(args, p.expression(precedenceOr))
	}
	e, err := call(name, args)
	if err != nil {
		p.fail(err)
	}
	return e
}

// number parses a numeric literal of an expression, with an optional fraction and exponent. A literal that overflows is
// accepted as infinity.
func (p *parser) number() Expression {
	start := p.rest
	if p.rest = strings.TrimLeft(p.rest, digits+"."); p.startsWithAny("eE") {
		p.rest = strings.TrimLeft(strings.TrimLeft(p.rest[1:], "+-"), digits)
	}
	n, err := strconv.ParseFloat(start[:len(start)-len(p.rest)], 64)
	if err != nil && !math.IsInf(n, 0) {
		p.rest = start
		p.unexpected()
	}
	return constant(Number(n))
}

func (p *parser) quoted(quote byte) Expression {
	text := p.takeWhile(func(c byte) bool { return c != quote })
	p.expect(string(quote))
	return constant(String(text))
}

func (p *parser) name() string {
	name := p.takeWhile(func(c byte) bool { return isAlphanumeric(c) || c == '_' })
	if name == "" {
		p.unexpected()
	}
	return name
}

// takeWhile consumes the bytes of a name or a quoted string for as long as belongs accepts them, and returns them
// unescaped. A backslash makes the next byte part of the token, unless that is a letter or digit.
func (p *parser) takeWhile(belongs func(byte) bool) string {
	var token []byte
	for ; p.rest != ""; p.rest = p.rest[1:] {
		if len(p.rest) > 1 && p.rest[0] == '\\' && !isAlphanumeric(p.rest[1]) {
			p.rest = p.rest[1:]
		} else if !belongs(p.rest[0]) {
			break
		}
		token = append(token, p.rest[0])
	}
	return string(token)
}

func (p *parser) skipSpaces() {
	for p.startsWithAny(spaces) {
		p.rest = p.rest[1:]
	}
}

func (p *parser) startsWithAny(set string) bool {
	return p.rest != "" && strings.IndexByte(set, p.rest[0]) >= 0
}

func (p *parser) take(symbol string) (found bool) {
	p.skipSpaces()
	p.rest, found = strings.CutPrefix(p.rest, symbol)
	return found
}

func (p *parser) expect(symbol string) {
	if !p.take(symbol) {
		p.unexpected()
	}
}

func (p *parser) unexpected() {
	p.fail(syntax.Invalidf("Syntax error at offset %d near '%s'", len(p.text)-len(p.rest), echo(p.rest)))
}

func (p *parser) fail(err error) {
	if p.err == nil {
		p.err = err
	}
	p.rest = ""
}

func isAlphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || c >= 0x80
}

func echo(text string) string { return syntax.Echoed([]byte(text)) }
