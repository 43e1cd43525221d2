package lua

import "fmt"

// Error is an error that a script has raised, and that scripts can catch.
type Error struct {
	Value Value
}

func (e *Error) Error() string {
	text, ok := e.Value.ToText()
	if !ok {
		return "(error object is a " + e.Value.Type() + " value)"
	}
	return text
}

// Native is a function written in Go. Its arguments and results are valid until the next call.
type Native func(s *State, arguments []Value) []Value

// Function is a Lua value of type function: a native function or a closure.
type Function struct {
	native   Native
	name     string // of a native function
	proto    *proto
	upvalues []*cell
	id       uint32
	mark     mark
}

// NewFunction returns a native function as a value. The name appears in messages.
func NewFunction(name string, native Native) Value {
	return Value{ref: &Function{native: native, name: name}}
}

const (
	functionBytes = 64
	stringBytes   = 48
	// maxDepth bounds the nesting of calls.
	maxDepth = 8000
	// maxStackHeight bounds the nesting of statements and expressions in all running functions together. Each level
	// takes some 200 bytes of Go's stack, and Go ends the process if that grows beyond a gigabyte.
	maxStackHeight = 200_000
	stackSlots     = 256
)

// State is one run of a chunk.
type State struct {
	*sharedState
	frames []*frame
	depth  int
	height int
	// segments are the stack for the variables and arguments of functions. It grows by further segments, so that slices
	// of it stay valid. top is its end.
	segments  [][]Value
	top       stackPosition
	used      int        // how much of the first segment may hold values
	line      int        // of the current call or operation
	coroutine *coroutine // nil: the main one
	// temporary is what the current statements of all running functions have allocated. Intermediate results and the
	// buffers of native functions are only on Go's stack, where a measurement cannot find them.
	temporary int
	// byNative says that the next call comes from a native function, and fromNative that the current native function
	// was called by another one.
	byNative, fromNative bool
	// oneResult and twoResults hold results of native functions, so that returning them allocates nothing.
	oneResult  [1]Value
	twoResults [2]Value
}

// sharedState is the state that all coroutines of a run share.
type sharedState struct {
	account
	main       *State
	globals    *Table
	stringMeta *Table
	ids        uint32
	arena      arena // empty until the first Reset
	interned   *[internedStrings]Value
	// seed is the state of math.random, once seeded is set.
	seed   uint64
	seeded bool
	// Random returns the first seed; nil: the generator starts as if seeded with 0.
	Random     func() uint64
	coroutines []*coroutine
	// Host is what the native functions work for. Settings are values that libraries keep during the run.
	Host     any
	Settings map[string]float64
	// LegacyCosts makes cjson.decode charge the rest of its input for each string with an escape, as older nodes do.
	LegacyCosts bool
}

// stackPosition is a position on the stack.
type stackPosition struct{ segment, at int }

// frame is a running function. Frames are reused by later calls.
type frame struct {
	state     *State
	function  *Function
	slots     []Value
	varargs   []Value
	results   []Value
	oneResult [1]Value
	calledAt  int // line
	byNative  bool
	// outerTemporary is [State.temporary] at the call.
	outerTemporary int
}

// New returns a run with globals, which may be frozen, and the metatable of strings.
func New(limits Limits, globals, stringMethods *Table) *State {
	s := &State{sharedState: &sharedState{
		account: account{stepsLeft: limits.Steps, stepsGranted: limits.Steps, bytesLeft: limits.Bytes},
		globals: globals, stringMeta: stringMethods,
	}}
	s.main, s.segments = s, [][]Value{make([]Value, stackSlots)}
	return s
}

// newID returns an id for a table, function or coroutine. Ids take the place of addresses, which would differ between
// runs.
func (s *State) newID() uint32 {
	if s == nil {
		return 0
	}
	s.ids++
	return s.ids
}

// String returns a string, whose memory it counts.
func (s *State) String(text string) Value {
	s.Alloc(len(text) + stringBytes)
	return s.newString(text, allocated)
}

// internedStrings of up to maxInternedBytes are enough for the field names of the hashes that a script reads.
const internedStrings, maxInternedBytes = 1024, 32

// Intern returns a copy of text as a string. A run that has allocated much shares short strings that it has seen
// recently.
func (s *State) Intern(text []byte) Value {
	if s.measurement == 0 || len(text) > maxInternedBytes {
		return s.String(string(text))
	}
	if s.interned == nil {
		s.interned = new([internedStrings]Value)
	}
	recent := &s.interned[hashOf(string(text))%internedStrings]
	if known, ok := recent.AsString(); !ok || known != string(text) {
		*recent = s.String(string(text))
	}
	return *recent
}

// Substring is [State.String] for a text that shares its memory with a longer one.
func (s *State) Substring(text string) Value {
	s.Alloc(len(text) + stringBytes)
	return s.newString(text, sliced)
}

// NewTable returns a table of this run with capacity for array elements and for other keys. It counts the memory.
func (s *State) NewTable(array, others int) *Table {
	s.Alloc(tableBytes)
	t := s.newTable()
	if array > 0 || others > 0 {
		t.resize(s, array, others)
	}
	return t
}

// NewLibraryTable returns an empty table for what all runs share. Its memory counts for none of them.
func NewLibraryTable() *Table { return &Table{} }

// TableValue returns a table as a value.
func TableValue(t *Table) Value { return Value{ref: t} }

// Return returns v as the only result of a native function.
func (s *State) Return(v Value) []Value {
	s.oneResult[0] = v
	return s.oneResult[:]
}

// Errorf raises an error with the current position before the message.
func (s *State) Errorf(format string, args ...any) {
	s.Throw(s.String(s.Where(1) + fmt.Sprintf(format, args...)))
}

// Throw raises an error with any value.
func (s *State) Throw(v Value) { panic(&Error{Value: v}) }

// Where returns the prefix "chunk:line: " for a Lua error message. level selects the function on the call stack: 1 is
// the running one, 2 its caller. As in Lua, the prefix is empty if the position is inside a native (Go) function.
func (s *State) Where(level int) string {
	if level < 1 || level > s.depth || level == 1 && s.fromNative {
		return ""
	}
	line := s.line
	if level > 1 {
		// A caller's current line is the line of its call, which the frame of the callee has recorded.
		called := s.frames[s.depth-level+1]
		if called.byNative {
			return ""
		}
		line = called.calledAt
	}
	return fmt.Sprintf("%s:%d: ", s.frames[s.depth-level].function.proto.chunk, line)
}

// Line returns the line of the current call or operation.
func (s *State) Line() int { return s.line }

// Run executes a chunk. The error is an [*Error], [ErrSteps], [ErrBytes] or [ErrStopped].
func (s *State) Run(c *Chunk) (results []Value, err error) {
	return s.RunWith(func() *Table { return s.globals }, c)
}

// RunWith is Run with globals that are created within the run, so that their cost counts.
func (s *State) RunWith(globals func() *Table, c *Chunk) ([]Value, error) {
	return s.run(globals, func() []Value { return s.call(s.arena.functions.add(Function{proto: c.main}), nil) })
}

// RunFunction is RunWith for a function that an earlier run has created.
func (s *State) RunFunction(globals func() *Table, function Value, arguments func() []Value) ([]Value, error) {
	return s.run(globals, func() []Value { return s.callValue(function, arguments()) })
}

// Metered calls f, which charges work on the result of a run to its limits. The error is as for Run.
func (s *State) Metered(result Value, f func()) error {
	s.temporary = 0
	s.reserve(1)[0] = result
	_, err := s.run(func() *Table { return s.globals }, func() []Value { f(); return nil })
	return err
}

// run executes body as one run of a script, and converts the panics by which the interpreter unwinds into an error: a
// Lua error that the script has not caught, or an exceeded limit. Any other panic is raised again. globals is called
// within the run, so that its cost counts towards the limits. Suspended coroutines are ended last, which frees their Go
// stacks.
func (s *State) run(globals func() *Table, body func() []Value) (results []Value, err error) {
	defer s.endCoroutines()
	defer func() {
		if v := recover(); v != nil {
			results = nil
			switch v := v.(type) {
			case *Error:
				err = v
			case limitExceeded:
				err = v.err
			default:
				panic(v)
			}
		}
	}()
	s.globals = globals()
	s.temporary = 0
	return body(), nil
}

// protectedCall calls a function as Lua's pcall does, and returns its results or the Lua error that it raises. Errors
// are panics, which skip the cleanup of the calls in between, so the stack is restored here. Other panics pass through:
// a script must not be able to catch an exceeded limit.
func (s *State) protectedCall(function Value, arguments []Value) (results []Value, err *Error) {
	before, depth, height := s.top, s.depth, s.height
	defer func() {
		if v := recover(); v != nil {
			caught, ok := v.(*Error)
			if !ok {
				panic(v)
			}
			s.top, s.depth, s.height, s.fromNative, s.byNative = before, depth, height, false, false
			results, err = nil, caught
		}
	}()
	return s.Call(function, arguments), nil
}

// reserve returns n nil values on the Lua stack, for variables or arguments. The caller frees them by resetting s.top.
// When a segment is full, the stack continues in another one instead of being reallocated, so the slices that running
// functions hold stay valid. A new segment has at least twice the size, and is charged to the script's memory limit.
// s.used is the high-water mark up to which [State.Reset] must clear the first segment.
func (s *State) reserve(n int) []Value {
	if s.top.at+n > len(s.segments[s.top.segment]) {
		s.top = stackPosition{segment: s.top.segment + 1}
		if s.top.segment == len(s.segments) {
			s.segments = append(s.segments, nil)
		}
		if size := max(2*len(s.segments[s.top.segment-1]), n); len(s.segments[s.top.segment]) < n {
			s.Alloc(size * valueBytes)
			s.segments[s.top.segment] = make([]Value, size)
		}
	}
	from := s.top.at
	s.top.at += n
	s.used = max(s.used, s.top.at)
	slots := s.segments[s.top.segment][from:s.top.at:s.top.at]
	clear(slots)
	return slots
}

// Call calls a function, or another value that can be called, from a native function.
func (s *State) Call(function Value, arguments []Value) []Value {
	s.byNative = true
	s.fromNative = s.fromNative || function.AsFunction() == nil // so that an error message has no position
	return s.callValue(function, arguments)
}

func (s *State) callValue(function Value, arguments []Value) []Value {
	if f, ok := function.ref.(*Function); ok {
		return s.call(f, arguments)
	}
	function, arguments = s.callable(function, arguments, nil)
	return s.call(function.ref.(*Function), arguments)
}

// call calls a native (Go) or Lua function, and returns its results. A Lua function gets a reused frame and slots on
// the stack, which are freed at the end. If it raises an error, protectedCall frees them. byNative and fromNative track
// whether the caller is native, because Lua's error messages then have no source position.
func (s *State) call(f *Function, arguments []Value) []Value {
	s.Spend(1)
	byNative := s.byNative
	s.byNative = false
	if f.native != nil {
		s.fromNative = byNative
		results := f.native(s, arguments)
		s.fromNative = false
		return results
	}
	s.fromNative = false
	// The interpreter recurses on Go's stack, whose overflow would end the process. So deeply nested expressions count
	// as well as calls.
	if s.depth >= maxDepth || s.height+f.proto.height > maxStackHeight {
		s.Errorf("stack overflow")
	}
	if s.depth == len(s.frames) {
		s.Alloc(frameBytes)
		s.frames = append(s.frames, s.arena.frames.add(frame{state: s}))
	}
	fr := s.frames[s.depth]
	fr.function, fr.calledAt, fr.byNative, fr.varargs, fr.results = f, s.line, byNative, nil, nil
	fr.outerTemporary = s.temporary
	s.depth++
	s.height += f.proto.height
	before := s.top
	fr.slots = s.reserve(f.proto.slots)
	fr.declareAll(f.proto.parameters, arguments)
	if n := len(f.proto.parameters); f.proto.variadic && n < len(arguments) {
		fr.varargs = arguments[n:]
	}
	if f.proto.arg != nil && f.proto.arg.used {
		fr.declare(f.proto.arg, s.argTable(fr))
	}
	f.proto.body.exec(fr)
	s.top = before
	s.height -= f.proto.height
	s.depth--
	s.line, s.temporary = fr.calledAt, fr.outerTemporary
	return fr.results
}

// argTable returns the value of the variable "arg": a table of the extra arguments, with their number as field n, as in
// Lua 5.0. It is nil in a function that uses "...".
func (s *State) argTable(f *frame) Value {
	if f.function.proto.usesVarargs {
		return Nil
	}
	t := s.NewTable(len(f.varargs), 1)
	copy(t.array, f.varargs)
	t.Set(s, nameN, Int(len(f.varargs)))
	return TableValue(t)
}

var nameN = constant("n")

const frameBytes = 160
