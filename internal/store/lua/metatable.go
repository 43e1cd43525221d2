package lua

import "math"

// metaOf returns the metatable of a value, or nil.
func (s *State) metaOf(v Value) *Table {
	switch x := v.ref.(type) {
	case *Table:
		return x.meta
	case *str:
		return s.stringMeta
	}
	return nil
}

// The names of metamethods.
var (
	metaIndex, metaNewIndex, metaCall   = constant("__index"), constant("__newindex"), constant("__call")
	metaEqual, metaLess, metaLessEqual  = constant("__eq"), constant("__lt"), constant("__le")
	metaConcat, metaText, metaProtected = constant("__concat"), constant("__tostring"), constant("__metatable")
)

// metaArithmetic holds the names of metamethods by operator; see arithmeticExpr.
var metaArithmetic = map[byte]Value{
	'+': constant("__add"), '-': constant("__sub"), '*': constant("__mul"), '/': constant("__div"),
	'%': constant("__mod"), '^': constant("__pow"), 'm': constant("__unm"),
}

// metamethod returns the metamethod of a value with that name, or nil.
func (s *State) metamethod(v, name Value) Value {
	if meta := s.metaOf(v); meta != nil {
		return meta.Get(name)
	}
	return Nil
}

// maxMetaLoop bounds chains of tables that are linked by __index or __newindex.
const maxMetaLoop = 100

// index evaluates object[key] by Lua's rules. If object is no table or lacks the key, its __index metamethod decides: a
// function is called, and any other value is indexed in turn. maxMetaLoop ends a cycle of such values. from is the
// expression of the object, for error messages; it may be nil.
func (s *State) index(object, key Value, from expr) Value {
	for range maxMetaLoop {
		t, isTable := object.ref.(*Table)
		if isTable {
			if v := t.Get(key); !v.IsNil() || t.meta == nil {
				return v
			}
		}
		handler := s.metamethod(object, metaIndex)
		if handler.IsNil() {
			if isTable {
				return Nil
			}
			s.typeError("index", from, object)
		}
		if f := handler.AsFunction(); f != nil {
			return first(s.call(f, []Value{object, key}))
		}
		object, from = handler, nil
	}
	s.Errorf("loop in gettable")
	return Nil
}

// checkKey raises an error if key cannot be a key: nil and NaN.
func (s *State) checkKey(key Value) {
	if key.IsNil() {
		s.Errorf("table index is nil")
	}
	if n, ok := key.AsNumber(); ok && math.IsNaN(n) {
		s.Errorf("table index is NaN")
	}
}

// setIndex assigns object[key] = value by Lua's rules. If object is no table or lacks the key, its __newindex
// metamethod decides: a function is called, and any other value receives the assignment in turn. maxMetaLoop ends a
// cycle of such values. from is the expression of the object, for error messages; it may be nil.
func (s *State) setIndex(object, key, value Value, from expr) {
	for range maxMetaLoop {
		t, isTable := object.ref.(*Table)
		if isTable && (t.meta == nil || !t.Get(key).IsNil()) {
			s.rawSet(t, key, value)
			return
		}
		handler := s.metamethod(object, metaNewIndex)
		if handler.IsNil() {
			if isTable {
				s.rawSet(t, key, value)
				return
			}
			s.typeError("index", from, object)
		}
		if f := handler.AsFunction(); f != nil {
			s.call(f, []Value{object, key, value})
			return
		}
		object, from = handler, nil
	}
	s.Errorf("loop in settable")
}

// rawSet sets a key without metatables. It raises an error if the table is frozen or the key is not allowed.
func (s *State) rawSet(t *Table, key, value Value) {
	s.checkWritable(t)
	s.checkKey(key)
	t.Set(s, key, value)
}

// checkWritable raises an error if the table is frozen. Every function that changes a table for a script must call it:
// [Table.Set] does not check, and goroutines may share frozen tables.
func (s *State) checkWritable(t *Table) {
	if t.frozen {
		s.Errorf("Attempt to modify a readonly table")
	}
}

// callable resolves the target of a Lua call, and returns the function with its arguments: v itself, or else v's __call
// metamethod with v as an extra first argument. If there is neither, it raises Lua's error "attempt to call". from is
// the call's expression, which names the variable or method in that message; it may be nil.
func (s *State) callable(v Value, arguments []Value, from *callExpr) (Value, []Value) {
	if v.AsFunction() != nil {
		return v, arguments
	}
	handler := s.metamethod(v, metaCall)
	if handler.AsFunction() == nil {
		var named expr
		if from != nil {
			named = from.function
			if !from.method.IsNil() {
				named = &methodName{from.method}
			}
		}
		s.typeError("call", named, v)
	}
	return handler, append([]Value{v}, arguments...)
}

// methodName stands for a method in error messages. It is an expr only so that typeError can take it.
type methodName struct{ name Value }

func (*methodName) eval(*frame) Value { return Nil }

// typeError raises Lua's error for an operation on a value of the wrong type, such as "attempt to index local 'x' (a
// nil value)", and does not return. doing is the verb, and from the expression that has yielded v, which gives the name
// of the variable or field. The words are those of Lua 5.1, since clients and scripts see them.
func (s *State) typeError(doing string, from expr, v Value) {
	kind, name := "", ""
	switch e := from.(type) {
	case *localExpr:
		kind, name = "local", e.variable.name
	case *upvalueExpr:
		kind, name = "upvalue", e.name
	case *globalExpr:
		kind = "global"
		name, _ = e.name.AsString()
	case *methodName:
		kind = "method"
		name, _ = e.name.AsString()
	case *indexExpr:
		kind, name = "field", "?"
		if key, ok := e.key.(*constExpr); ok {
			if text, ok := key.value.AsString(); ok {
				name = text
			}
		}
	}
	if kind == "" {
		s.Errorf("attempt to %s a %s value", doing, v.Type())
	}
	s.Errorf("attempt to %s %s '%s' (a %s value)", doing, kind, name, v.Type())
}

// arithmetic is the slow path of a Lua arithmetic operator, for operands that are not both numbers. It converts numeric
// strings, or else calls the metamethod of a or, failing that, of b. Otherwise it raises an error that names the first
// operand that is not a number.
func (s *State) arithmetic(e *arithmeticExpr, a, b Value) Value {
	x, ok := a.ToNumber()
	y, both := b.ToNumber()
	if ok && both {
		return Number(calculate(e.operator, x, y))
	}
	name := metaArithmetic[e.operator]
	handler := s.metamethod(a, name)
	if handler.IsNil() {
		handler = s.metamethod(b, name)
	}
	if !handler.IsNil() {
		return first(s.Call(handler, []Value{a, b}))
	}
	if ok {
		s.typeError("perform arithmetic on", e.right, b)
	}
	s.typeError("perform arithmetic on", e.left, a)
	return Nil
}

// concat evaluates Lua's a .. b. Strings and numbers are joined, and charged to the script's memory limit. For other
// values it calls the __concat metamethod of a or else of b, or raises an error that names the first unsuitable
// operand. fromA and fromB are the operands' expressions, for that message.
func (s *State) concat(a, b Value, fromA, fromB expr) Value {
	x, ok := a.ToText()
	y, both := b.ToText()
	if ok && both {
		s.Alloc(len(x) + len(y) + stringBytes)
		return s.newString(x+y, allocated)
	}
	handler := s.metamethod(a, metaConcat)
	if handler.IsNil() {
		handler = s.metamethod(b, metaConcat)
	}
	if handler.IsNil() {
		if ok {
			a, fromA = b, fromB
		}
		s.typeError("concatenate", fromA, a)
	}
	return first(s.Call(handler, []Value{a, b}))
}

// equal evaluates Lua's a == b. As in Lua 5.1, the __eq metamethod is called only for two distinct tables that both
// have the same one.
func (s *State) equal(a, b Value) bool {
	if a.equal(b) {
		return true
	}
	x, y := a.AsTable(), b.AsTable()
	if x == nil || y == nil || x.meta == nil || y.meta == nil {
		return false
	}
	handler := x.meta.Get(metaEqual)
	if handler.IsNil() || !handler.equal(y.meta.Get(metaEqual)) {
		return false
	}
	return first(s.Call(handler, []Value{a, b})).isTrue()
}

// less evaluates Lua's a < b. Two strings are compared by bytes, and two numbers by value. Other values need the same
// __lt metamethod, or an error is raised: unlike arithmetic, comparisons do not convert strings to numbers.
func (s *State) less(a, b Value) bool {
	x, ok := a.AsString()
	y, both := b.AsString()
	if ok && both {
		return x < y
	}
	n, ok := a.AsNumber()
	m, both := b.AsNumber()
	if ok && both {
		return n < m
	}
	result, ok := s.compare(a, b, metaLess)
	if !ok {
		s.noOrder(a, b)
	}
	return result
}

// lessOrEqual is the operator "<=" for values that are not both numbers. As in Lua 5.1, tables without __le are
// compared by __lt with exchanged operands.
func (s *State) lessOrEqual(a, b Value) bool {
	x, ok := a.AsString()
	y, both := b.AsString()
	if ok && both {
		return x <= y
	}
	if result, ok := s.compare(a, b, metaLessEqual); ok {
		return result
	}
	result, ok := s.compare(b, a, metaLess)
	if !ok {
		s.noOrder(a, b)
	}
	return !result
}

// compare calls a metamethod for a comparison. ok is false unless both values are of one type and have the same
// metamethod.
func (s *State) compare(a, b, name Value) (result, ok bool) {
	handler := s.metamethod(a, name)
	if !handler.IsNil() && a.Type() == b.Type() && handler.equal(s.metamethod(b, name)) {
		return first(s.Call(handler, []Value{a, b})).isTrue(), true
	}
	return false, false
}

func (s *State) noOrder(a, b Value) {
	if a.Type() == b.Type() {
		s.Errorf("attempt to compare two %s values", a.Type())
	}
	s.Errorf("attempt to compare %s with %s", a.Type(), b.Type())
}
