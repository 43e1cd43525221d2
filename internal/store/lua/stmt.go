package lua

// stmt is a statement.
type stmt interface{ exec(f *frame) completion }

// completion says how execution continues after a statement.
type completion uint8

const (
	normal  completion = iota // with the next statement
	breaks                    // after the loop
	returns                   // from the function, with frame.results
)

// afterLoop returns the completion of a loop whose body has ended with c. A break ends only that loop, whereas a return
// is passed on.
func (c completion) afterLoop() completion {
	if c == breaks {
		return normal
	}
	return c
}

type (
	doStmt     struct{ body block }
	callStmt   struct{ call *callExpr }
	breakStmt  struct{}
	returnStmt struct{ values []expr }
	localStmt  struct {
		variables []*variable
		values    []expr
	}
	localFunctionStmt struct {
		variable *variable
		function *functionExpr
	}
	assignStmt struct {
		targets, values []expr
		line            int
	}
	ifStmt struct {
		branches  []branch
		otherwise block
	}
	branch struct {
		condition expr
		body      block
	}
	whileStmt struct {
		condition expr
		body      block
		cost      int // of an iteration, without the body
	}
	repeatStmt struct {
		body      block
		condition expr
		cost      int
	}
	// numericForStmt is the numeric for loop.
	numericForStmt struct {
		variable       *variable
		from, to, step expr
		body           block
		line           int
	}
	// genericForStmt is the generic for loop, with an iterator function.
	genericForStmt struct {
		variables []*variable
		values    []expr
		body      block
		line      int
	}
)

// exec executes the statements of a Lua block until one breaks or returns. It charges each statement's precomputed cost
// to the script's step limit first, so expressions need not count their own steps.
func (b block) exec(f *frame) completion {
	for i := range b {
		f.begin().Spend(b[i].cost)
		if s := b[i].exec(f); s != normal {
			return s
		}
	}
	return normal
}

// begin releases the temporaries of the previous statement or iteration, and returns the state to charge for the next.
// With that charge inside, it would be too large to be inlined.
func (f *frame) begin() *State {
	f.state.temporary = f.outerTemporary
	return f.state
}

func (s *doStmt) exec(f *frame) completion { return s.body.exec(f) }
func (breakStmt) exec(*frame) completion   { return breaks }

func (s *callStmt) exec(f *frame) completion {
	s.call.evalMulti(f)
	return normal
}

// exec evaluates the values of a Lua return statement into f.results. A single call or "..." passes on all its values.
// Any other single value uses a buffer in the frame, so the usual return allocates nothing.
func (s *returnStmt) exec(f *frame) completion {
	switch len(s.values) {
	case 0:
		f.results = nil
	case 1:
		if e, ok := s.values[0].(multiExpr); ok {
			f.results = e.evalMulti(f)
			break
		}
		f.oneResult[0] = s.values[0].eval(f)
		f.results = f.oneResult[:]
	default:
		f.results = f.evalAll(s.values)
	}
	return returns
}

// evalAll evaluates a list of Lua expressions, as in an assignment or return. A call or "..." in the last position
// contributes all its values, and any other expression exactly one. The result is charged to the script's memory limit.
func (f *frame) evalAll(list []expr) []Value {
	f.state.Alloc(len(list) * valueBytes)
	values := f.state.newValues(len(list))[:0]
	for i, e := range list {
		if i == len(list)-1 {
			if last, ok := e.(multiExpr); ok {
				more := last.evalMulti(f)
				f.state.Alloc(len(more) * valueBytes)
				return append(values, more...)
			}
		}
		values = append(values, e.eval(f))
	}
	return values
}

// declare initializes a local variable. One that a closure captures gets a new cell each time, so closures from
// different iterations of a loop do not share it.
func (f *frame) declare(v *variable, value Value) {
	if v.captured {
		f.state.Alloc(valueBytes)
		value = Value{ref: f.state.arena.cells.add(cell{value})}
	}
	f.slots[v.slot] = value
}

// declareAll initializes local variables. Those without a value become nil, and extra values are dropped.
func (f *frame) declareAll(variables []*variable, values []Value) {
	for i, v := range variables {
		if i < len(values) {
			f.declare(v, values[i])
		} else {
			f.declare(v, Nil)
		}
	}
}

// exec executes Lua's "local a, b = values". The usual case of one variable and one value needs no list.
func (s *localStmt) exec(f *frame) completion {
	if len(s.variables) == 1 && len(s.values) == 1 {
		f.declare(s.variables[0], s.values[0].eval(f))
		return normal
	}
	var values []Value
	if len(s.values) > 0 {
		values = f.evalAll(s.values)
	}
	f.declareAll(s.variables, values)
	return normal
}

// exec executes Lua's "local function". The variable is declared before the closure is created, so that a recursive
// function can capture it.
func (s *localFunctionStmt) exec(f *frame) completion {
	f.declare(s.variable, Nil)
	f.assign(&localExpr{s.variable}, s.function.eval(f))
	return normal
}

// exec executes a Lua assignment, with a fast path for one target and one value. With several, all tables, keys and
// values are evaluated before any target is set, so "a, b = b, a" swaps. The targets are then set from right to left,
// as in Lua 5.1, and those without a value become nil.
func (s *assignStmt) exec(f *frame) completion {
	if len(s.targets) == 1 && len(s.values) == 1 {
		if target, ok := s.targets[0].(*indexExpr); ok {
			object, key := target.table.eval(f), target.key.eval(f)
			value := s.values[0].eval(f)
			f.state.line = s.line
			f.state.setIndex(object, key, value, target.table)
			return normal
		}
		value := s.values[0].eval(f)
		f.state.line = s.line
		f.assign(s.targets[0], value)
		return normal
	}
	type entry struct{ object, key Value }
	places := make([]entry, len(s.targets))
	f.state.Alloc(len(places) * 2 * valueBytes)
	for i, target := range s.targets {
		if e, ok := target.(*indexExpr); ok {
			places[i] = entry{e.table.eval(f), e.key.eval(f)}
		}
	}
	values := f.evalAll(s.values)
	f.state.line = s.line
	for i := len(s.targets) - 1; i >= 0; i-- {
		value := Nil
		if i < len(values) {
			value = values[i]
		}
		if e, ok := s.targets[i].(*indexExpr); ok {
			f.state.setIndex(places[i].object, places[i].key, value, e.table)
		} else {
			f.assign(s.targets[i], value)
		}
	}
	return normal
}

// assign stores a value in a Lua variable: a local, a captured one (upvalue), or a global. A local that a closure
// captures is written through its cell, so that the closure sees the change. A global is set by the rules for tables,
// which may call __newindex or reject the write.
func (f *frame) assign(target expr, value Value) {
	switch e := target.(type) {
	case *localExpr:
		if e.variable.captured {
			f.slots[e.variable.slot].ref.(*cell).value = value
		} else {
			f.slots[e.variable.slot] = value
		}
	case *upvalueExpr:
		f.function.upvalues[e.index].value = value
	case *globalExpr:
		f.state.setIndex(Value{ref: f.state.globals}, e.name, value, nil)
	}
}

func (s *ifStmt) exec(f *frame) completion {
	for i := range s.branches {
		if s.branches[i].condition.eval(f).isTrue() {
			return s.branches[i].body.exec(f)
		}
	}
	return s.otherwise.exec(f)
}

// exec runs a Lua while loop. Each iteration costs a step, so that the script's step limit ends even an endless loop
// with an empty body.
func (s *whileStmt) exec(f *frame) completion {
	for s.condition.eval(f).isTrue() {
		f.begin().Spend(s.cost)
		if c := s.body.exec(f); c != normal {
			return c.afterLoop()
		}
	}
	return normal
}

// exec runs a Lua loop "repeat ... until condition". Each iteration costs a step, so that the script's step limit ends
// even an endless loop with an empty body.
func (s *repeatStmt) exec(f *frame) completion {
	for {
		f.begin().Spend(s.cost)
		if c := s.body.exec(f); c != normal {
			return c.afterLoop()
		}
		if s.condition.eval(f).isTrue() {
			return normal
		}
	}
}

// exec runs a Lua loop "for i = from, to, step", whose three numbers are evaluated once. The variable is declared anew
// in each iteration, so assigning it does not affect the loop, and each closure captures its own. Each iteration is
// charged to the script's step limit, which also ends a loop whose increment is zero.
func (s *numericForStmt) exec(f *frame) completion {
	number := func(e expr, what string) float64 {
		n, ok := e.eval(f).ToNumber()
		if !ok {
			f.state.line = s.line
			f.state.Errorf("'for' %s must be a number", what)
		}
		return n
	}
	from, to, step := number(s.from, "initial value"), number(s.to, "limit"), 1.0
	if s.step != nil {
		step = number(s.step, "step")
	}
	for i := from; step > 0 && i <= to || step <= 0 && i >= to; i += step {
		f.begin().Spend(1)
		f.declare(s.variable, Number(i))
		if c := s.body.exec(f); c != normal {
			return c.afterLoop()
		}
	}
	return normal
}

// exec runs a Lua loop "for k, v in values". control holds the three values of Lua's iterator protocol: the function,
// its state, and the previous first result. Each iteration calls the function with the other two, until its first
// result is nil. The arguments are put on the Lua stack, which avoids an allocation.
func (s *genericForStmt) exec(f *frame) completion {
	before := f.state.top
	control := f.state.reserve(3)
	copy(control, f.evalAll(s.values))
	c := s.iterate(f, control)
	f.state.top = before
	return c
}

func (s *genericForStmt) iterate(f *frame, control []Value) completion {
	state := f.state
	for {
		f.begin().Spend(1)
		state.line = s.line
		before := state.top
		arguments := state.reserve(2)
		arguments[0], arguments[1] = control[1], control[2]
		results := state.callValue(control[0], arguments)
		control[2] = first(results)
		f.declareAll(s.variables, results)
		state.top = before
		if control[2].IsNil() {
			return normal
		}
		if c := s.body.exec(f); c != normal {
			return c.afterLoop()
		}
	}
}
