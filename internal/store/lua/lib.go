package lua

import (
	"maps"
	"math"
	"slices"
)

// Libraries returns new globals with Lua's own functions (the base functions, string, table, math and coroutine), and
// the metatable of strings. Their memory is not counted for any run. Freeze both before several runs use them.
func Libraries() (globals, stringMethods *Table) {
	globals = NewLibraryTable()
	Register(globals, baseFunctions)
	globals.SetField("_VERSION", String("Lua 5.1"))
	stringMethods = NewLibraryTable()
	text := Library(globals, "string", stringFunctions)
	text.SetField("gfind", text.Field("gmatch"))
	stringMethods.SetField("__index", TableValue(text))
	Library(globals, "table", tableFunctions)
	addMath(Library(globals, "math", mathFunctions))
	Library(globals, "coroutine", coroutineFunctions)
	return globals, stringMethods
}

// SetFields sets a field of the table for each entry of a map. It inserts them in the order of their names, because the
// order of insertion affects that of pairs, which must be the same on every node.
func SetFields[T any](t *Table, fields map[string]T, value func(name string, field T) Value) {
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		t.SetField(name, value(name, fields[name]))
	}
}

// Register adds native functions to a table.
func Register(t *Table, functions map[string]Native) { SetFields(t, functions, NewFunction) }

// Library creates a table of functions and makes it a global variable.
func Library(globals *Table, name string, functions map[string]Native) *Table {
	t := NewLibraryTable()
	Register(t, functions)
	globals.SetField(name, TableValue(t))
	return t
}

// SetField sets a named field, without counting its memory for any run.
func (t *Table) SetField(name string, v Value) { t.Set(nil, constant(name), v) }

// Clone returns a copy of the table that is not frozen, and that belongs to no run. The values are shared, not copied.
func (t *Table) Clone() *Table {
	return &Table{array: slices.Clone(t.array), nodes: slices.Clone(t.nodes), free: t.free, meta: t.meta}
}

// Adopt counts a table that is kept between runs as if this run had created it, so that the run's memory and ids do not
// depend on earlier runs.
func (s *State) Adopt(t *Table) {
	s.Alloc(tableBytes + len(t.nodes)*nodeBytes + len(t.array)*valueBytes)
	t.id, t.mark = s.newID(), 0
}

// ArgumentError raises the error that the n-th argument of a function is wrong; the first one is 1.
func (s *State) ArgumentError(n int, function, problem string) {
	if s.fromNative {
		function = "?" // Lua takes the name from the source of the call, and a native caller has none
	}
	s.Errorf("bad argument #%d to '%s' (%s)", n, function, problem)
}

func argument(arguments []Value, n int) Value {
	if n <= len(arguments) {
		return arguments[n-1]
	}
	return Nil
}

func (s *State) wrongType(arguments []Value, n int, function, wanted string) {
	got := "no value"
	if n <= len(arguments) {
		got = arguments[n-1].Type()
	}
	s.ArgumentError(n, function, wanted+" expected, got "+got)
}

// requireArgument raises an error if there is no argument.
func (s *State) requireArgument(arguments []Value, function string) {
	if len(arguments) == 0 {
		s.ArgumentError(1, function, "value expected")
	}
}

// functionArgument returns the n-th argument, which must be a function.
func (s *State) functionArgument(arguments []Value, n int, function string) Value {
	v := argument(arguments, n)
	if v.AsFunction() == nil {
		s.wrongType(arguments, n, function, "function")
	}
	return v
}

// TextArgument returns the n-th argument, which must be a string or a number, as text.
func (s *State) TextArgument(arguments []Value, n int, function string) string {
	text, ok := argument(arguments, n).ToText()
	if !ok {
		s.wrongType(arguments, n, function, "string")
	}
	return text
}

// NumberArgument returns the n-th argument, which must be a number or a string that contains one.
func (s *State) NumberArgument(arguments []Value, n int, function string) float64 {
	x, ok := argument(arguments, n).ToNumber()
	if !ok {
		s.wrongType(arguments, n, function, "number")
	}
	return x
}

// IntArgument is NumberArgument, truncated to an integer.
func (s *State) IntArgument(arguments []Value, n int, function string) int {
	return toInt(s.NumberArgument(arguments, n, function))
}

// OptionalInt is IntArgument, or returns otherwise if the argument is missing or nil.
func (s *State) OptionalInt(arguments []Value, n int, function string, otherwise int) int {
	if argument(arguments, n).IsNil() {
		return otherwise
	}
	return s.IntArgument(arguments, n, function)
}

// TableArgument returns the n-th argument, which must be a table.
func (s *State) TableArgument(arguments []Value, n int, function string) *Table {
	t := argument(arguments, n).AsTable()
	if t == nil {
		s.wrongType(arguments, n, function, "table")
	}
	return t
}

// maxInt bounds positions and lengths from scripts, so that sums of them cannot overflow.
const maxInt = 1 << 53

// toInt truncates a number to an integer between -maxInt and maxInt. NaN becomes 0.
func toInt(x float64) int {
	switch {
	case x >= maxInt:
		return maxInt
	case x <= -maxInt:
		return -maxInt
	case math.IsNaN(x):
		return 0
	}
	return int(x)
}

var baseFunctions map[string]Native

// init lists Lua's base functions, which Libraries registers as globals. collectgarbage and gcinfo only return 0.
func init() {
	baseFunctions = map[string]Native{
		"assert": baseAssert, "error": baseError, "pcall": basePCall, "xpcall": baseXPCall,
		"type": baseType, "tostring": baseToString, "tonumber": baseToNumber,
		"next": baseNext, "pairs": basePairs, "ipairs": baseIPairs, "select": baseSelect, "unpack": baseUnpack,
		"rawget": baseRawGet, "rawset": baseRawSet, "rawequal": baseRawEqual, "getmetatable": baseGetMetatable,
		"setmetatable": baseSetMetatable, "loadstring": baseLoadString, "load": baseLoad,
		"collectgarbage": func(s *State, _ []Value) []Value { return s.Return(Int(0)) },
		"gcinfo":         func(s *State, _ []Value) []Value { return s.Return(Int(0)) },
	}
}

// baseAssert implements Lua's assert(v, message): it returns all its arguments if v is true, and otherwise raises an
// error. Errorf does not return.
func baseAssert(s *State, arguments []Value) []Value {
	s.requireArgument(arguments, "assert")
	if arguments[0].isTrue() {
		return arguments
	}
	text := "assertion failed!"
	if !argument(arguments, 2).IsNil() {
		text = s.TextArgument(arguments, 2, "assert")
	}
	s.Errorf("%s", text)
	return nil
}

// baseError implements Lua's error(value, level). A string or number is prefixed with the source position of the
// function at that level of the call stack, unless level is 0. Throw does not return.
func baseError(s *State, arguments []Value) []Value {
	v, level := argument(arguments, 1), s.OptionalInt(arguments, 2, "error", 1)
	if text, ok := v.ToText(); ok && level > 0 {
		v = s.String(s.Where(level) + text)
	}
	s.Throw(v)
	return nil
}

// basePCall implements Lua's pcall(f, ...): it returns true and the results of f, or false and the error that f has
// raised. It cannot catch an exceeded step or memory limit.
func basePCall(s *State, arguments []Value) []Value {
	s.requireArgument(arguments, "pcall")
	results, err := s.protectedCall(arguments[0], arguments[1:])
	if err != nil {
		return []Value{Bool(false), err.Value}
	}
	return s.prependTrue(results)
}

// prependTrue returns true, followed by the results: what pcall returns after a success.
func (s *State) prependTrue(results []Value) []Value {
	s.Alloc((len(results) + 1) * valueBytes)
	return append(append(make([]Value, 0, len(results)+1), Bool(true)), results...)
}

// maxHandlerCalls bounds how often xpcall calls the error handler again, with the error that the handler itself has
// raised.
const maxHandlerCalls = 100

// baseXPCall implements Lua's xpcall(f, handler): like pcall, but an error is passed to the handler, whose result is
// returned after false. As in Lua, an error in the handler is passed to the handler again. maxHandlerCalls bounds that
// loop.
func baseXPCall(s *State, arguments []Value) []Value {
	results, err := s.protectedCall(argument(arguments, 1), nil)
	if err == nil {
		return s.prependTrue(results)
	}
	handler := argument(arguments, 2)
	for range maxHandlerCalls {
		if handler.AsFunction() == nil {
			break
		}
		if results, err = s.protectedCall(handler, []Value{err.Value}); err == nil {
			return []Value{Bool(false), first(results)}
		}
	}
	return []Value{Bool(false), String("error in error handling")}
}

func baseType(s *State, arguments []Value) []Value {
	s.requireArgument(arguments, "type")
	return s.Return(typeNames[arguments[0].Type()])
}

// typeNames are created once, so that the function type allocates nothing.
var typeNames = map[string]Value{
	"nil": constant("nil"), "boolean": constant("boolean"), "number": constant("number"), "string": constant("string"),
	"table": constant("table"), "function": constant("function"), "thread": constant("thread"),
	"userdata": constant("userdata"),
}

func baseToString(s *State, arguments []Value) []Value {
	s.requireArgument(arguments, "tostring")
	return s.Return(s.toString(arguments[0]))
}

// toString converts a value as Lua's tostring does: a string stays as it is, a value with a __tostring metamethod is
// converted by that, and any other gets its default text.
func (s *State) toString(v Value) Value {
	if _, ok := v.AsString(); ok {
		return v
	}
	if handler := s.metamethod(v, metaText); !handler.IsNil() {
		return first(s.Call(handler, []Value{v}))
	}
	return s.String(v.describe())
}

// baseToNumber implements Lua's tonumber(v, base), which returns nil if v is not a number. Base 10 accepts every Lua
// number. Other bases accept only integers, which are read as by C's strtoul, so a zero byte ends the text.
func baseToNumber(s *State, arguments []Value) []Value {
	base := s.OptionalInt(arguments, 2, "tonumber", 10)
	if base == 10 {
		s.requireArgument(arguments, "tonumber")
		n, ok := arguments[0].ToNumber()
		if !ok {
			return s.Return(Nil)
		}
		return s.Return(Number(n))
	}
	text := untilZero(s.TextArgument(arguments, 1, "tonumber"))
	if base < 2 || base > 36 {
		s.ArgumentError(2, "tonumber", "base out of range")
	}
	n, length := leadingInteger(text, base)
	if length == 0 || trimSpace(text[length:]) != "" {
		return s.Return(Nil)
	}
	return s.Return(Number(float64(n)))
}

// baseNext implements Lua's next(table, key), the iterator of pairs: it returns the following key and its value, or nil
// at the end. The results use a buffer in the state, so an iteration allocates nothing.
func baseNext(s *State, arguments []Value) []Value {
	t := s.TableArgument(arguments, 1, "next")
	key, value, ok := t.Next(argument(arguments, 2))
	switch {
	case !ok:
		s.Throw(String("invalid key to 'next'"))
	case key.IsNil():
		return s.Return(Nil)
	}
	s.twoResults = [2]Value{key, value}
	return s.twoResults[:]
}

var nextFunction = Value{ref: &Function{name: "next", native: baseNext}}

func basePairs(s *State, arguments []Value) []Value {
	return []Value{nextFunction, TableValue(s.TableArgument(arguments, 1, "pairs")), Nil}
}

var ipairsFunction = Value{ref: &Function{name: "ipairs_aux", native: func(s *State, arguments []Value) []Value {
	i := s.IntArgument(arguments, 2, "ipairs") + 1
	v := s.TableArgument(arguments, 1, "ipairs").Index(i)
	if v.IsNil() {
		return nil
	}
	s.twoResults = [2]Value{Int(i), v}
	return s.twoResults[:]
}}}

func baseIPairs(s *State, arguments []Value) []Value {
	return []Value{ipairsFunction, TableValue(s.TableArgument(arguments, 1, "ipairs")), Int(0)}
}

// baseSelect implements Lua's select(n, ...): it returns the extra arguments from the n-th on, or their number if n is
// "#". A negative n counts from the end. arguments[0] is n itself, so the n-th extra argument has the index n.
func baseSelect(s *State, arguments []Value) []Value {
	if text, ok := argument(arguments, 1).AsString(); ok && text == "#" {
		return s.Return(Int(len(arguments) - 1))
	}
	n := s.IntArgument(arguments, 1, "select")
	if n < 0 {
		n += len(arguments)
	}
	if n < 1 {
		s.ArgumentError(1, "select", "index out of range")
	}
	return arguments[min(n, len(arguments)):]
}

// maxUnpacked is how many values unpack and string.byte may return, as in Lua.
const maxUnpacked = 8000

// baseUnpack implements Lua's unpack(table, from, to): it returns those elements as separate values. It has Lua's limit
// on their number, and charges them to the script's memory limit before it allocates.
func baseUnpack(s *State, arguments []Value) []Value {
	t := s.TableArgument(arguments, 1, "unpack")
	from := s.OptionalInt(arguments, 2, "unpack", 1)
	to := s.OptionalInt(arguments, 3, "unpack", t.Len())
	if from > to {
		return nil
	}
	if to-from >= maxUnpacked {
		s.Errorf("too many results to unpack")
	}
	s.Alloc((to - from + 1) * valueBytes)
	values := make([]Value, 0, to-from+1)
	for i := from; i <= to; i++ {
		values = append(values, t.Index(i))
	}
	return values
}

func baseRawGet(s *State, arguments []Value) []Value {
	return s.Return(s.TableArgument(arguments, 1, "rawget").Get(argument(arguments, 2)))
}

func baseRawSet(s *State, arguments []Value) []Value {
	t := s.TableArgument(arguments, 1, "rawset")
	s.fromNative = true // so that an error message has no position, as in Lua
	s.rawSet(t, argument(arguments, 2), argument(arguments, 3))
	return s.Return(TableValue(t))
}

func baseRawEqual(s *State, arguments []Value) []Value {
	return s.Return(Bool(argument(arguments, 1).equal(argument(arguments, 2))))
}

// baseGetMetatable implements Lua's getmetatable. If the metatable has the field __metatable, that field is returned
// instead, which hides the real metatable from scripts.
func baseGetMetatable(s *State, arguments []Value) []Value {
	meta := s.metaOf(argument(arguments, 1))
	if meta == nil {
		return s.Return(Nil)
	}
	if shown := meta.Get(metaProtected); !shown.IsNil() {
		return s.Return(shown)
	}
	return s.Return(TableValue(meta))
}

// baseSetMetatable implements Lua's setmetatable(table, meta). It raises an error if the present metatable is protected
// by the field __metatable, or if the table is frozen, as are those that scripts share.
func baseSetMetatable(s *State, arguments []Value) []Value {
	t := s.TableArgument(arguments, 1, "setmetatable")
	meta := argument(arguments, 2)
	if len(arguments) < 2 || !meta.IsNil() && meta.AsTable() == nil {
		s.ArgumentError(2, "setmetatable", "nil or table expected")
	}
	if t.meta != nil && !t.meta.Get(metaProtected).IsNil() {
		s.Errorf("cannot change a protected metatable")
	}
	s.checkWritable(t)
	t.meta = meta.AsTable()
	return s.Return(arguments[0])
}

// baseLoadString implements Lua's loadstring(source, name): it compiles source into a function. Without a name, error
// messages name the chunk by its first line, as in Lua.
func baseLoadString(s *State, arguments []Value) []Value {
	source := s.TextArgument(arguments, 1, "loadstring")
	name := `[string "` + firstLine(source) + `"]`
	if given, ok := argument(arguments, 2).ToText(); ok {
		name = chunkName(given)
	}
	return s.load(name, source)
}

// baseLoad implements Lua's load(reader, name). It calls reader for pieces of source until that returns no string or an
// empty one, and compiles them into a function. Each piece is charged to the script's memory limit, at twice its length
// since the buffer grows by doubling. So an endless reader ends the run.
func baseLoad(s *State, arguments []Value) []Value {
	reader := s.functionArgument(arguments, 1, "load")
	var source []byte
	for {
		chunk, ok := first(s.Call(reader, nil)).AsString()
		if !ok || chunk == "" {
			break
		}
		s.Alloc(2 * len(chunk))
		source = append(source, chunk...)
	}
	name := "=(load)"
	if given, ok := argument(arguments, 2).ToText(); ok {
		name = given
	}
	return s.load(chunkName(name), string(source))
}

// load compiles source for a script's load or loadstring, and returns the function, or nil and the syntax error. The
// compiler has no limits of its own, so the worst case is charged to the script's step and memory limits beforehand.
func (s *State) load(name, source string) []Value {
	s.Alloc(len(source) * nodeCost) // in the worst case every byte of the source is a node
	s.Spend(len(source))
	chunk, err := Compile(name, source)
	if err != nil {
		return []Value{Nil, s.String(err.Error())}
	}
	s.Retain(chunk.Bytes)
	return s.Return(Value{ref: &Function{proto: chunk.main, id: s.newID()}})
}
