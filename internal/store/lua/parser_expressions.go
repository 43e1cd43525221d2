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

// operation parses a Lua expression by precedence climbing: an operand with its unary operators, and then all binary
// operators that bind more strongly than limit. A negated number literal is folded into a constant, and 'm' stands for
// any other unary minus. Each node is counted towards the statement's cost in steps.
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
		// A chain such as a+b+c is parsed in this loop but evaluated recursively, so its length must be limited too.
		p.enter(height)
		line := p.token.line
		p.advance()
		p.node()
		left = binaryExpression(operator, left, p.operation(binds.right), line)
		p.leave()
	}
}

// binaryExpression returns the syntax node for a binary operator of Lua. The two flags of a lessExpr are orEqual and
// swapped: ">" is "<" with swapped operands. The flag of an equalExpr negates it.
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
		// ".." groups from the right. A chain becomes one node, with the rightmost operand first, so that its
		// evaluation builds no intermediate strings.
		if rest, ok := right.(*concatExpr); ok {
			rest.operands = append(rest.operands, left)
			return rest
		}
		return &concatExpr{[]expr{right, left}, line}
	}
	return &arithmeticExpr{operator[0], left, right, line}
}

// simpleExpression parses an operand of a Lua expression: a literal, "...", a table constructor, a function, or a
// variable with its fields and calls. A use of "..." is recorded, because such a function gets no table arg.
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
		return p.functionBody(false, t.line)
	}
	return p.suffixedExpression()
}

// suffixedExpression parses a Lua name or an expression in parentheses, and the fields, indexes and calls that follow
// it, as in a.b[c]:d(e). Each of those counts as a node towards the statement's cost in steps.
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
		// Parentheses truncate a call or "..." to one value.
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
		// The chain is evaluated recursively, so its length is checked against the depth limit.
		p.enter(height)
		p.leave()
	}
}

// call parses the arguments of a Lua call into c: a list in parentheses, or a single string or table constructor
// without them, as in f"text" and f{1, 2}.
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

// table parses a Lua table constructor, whose fields are [key] = value, name = value, or a positional value. A name
// needs one token of lookahead, since it may also begin a positional value. Fields with keys are counted, so that the
// table can be created with the right sizes. The constructor counts towards the nesting limit, and each field towards
// the statement's cost in steps.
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
