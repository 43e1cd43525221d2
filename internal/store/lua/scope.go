package lua

// variable is a local variable.
type variable struct {
	name string
	slot int
	// captured says that a nested function uses the variable. Its slot then holds a cell.
	captured bool
	// used says that the source reads or writes the variable.
	used bool
}

// funcState is a function that is being compiled.
type funcState struct {
	parent *funcState
	proto  *proto
	// active are the visible local variables, the newest last.
	active []*variable
	// upvalueNames are the names of the captured variables, in the order of proto.upvalues.
	upvalueNames []string
	loops        int
}

// proto is a compiled function. All its closures share it.
type proto struct {
	chunk string
	line  int
	// slots is the largest number of local variables at a time, including the parameters.
	slots int
	// height is how deep the evaluation of the function's statements and expressions nests, at most.
	height     int
	parameters []*variable
	variadic   bool
	// arg is the variable "arg" of a variadic function, which holds the extra arguments as a table. usesVarargs says
	// that the function uses "..." instead; arg is nil then.
	arg         *variable
	usesVarargs bool
	body        block
	// upvalues say where a new closure finds its captured variables.
	upvalues []upvalueSource
}

// upvalueSource is a local variable of the enclosing function, or the index of one that the enclosing function has
// captured.
type upvalueSource struct {
	local *variable
	index int
}

// maxVariables bounds the local variables of a function, and maxUpvalues the variables that it captures, as in Lua.
const (
	maxVariables = 200
	maxUpvalues  = 60
)

// declare adds a local variable to the Lua function that is being parsed, visible from now on. Its slot in the call
// frame is its position among the visible variables, so slots are reused after a block ends. The frame's size is the
// largest number in use at a time.
func (p *parser) declare(name string) *variable {
	f := p.function
	if len(f.active) >= maxVariables {
		p.lex.fail("", "too many local variables (limit is %d) in function", maxVariables)
	}
	v := &variable{name: name, slot: len(f.active)}
	f.active = append(f.active, v)
	f.proto.slots = max(f.proto.slots, len(f.active))
	return v
}

// resolve returns the expression for a variable: local, captured or global.
func (p *parser) resolve(name string, line int) expr {
	if v := p.function.local(name); v != nil {
		return &localExpr{v}
	}
	if i := p.upvalue(p.function, name); i >= 0 {
		return &upvalueExpr{i, name}
	}
	return &globalExpr{constant(name), line}
}

// local returns the function's visible local variable with a name, or nil. It searches from the newest, which shadows
// older ones. It marks the variable as used, so that calls build the table arg only for functions that mention it.
func (f *funcState) local(name string) *variable {
	for i := len(f.active) - 1; i >= 0; i-- {
		if f.active[i].name == name {
			f.active[i].used = true
			return f.active[i]
		}
	}
	return nil
}

// upvalue resolves a name to a local variable of a Lua function that encloses f, and returns its index among the
// captured variables (upvalues) of f. It adds the capture on first use, and returns -1 if the name is a global. A
// closure can capture only from its direct parent, so the recursion makes every function in between capture the
// variable too.
func (p *parser) upvalue(f *funcState, name string) int {
	for i, known := range f.upvalueNames {
		if known == name {
			return i
		}
	}
	if f.parent == nil {
		return -1
	}
	c := upvalueSource{local: f.parent.local(name)}
	if c.local != nil {
		c.local.captured = true
	} else if c.index = p.upvalue(f.parent, name); c.index < 0 {
		return -1
	}
	if len(f.upvalueNames) >= maxUpvalues {
		p.lex.fail("", "function at line %d has more than %d upvalues", f.proto.line, maxUpvalues)
	}
	f.upvalueNames = append(f.upvalueNames, name)
	f.proto.upvalues = append(f.proto.upvalues, c)
	return len(f.upvalueNames) - 1
}

// raiseHeight raises the recorded height if the given one is larger.
func (p *proto) raiseHeight(height int) { p.height = max(p.height, height) }
