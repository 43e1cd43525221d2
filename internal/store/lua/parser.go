package lua

import "errors"

// Chunk is a compiled source text, ready to run.
type Chunk struct {
	main *proto
	// Bytes is about how much memory the chunk takes.
	Bytes int
}

const (
	// maxNesting bounds the nesting of a source, as in Lua.
	maxNesting = 200
	// maxHeight bounds the depth of expressions without parentheses, such as a long sum: their evaluation is recursive.
	maxHeight = 2000
	// nodeCost is about how much memory one node of the syntax tree takes.
	nodeCost = 96
)

// parser builds the syntax tree, whose nodes can execute themselves.
type parser struct {
	lex        lexer
	token      token  // the current one
	peeked     *token // the next one, if peek has read it
	function   *funcState
	nesting    int
	nodes      int // in the current statement
	totalNodes int
	lastLine   int // of the token before the current one
	chunkName  string
}

// Compile parses the source of a Lua script into a syntax tree that can be run any number of times. name is the
// script's name in error messages. A syntax error has Lua's words, with the line. The lexer and parser report it by a
// panic, which Compile recovers; any other panic is a bug, and is raised again.
func Compile(name, source string) (chunk *Chunk, err error) {
	defer func() {
		if v := recover(); v != nil {
			refused, ok := v.(syntaxError)
			if !ok {
				panic(v)
			}
			err = errors.New(refused.message)
		}
	}()
	p := &parser{lex: lexer{name: name, source: source, line: 1}, chunkName: name}
	main := &proto{chunk: name, variadic: true}
	p.function = &funcState{proto: main}
	p.advance()
	main.body = p.block()
	if p.token.kind != endOfChunk {
		p.unexpected(endOfChunk)
	}
	return &Chunk{main: main, Bytes: len(source) + nodeCost*p.totalNodes}, nil
}

// advance moves to the next token, which a lookahead may have scanned already. It keeps the line of the previous token,
// by which the parser rejects a call whose "(" is on a new line as ambiguous.
func (p *parser) advance() {
	p.lastLine = p.token.line
	if p.peeked != nil {
		p.token, p.peeked = *p.peeked, nil
		return
	}
	p.token = p.lex.next()
}

// peek returns the token after the current one.
func (p *parser) peek() *token {
	if p.peeked == nil {
		t := p.lex.next()
		p.peeked = &t
	}
	return p.peeked
}

func (p *parser) unexpected(wanted string) {
	p.lex.line = p.token.line
	p.lex.fail(p.token.text, "'%s' expected", wanted)
}

// accept skips the current token if it is of a kind, and reports whether it was.
func (p *parser) accept(kind string) bool {
	if p.token.kind != kind {
		return false
	}
	p.advance()
	return true
}

func (p *parser) expect(kind string) token {
	t := p.token
	if !p.accept(kind) {
		p.unexpected(kind)
	}
	return t
}

// expectClosing consumes the token that closes a construct, such as the "end" of an "if", or fails with Lua's syntax
// error. If the construct was opened on another line, the message names the opening token and that line.
func (p *parser) expectClosing(kind, opening string, line int) {
	if p.accept(kind) {
		return
	}
	if line == p.token.line {
		p.unexpected(kind)
	}
	p.lex.line = p.token.line
	p.lex.fail(p.token.text, "'%s' expected (to close '%s' at line %d)", kind, opening, line)
}

// node counts a node of the syntax tree.
func (p *parser) node() {
	p.nodes++
	p.totalNodes++
}

// enter begins a nested construct of a script, and rejects the script if it nests too deeply. Parsing and evaluation
// are recursive, and an overflow of Go's stack would end the process. height is the extra depth of a chain such as
// a+b+c, which is parsed in a loop but evaluated recursively. The function's greatest depth is recorded for the stack
// check of each call.
func (p *parser) enter(height int) {
	p.nesting++
	if p.nesting > maxNesting || height > maxHeight {
		p.lex.fail("", "chunk has too many syntax levels")
	}
	p.function.proto.raiseHeight(p.nesting + height)
}

func (p *parser) leave() { p.nesting-- }

// step is a statement with its cost: the number of its nodes, without those of statements inside it.
type step struct {
	stmt
	cost int
}

type block []step

// block reads statements up to a token that ends the block. Variables that they declare are visible only there.
func (p *parser) block() block {
	defer p.scope()()
	return p.statements()
}

// scope returns a function that hides all variables declared since this call. The returned function must not use
// p.function: after a syntax error in a nested function, it is still that function.
func (p *parser) scope() (end func()) {
	f, visible := p.function, len(p.function.active)
	return func() { f.active = f.active[:visible] }
}

// statements parses Lua statements up to a token that ends a block, or up to a return or break, which must come last.
// Each statement gets a cost, which its execution charges to the script's step limit: the number of its syntax nodes.
func (p *parser) statements() block {
	p.enter(0) // rejects a script that nests too deeply
	defer p.leave()
	var steps block
	// The enclosing statement's count is restored at the end, because nested statements are charged when they run.
	outside := p.nodes
	for {
		switch p.token.kind {
		case endOfChunk, "end", "else", "elseif", "until":
			p.nodes = outside
			return steps
		}
		p.nodes = 0
		kind := p.token.kind
		p.node()
		s := p.statement()
		steps = append(steps, step{s, p.nodes})
		p.accept(";")
		if kind == "return" || kind == "break" {
			p.nodes = outside
			return steps
		}
	}
}

// statement parses one Lua statement into a node of the syntax tree. The first token selects the kind. Anything else
// must be a call or an assignment.
func (p *parser) statement() stmt {
	line := p.token.line
	switch p.token.kind {
	case "if":
		return p.ifStatement(line)
	case "while":
		p.advance()
		condition := p.expression()
		p.expect("do")
		body := p.loop()
		p.expectClosing("end", "while", line)
		return &whileStmt{condition, body, p.iterationCost()}
	case "do":
		p.advance()
		body := p.block()
		p.expectClosing("end", "do", line)
		return &doStmt{body}
	case "for":
		return p.forStatement(line)
	case "repeat":
		return p.repeatStatement(line)
	case "function":
		return p.functionStatement(line)
	case "local":
		p.advance()
		if p.accept("function") {
			name := p.expect(nameToken)
			// The name is declared before the body is parsed, so that the function can call itself.
			v := p.declare(name.text)
			return &localFunctionStmt{v, p.functionBody(false, line)}
		}
		return p.localStatement()
	case "return":
		p.advance()
		var values []expr
		switch p.token.kind {
		case endOfChunk, "end", "else", "elseif", "until", ";":
		default:
			values = p.expressions()
		}
		return &returnStmt{values}
	case "break":
		p.advance()
		if p.function.loops == 0 {
			p.lex.fail(p.token.text, "no loop to break")
		}
		return breakStmt{}
	}
	return p.expressionStatement()
}

// iterationCost returns the steps for each evaluation of the current loop's condition. A short one costs a single step.
func (p *parser) iterationCost() int {
	const freeNodes = 8
	return max(p.nodes-freeNodes, 1)
}

// loop reads the body of a loop, in which break is allowed.
func (p *parser) loop() block {
	p.function.loops++
	defer func() { p.function.loops-- }()
	return p.block()
}

// ifStatement parses a Lua "if" with its "elseif" and "else" branches. line is that of the "if", for the error about a
// missing "end".
func (p *parser) ifStatement(line int) stmt {
	s := &ifStmt{}
	for p.token.kind == "if" || p.token.kind == "elseif" {
		p.advance()
		condition := p.expression()
		p.expect("then")
		s.branches = append(s.branches, branch{condition, p.block()})
	}
	if p.accept("else") {
		s.otherwise = p.block()
	}
	p.expectClosing("end", "if", line)
	return s
}

// repeatStatement parses Lua's "repeat ... until condition". The condition can see the local variables of the body, so
// their scope ends only after it. That is why the body is not parsed by [parser.block].
func (p *parser) repeatStatement(line int) stmt {
	p.advance()
	visible := len(p.function.active)
	p.function.loops++
	body := p.statements()
	p.expectClosing("until", "repeat", line)
	condition := p.expression()
	p.function.loops--
	p.function.active = p.function.active[:visible]
	return &repeatStmt{body, condition, p.iterationCost()}
}

// forStatement parses a numeric loop (for i = from, to, step) or a generic one (for k, v in values) of Lua. The loop
// variables are declared only after the expressions of the header, which must not see them.
func (p *parser) forStatement(line int) stmt {
	p.advance()
	defer p.scope()()
	names := []string{p.expect(nameToken).text}
	if p.accept("=") {
		s := &numericForStmt{line: line, from: p.expression()}
		p.expect(",")
		s.to = p.expression()
		if p.accept(",") {
			s.step = p.expression()
		}
		p.expect("do")
		s.variable = p.declare(names[0])
		s.body = p.loop()
		p.expectClosing("end", "for", line)
		return s
	}
	for p.accept(",") {
		names = append(names, p.expect(nameToken).text)
	}
	if p.token.kind != "in" {
		// The message adds the outer quotes, which gives Lua's "'=' or 'in' expected".
		p.unexpected("=' or 'in")
	}
	p.advance()
	s := &genericForStmt{line: line, values: p.expressions()}
	p.expect("do")
	for _, name := range names {
		s.variables = append(s.variables, p.declare(name))
	}
	s.body = p.loop()
	p.expectClosing("end", "for", line)
	return s
}

// functionStatement parses Lua's "function a.b:c() ... end" into the assignment of a function to that variable or
// field. A colon makes it a method with the implicit parameter self, and must precede the last name.
func (p *parser) functionStatement(line int) stmt {
	p.advance()
	name := p.expect(nameToken)
	target, method := p.resolve(name.text, name.line), false
	for p.token.kind == "." || p.token.kind == ":" {
		method = p.token.kind == ":"
		p.advance()
		field := p.expect(nameToken)
		target = &indexExpr{target, &constExpr{constant(field.text)}, field.line}
		if method {
			break
		}
	}
	return &assignStmt{[]expr{target}, []expr{p.functionBody(method, line)}, line}
}

// localStatement parses Lua's "local a, b = values", after the keyword. The variables are declared only after the
// values are parsed, so that the x on the right of "local x = x" is the outer one.
func (p *parser) localStatement() stmt {
	names := []string{p.expect(nameToken).text}
	for p.accept(",") {
		names = append(names, p.expect(nameToken).text)
	}
	s := &localStmt{}
	if p.accept("=") {
		s.values = p.expressions()
	}
	for _, name := range names {
		s.variables = append(s.variables, p.declare(name))
	}
	return s
}

// expressionStatement parses a Lua statement without a keyword: a call or an assignment. Both begin with an expression,
// so only the token after that distinguishes them. The targets of an assignment must be variables or table fields.
func (p *parser) expressionStatement() stmt {
	line := p.token.line
	first := p.suffixedExpression()
	if p.token.kind != "=" && p.token.kind != "," {
		if call, ok := first.(*callExpr); ok {
			return &callStmt{call}
		}
	}
	targets := []expr{first}
	for p.accept(",") {
		targets = append(targets, p.suffixedExpression())
	}
	for _, target := range targets {
		switch target.(type) {
		case *localExpr, *upvalueExpr, *globalExpr, *indexExpr:
		default:
			p.lex.fail(p.token.text, "syntax error")
		}
	}
	if p.token.kind != "=" {
		p.unexpected("=")
	}
	p.advance()
	return &assignStmt{targets, p.expressions(), line}
}

// functionBody parses a Lua function from its parameter list to its "end", in a scope of its own. A method gets the
// implicit first parameter self. A variadic function gets the local variable arg, in which Lua 5.1 still offers the
// extra arguments as a table.
func (p *parser) functionBody(method bool, line int) *functionExpr {
	p.enter(0) // rejects a script that nests too deeply
	defer p.leave()
	f := &funcState{parent: p.function, proto: &proto{chunk: p.chunkName, line: line}}
	p.function = f
	if method {
		f.proto.parameters = append(f.proto.parameters, p.declare("self"))
	}
	p.expect("(")
	for p.token.kind != ")" {
		if p.accept("...") {
			f.proto.variadic, f.proto.arg = true, p.declare("arg")
			break
		}
		f.proto.parameters = append(f.proto.parameters, p.declare(p.expect(nameToken).text))
		if !p.accept(",") {
			break
		}
		if p.token.kind == ")" {
			p.unexpected(nameToken)
		}
	}
	p.expect(")")
	f.proto.body = p.block()
	p.expectClosing("end", "function", line)
	p.function = f.parent
	return &functionExpr{f.proto}
}
