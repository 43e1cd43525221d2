package lua

import (
	"iter"
	"slices"
)

// coroutine is a coroutine of Lua. It has a Go stack of its own, but never runs in parallel: the caller that resumes it
// waits until it yields or ends.
type coroutine struct {
	state    *State
	function Value
	id       uint32
	status   string
	// resume runs the coroutine until it yields, and returns the yielded values; false means that the coroutine has
	// ended. stop ends a suspended coroutine.
	resume func() ([]Value, bool)
	stop   func()
	yield  func([]Value) bool
	// arguments are those of the last resume, and failure is the error that ended the coroutine.
	arguments   []Value
	failure     *Error
	uncatchable any // a panic that scripts cannot catch, such as limitExceeded; run raises it again
}

const (
	coroutineBytes = 16 << 10
	// maxCoroutines bounds the coroutines of a run, since each has a Go stack.
	maxCoroutines = 1000
)

// stopped is the panic that ends a suspended coroutine at the end of the run.
type stopped struct{}

var coroutineFunctions = map[string]Native{
	"create": func(s *State, arguments []Value) []Value {
		return s.Return(Value{ref: s.newCoroutine(arguments, "create")})
	},
	"resume": func(s *State, arguments []Value) []Value {
		c := s.coroutineArgument(arguments, "resume")
		results, err := c.run(s, arguments[1:])
		if err != nil {
			return []Value{Bool(false), err.Value}
		}
		return s.prependTrue(results)
	},
	"yield": func(s *State, arguments []Value) []Value {
		if s.coroutine == nil {
			s.Errorf("attempt to yield across metamethod/C-call boundary")
		}
		c := s.coroutine
		s.Alloc(len(arguments) * valueBytes)
		if !c.yield(append([]Value{}, arguments...)) {
			panic(stopped{})
		}
		return c.arguments
	},
	"status": func(s *State, arguments []Value) []Value {
		return s.Return(String(s.coroutineArgument(arguments, "status").status))
	},
	"running": func(s *State, _ []Value) []Value {
		if s.coroutine == nil {
			return s.Return(Nil)
		}
		return s.Return(Value{ref: s.coroutine})
	},
	"wrap": func(s *State, arguments []Value) []Value {
		c := s.newCoroutine(arguments, "wrap")
		return s.Return(NewFunction("wrap", func(s *State, arguments []Value) []Value {
			results, err := c.run(s, arguments)
			if err != nil {
				panic(err)
			}
			return results
		}))
	},
}

func (s *State) coroutineArgument(arguments []Value, function string) *coroutine {
	c, ok := argument(arguments, 1).ref.(*coroutine)
	if !ok {
		s.ArgumentError(1, function, "coroutine expected")
	}
	return c
}

// newCoroutine creates a suspended Lua coroutine that will run the first argument. function is the name of the calling
// library function, for error messages. The coroutine gets its own Lua stack and, through iter.Pull, its own Go stack,
// but shares the script's limits. It is registered, so that its Go stack is freed when the script ends.
func (s *State) newCoroutine(arguments []Value, function string) *coroutine {
	if argument(arguments, 1).AsFunction() == nil {
		s.ArgumentError(1, function, "Lua function expected")
	}
	if s.governor != nil {
		s.coroutines = slices.DeleteFunc(s.coroutines, (*coroutine).releaseIfDead)
	}
	if len(s.coroutines) >= maxCoroutines {
		s.Errorf("too many coroutines")
	}
	s.Alloc(coroutineBytes)
	c := &coroutine{function: arguments[0], id: s.newID(), status: "suspended"}
	c.state = &State{sharedState: s.sharedState, segments: [][]Value{make([]Value, stackSlots)}, coroutine: c}
	c.resume, c.stop = iter.Pull(c.body)
	s.coroutines = append(s.coroutines, c)
	return c
}

// body is the iterator function that runs a Lua coroutine on its own Go stack. It yields the function's results last.
// It recovers every panic, for [coroutine.run] to handle on the resumer's side: a Lua error becomes the result of
// resume, and any other panic, such as an exceeded limit, is raised again. The panic stopped only unwinds a suspended
// coroutine at the end of the script.
func (c *coroutine) body(yield func([]Value) bool) {
	c.yield = yield
	defer func() {
		switch v := recover().(type) {
		case nil, stopped:
		case *Error:
			c.failure = v
		default:
			c.uncatchable = v
		}
		c.status = "dead"
	}()
	results := c.state.Call(c.function, c.arguments)
	c.status = "dead"
	yield(results)
}

// run resumes a Lua coroutine with arguments, and waits until it yields or ends. It returns the yielded or returned
// values, or the Lua error that ended the coroutine. s is the state of the resumer. A panic that scripts must not
// catch, such as an exceeded limit, is raised again here.
func (c *coroutine) run(s *State, arguments []Value) ([]Value, *Error) {
	if c.status != "suspended" {
		return nil, &Error{String("cannot resume " +
			map[bool]string{true: "dead", false: "non-suspended"}[c.status == "dead"] + " coroutine")}
	}
	s.Spend(10)
	s.Alloc(len(arguments) * valueBytes)
	c.arguments, c.status = append([]Value{}, arguments...), "running"
	// "normal" is Lua's status for a coroutine that has resumed another one.
	if s.coroutine != nil {
		s.coroutine.status = "normal"
		defer func() { s.coroutine.status = "running" }()
	}
	c.state.height = s.height // maxStackHeight bounds all stacks together
	results, _ := c.resume()
	if c.uncatchable != nil {
		panic(c.uncatchable)
	}
	if c.failure != nil {
		return nil, c.failure
	}
	if c.status == "running" {
		c.status = "suspended"
	}
	return results, nil
}

// releaseIfDead frees the stacks of a coroutine that has ended, and reports whether it has.
func (c *coroutine) releaseIfDead() bool {
	if c.status != "dead" {
		return false
	}
	c.stop()
	*c = coroutine{id: c.id, status: c.status}
	return true
}

// endCoroutines ends all suspended coroutines of the run, which frees their Go stacks.
func (s *State) endCoroutines() {
	for _, c := range s.coroutines {
		c.stop()
	}
	s.coroutines = nil
}
