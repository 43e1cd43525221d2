package lua

// priority holds how strongly a binary operator binds the operands on its left and right. ".." and "^" group from the
// right.
var priority = map[string]struct{ left, right int }{
	"or": {1, 1}, "and": {2, 2},
	"<": {3, 3}, ">": {3, 3}, "<=": {3, 3}, ">=": {3, 3}, "~=": {3, 3}, "==": {3, 3},
	"..": {5, 4}, "+": {6, 6}, "-": {6, 6}, "*": {7, 7}, "/": {7, 7}, "%": {7, 7}, "^": {10, 9},
}

const unaryPriority = 8

func (p *parser) expressions() []expr {
	list := []expr{p.expression()}
	for p.accept(",") {
		list = append(list, p.expression())
	}
	return list
}

func (p *parser) expression() expr { return p.operation(0) }

// operation reads an expression with binary operators that bind more strongly than limit.
func (p *parser) operation(limit int) expr {
	p.enter(0)
	defer p.leave()
	p.node()
	var left expr
	line := p.token.line
	switch kind := p.token.kind; kind {
	case "not":
		p.advance()
		left = &notExpr{p.operation(unaryPriority)}
	case "-":
		p.advance()
		operand := p.operation(unaryPriority)
		if c, ok := operand.(*constExpr); ok {
			if n, ok := c.value.AsNumber(); ok {
				left = &constExpr{Number(-n)}
				break
			}
		}
		left = &arithmeticExpr{'m', operand, operand, line}
	case "#":
		p.advance()
		left = &lengthExpr{p.operation(unaryPriority), line}
	default:
		left = p.simpleExpression()
	}
	for height := 1; ; height++ {
		operator := p.token.kind
		binds, ok := priority[operator]
		if !ok || binds.left <= limit {
			return left
		}
		p.enter(height)
		line := p.token.line
		p.advance()
		p.node()
		left = binaryExpression(operator, left, p.operation(binds.right), line)
		p.leave()
	}
}

// binaryExpression returns the expression for a binary operator.
func binaryExpression(operator string, left, right expr, line int) expr {
	switch operator {
	case "or":
		return &orExpr{left, right}
	case "and":
		return &andExpr{left, right}
	case "==":
		return &equalExpr{left, right, false}
	case "~=":
		return &equalExpr{left, right, true}
	case "<":
		return &lessExpr{left, right, false, false, line}
	case "<=":
		return &lessExpr{left, right, true, false, line}
	case ">":
		return &lessExpr{left, right, false, true, line}
	case ">=":
		return &lessExpr{left, right, true, true, line}
	case "..":
		if rest, ok := right.(*concatExpr); ok {
			rest.operands = append(rest.operands, left)
			return rest
		}
		return &concatExpr{[]expr{right, left}, line}
	}
	return &arithmeticExpr{operator[0], left, right, line}
}

// simpleExpression reads an expression without operators.
func (p *parser) simpleExpression() expr {
	t := p.token
	switch t.kind {
	case numberToken:
		p.advance()
		return &constExpr{Number(t.num)}
	case stringToken:
		p.advance()
		return &constExpr{constant(t.text)}
	case "nil":
		p.advance()
		return &constExpr{Nil}
	case "true", "false":
		p.advance()
		return &constExpr{Bool(t.kind == "true")}
	case "...":
		if !p.function.proto.variadic {
			p.lex.fail("...", "cannot use '...' outside a vararg function")
		}
		p.function.proto.usesVarargs = true
		p.advance()
		return varargExpr{}
	case "{":
		return p.table()
	case "function":
		p.advance()
		return p.functionBody("", false, t.line)
	}
	return p.suffixedExpression()
}

// suffixedExpression reads a name or an expression in parentheses, and the fields, indexes and calls that follow it.
func (p *parser) suffixedExpression() expr {
	var e expr
	t := p.token
	switch t.kind {
	case nameToken:
		p.advance()
		e = p.resolve(t.text, t.line)
	case "(":
		p.advance()
		inner := p.expression()
		p.expectClosing(")", "(", t.line)
		if _, ok := inner.(*concatExpr); ok {
			inner = &parenExpr{inner} // so that a ".." on its left does not join its operands
		}
		if _, ok := inner.(multiExpr); ok {
			inner = &parenExpr{inner}
		}
		e = inner
	default:
		p.lex.line = t.line
		p.lex.fail(t.text, "unexpected symbol")
	}
	for height := 1; ; height++ {
		line := p.token.line
		switch p.token.kind {
		case ".":
			p.advance()
			e = &indexExpr{e, &constExpr{constant(p.expect(nameToken).text)}, line}
		case "[":
			p.advance()
			e = &indexExpr{e, p.expression(), line}
			p.expect("]")
		case ":":
			p.advance()
			name := p.expect(nameToken).text
			e = p.call(&callExpr{function: e, method: constant(name), line: line})
		case "(", stringToken, "{":
			if p.token.kind == "(" && line != p.lastLine {
				p.lex.fail("(", "ambiguous syntax (function call x new statement)")
			}
			e = p.call(&callExpr{function: e, line: line})
		default:
			return e
		}
		p.node()
		p.enter(height)
		p.leave()
	}
}

// call reads the arguments of a call.
func (p *parser) call(c *callExpr) expr {
	t := p.token
	switch t.kind {
	case stringToken:
		p.advance()
		c.arguments = []expr{&constExpr{constant(t.text)}}
	case "{":
		c.arguments = []expr{p.table()}
	default:
		p.expect("(")
		if p.token.kind != ")" {
			c.arguments = p.expressions()
		}
		p.expectClosing(")", "(", t.line)
	}
	return c
}

// table reads a table constructor.
func (p *parser) table() expr {
	p.enter(0)
	defer p.leave()
	opening := p.expect("{")
	t := &tableExpr{line: opening.line}
	for p.token.kind != "}" {
		p.node()
		switch {
		case p.token.kind == "[":
			p.advance()
			key := p.expression()
			p.expect("]")
			p.expect("=")
			t.fields = append(t.fields, field{key, p.expression()})
			t.named++
		case p.token.kind == nameToken && p.peek().kind == "=":
			key := &constExpr{constant(p.token.text)}
			p.advance()
			p.advance()
			t.fields = append(t.fields, field{key, p.expression()})
			t.named++
		default:
			t.fields = append(t.fields, field{value: p.expression()})
		}
		if !p.accept(",") && !p.accept(";") {
			break
		}
	}
	p.expectClosing("}", "{", opening.line)
	return t
}
