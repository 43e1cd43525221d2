package lua

import (
	"math"
	"strings"
)

// expr is an expression that is evaluated to one value.
type expr interface{ eval(f *frame) Value }

// multiExpr is an expression that can yield any number of values: a call or "...". The values are valid until the next
// call.
type multiExpr interface {
	expr
	evalMulti(f *frame) []Value
}

type (
	constExpr   struct{ value Value }
	localExpr   struct{ variable *variable }
	upvalueExpr struct {
		index int
		name  string
	}
	globalExpr struct {
		name Value
		line int
	}
	indexExpr struct {
		table, key expr
		line       int
	}
	functionExpr struct{ proto *proto }
	varargExpr   struct{}
	// parenExpr is an expression in parentheses, which yields exactly one value.
	parenExpr struct{ inner expr }
	notExpr   struct{ operand expr }
	orExpr    struct{ left, right expr }
	andExpr   struct{ left, right expr }

	lengthExpr struct {
		operand expr
		line    int
	}
	equalExpr struct {
		left, right expr
		not         bool
	}
	// lessExpr is left < right. If swapped is set it is right < left, for the operator ">": left is still evaluated
	// first.
	lessExpr struct {
		left, right      expr
		orEqual, swapped bool
		line             int
	}
	// concatExpr has its operands in reverse order: the rightmost one first.
	concatExpr struct {
		operands []expr
		line     int
	}
	arithmeticExpr struct {
		operator    byte // 'm' is the unary minus
		left, right expr
		line        int
	}
	tableExpr struct {
		fields []field
		named  int // how many fields have a key
		line   int
	}
	// field is one entry of a table constructor. Without a key, its value goes to the next position of the array.
	field struct{ key, value expr }
)

func (e *constExpr) eval(*frame) Value { return e.value }

// eval reads a local variable. One that a closure captures is stored in a cell, which the function and the closure
// share.
func (e *localExpr) eval(f *frame) Value {
	v := f.slots[e.variable.slot]
	if e.variable.captured {
		return v.ref.(*cell).value
	}
	return v
}

func (e *upvalueExpr) eval(f *frame) Value { return f.function.upvalues[e.index].value }

// eval reads a global variable. If it is not set and the globals have a metatable, __index decides. The line is
// recorded only on that slow path, where an error can be raised.
func (e *globalExpr) eval(f *frame) Value {
	globals := f.state.globals
	if v := globals.Get(e.name); !v.IsNil() || globals.meta == nil {
		return v
	}
	f.state.line = e.line
	return f.state.index(Value{ref: globals}, e.name, nil)
}

// eval evaluates object[key]. The fast path is a table that has the key or has no metatable. All other cases may call
// __index or raise an error, so they record the line first.
func (e *indexExpr) eval(f *frame) Value {
	object, key := e.table.eval(f), e.key.eval(f)
	if t, ok := object.ref.(*Table); ok {
		if v := t.Get(key); !v.IsNil() || t.meta == nil {
			return v
		}
	}
	f.state.line = e.line
	return f.state.index(object, key, e.table)
}

// eval creates a Lua closure, and charges it to the script's memory limit. Each captured variable (upvalue) is a cell
// of the enclosing function: one of its locals, or one of its own upvalues. The cell is shared, not copied, so both
// functions see later assignments.
func (e *functionExpr) eval(f *frame) Value {
	f.state.Alloc(functionBytes + len(e.proto.upvalues)*8)
	fn := f.state.arena.functions.add(Function{proto: e.proto, id: f.state.newID()})
	if len(e.proto.upvalues) > 0 {
		fn.upvalues = f.state.arena.upvalues.take(len(e.proto.upvalues))
	}
	for i, c := range e.proto.upvalues {
		if c.local != nil {
			fn.upvalues[i] = f.slots[c.local.slot].ref.(*cell)
		} else {
			fn.upvalues[i] = f.function.upvalues[c.index]
		}
	}
	return Value{ref: fn}
}

func (varargExpr) eval(f *frame) Value        { return first(f.varargs) }
func (varargExpr) evalMulti(f *frame) []Value { return f.varargs }
func (e *parenExpr) eval(f *frame) Value      { return e.inner.eval(f) }
func (e *notExpr) eval(f *frame) Value        { return Bool(!e.operand.eval(f).isTrue()) }
func (e *callExpr) eval(f *frame) Value       { return first(e.evalMulti(f)) }
func (e *equalExpr) eval(f *frame) Value {
	return Bool(f.state.equal(e.left.eval(f), e.right.eval(f)) != e.not)
}

func (e *orExpr) eval(f *frame) (v Value) {
	if v = e.left.eval(f); v.isTrue() {
		return v
	}
	return e.right.eval(f)
}

func (e *andExpr) eval(f *frame) (v Value) {
	if v = e.left.eval(f); !v.isTrue() {
		return v
	}
	return e.right.eval(f)
}

// first returns the first of some values, or nil.
func first(values []Value) Value {
	if len(values) == 0 {
		return Nil
	}
	return values[0]
}

// eval evaluates Lua's operator "#" for a string or table. As in Lua 5.1, tables have no __len metamethod. For any
// other type, typeError raises an error and does not return.
func (e *lengthExpr) eval(f *frame) Value {
	v := e.operand.eval(f)
	switch x := v.ref.(type) {
	case *str:
		return Int(len(x.text))
	case *Table:
		return Int(x.Len())
	}
	f.state.line = e.line
	f.state.typeError("get length of", e.operand, v)
	return Nil
}

// eval evaluates Lua's operators "<", "<=", ">" and ">=". For the last two, the operands are swapped only after their
// evaluation, which keeps side effects in source order. Two numbers take a fast path. Other operands may call a
// metamethod or raise an error.
func (e *lessExpr) eval(f *frame) Value {
	a, b := e.left.eval(f), e.right.eval(f)
	if e.swapped {
		a, b = b, a
	}
	if _, ok := a.ref.(numberMark); ok {
		if _, ok := b.ref.(numberMark); ok {
			return Bool(a.num < b.num || e.orEqual && a.num == b.num)
		}
	}
	f.state.line = e.line
	if e.orEqual {
		return Bool(f.state.lessOrEqual(a, b))
	}
	return Bool(f.state.less(a, b))
}

// eval evaluates a chain of Lua's operator "..", whose operands are stored rightmost first. If all are strings or
// numbers, the result is built in one buffer, without intermediate strings. Otherwise they are joined pairwise from the
// right, as Lua does, which may call __concat.
func (e *concatExpr) eval(f *frame) Value {
	s := f.state
	before := s.top
	values := s.reserve(len(e.operands))
	texts, size := true, 0
	for i := len(e.operands) - 1; i >= 0; i-- { // from left to right, as in the source
		values[i] = e.operands[i].eval(f)
		switch x := values[i].ref.(type) {
		case *str:
			size += len(x.text)
		case numberMark:
			// This is an estimate of the formatted length.
			size += 16
		default:
			texts = false
		}
	}
	s.line = e.line
	if texts {
		s.Alloc(size + stringBytes)
		var b strings.Builder
		b.Grow(size)
		for i := len(values) - 1; i >= 0; i-- {
			text, _ := values[i].ToText()
			b.WriteString(text)
		}
		s.top = before
		return s.newString(b.String(), allocated)
	}
	v := values[0]
	for i := 1; i < len(values); i++ {
		v = s.concat(values[i], v, e.operands[i], e.operands[i-1])
	}
	s.top = before
	return v
}

// eval evaluates a Lua arithmetic operator. Two numbers take a fast path; [State.arithmetic] handles numeric strings
// and metamethods. The unary minus ('m') evaluates its operand once and uses it on both sides, as Lua does for __unm.
func (e *arithmeticExpr) eval(f *frame) Value {
	a := e.left.eval(f)
	b := a
	if e.operator != 'm' {
		b = e.right.eval(f)
	}
	if _, ok := a.ref.(numberMark); ok {
		if _, ok := b.ref.(numberMark); ok {
			return Number(calculate(e.operator, a.num, b.num))
		}
	}
	f.state.line = e.line
	return f.state.arithmetic(e, a, b)
}

// calculate applies a Lua arithmetic operator to two numbers. The remainder has the sign of the divisor, as in Lua,
// unlike that of math.Mod. The only other operator is the unary minus ('m'), which ignores b.
func calculate(operator byte, a, b float64) float64 {
	switch operator {
	case '+':
		return a + b
	case '-':
		return a - b
	case '*':
		return a * b
	case '/':
		return a / b
	case '%':
		return a - math.Floor(a/b)*b
	case '^':
		return math.Pow(a, b)
	}
	return -a
}

// eval evaluates a Lua table constructor such as {1, 2, x = 3, f()}. A call or "..." in the last position contributes
// all its values. The table gets the same initial sizes as in Lua 5.1, because they determine the order of pairs, which
// scripts can observe.
func (e *tableExpr) eval(f *frame) Value {
	s := f.state
	var last multiExpr
	positional := len(e.fields) - e.named
	if n := len(e.fields); n > 0 && e.fields[n-1].key == nil {
		if last, _ = e.fields[n-1].value.(multiExpr); last != nil {
			positional--
		}
	}
	t := s.NewTable(constructorSize(positional), constructorSize(e.named))
	before, n, stored := s.top, 0, 0
	s.reserve(1)[0] = Value{ref: t} // so that a measurement finds what functions have returned for its fields
	values := t.array
	if e.named > 0 {
		values = s.reserve(positional) // separate, since fields with keys may set the same positions of the array
	}
	for i, field := range e.fields {
		if field.key != nil {
			key := field.key.eval(f)
			s.line = e.line
			s.checkKey(key)
			t.Set(s, key, field.value.eval(f))
			continue
		}
		if i == len(e.fields)-1 && last != nil {
			more := last.evalMulti(f)
			if n+len(more) > len(t.array) {
				t.resize(s, n+len(more), len(t.nodes))
			}
			copy(t.array[n:], more)
			break
		}
		values[n] = field.value.eval(f)
		// Lua stores positional values in batches, which overwrite earlier fields such as [1] = x. The same batches
		// give the same result when both kinds of fields set a position.
		if n++; n%fieldsPerFlush == 0 {
			copy(t.array[stored:], values[stored:n])
			stored = n
		}
	}
	copy(t.array[stored:], values[stored:n])
	s.top = before
	return Value{ref: t}
}

// fieldsPerFlush is how many values without keys Lua collects before it stores them in the table. Storing them
// overwrites what fields with keys have set at the same positions.
const fieldsPerFlush = 50

// constructorSize rounds the initial size of a table up as Lua 5.1 does, which encodes the sizes of a constructor in
// one byte each: there are eight steps for each power of two. Other sizes would change the order in which scripts see
// the table's keys.
func constructorSize(n int) int {
	shift := 0
	for n >= 16 {
		n = (n + 1) >> 1
		shift++
	}
	return n << shift
}

// callExpr is a call of a function, or of a method of the value of function if method is set.
type callExpr struct {
	function  expr
	method    Value
	arguments []expr
	line      int
}

// evalMulti evaluates a Lua call, f(...) or object:method(...), and returns all its results. A method gets the object
// as its first argument. A call or "..." in the last position contributes all its values. A value that is no function
// is called through its __call metamethod.
func (e *callExpr) evalMulti(f *frame) []Value {
	s := f.state
	function := e.function.eval(f)
	before := s.top
	n, at := len(e.arguments), 0
	if !e.method.IsNil() {
		n++
	}
	arguments := s.reserve(n)
	if !e.method.IsNil() {
		s.line = e.line
		arguments[0], at = function, 1
		function = s.index(function, e.method, e.function)
	}
	for i, argument := range e.arguments {
		if i == len(e.arguments)-1 {
			if last, ok := argument.(multiExpr); ok {
				more := last.evalMulti(f)
				s.Alloc(len(more) * valueBytes)
				// The stack has only one slot reserved for the last argument.
				if len(more) > 1 {
					arguments = append(s.newValues(at + len(more))[:0], arguments[:at]...)
				}
				arguments = append(arguments[:at], more...)
				break
			}
		}
		arguments[at] = argument.eval(f)
		at++
	}
	s.line = e.line
	if function.AsFunction() == nil {
		function, arguments = s.callable(function, arguments, e)
	}
	results := s.call(function.ref.(*Function), arguments)
	s.top = before
	return results
}
