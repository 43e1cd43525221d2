package lualib

import (
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/lua"
)

// registration is the host of a run in which a library registers its functions.
type registration struct {
	functions []Function
}

// Register runs the library's top-level code in s, and returns the functions that it registers. [Function.Call] can
// then call them in the same state.
func (l *Library) Register(s *lua.State) ([]Function, error) {
	r, err := l.register(s)
	return r.functions, err
}

func (l *Library) register(s *lua.State) (*registration, error) {
	r := &registration{}
	s.Host = r
	_, err := s.RunWith(func() *lua.Table { return libraryGlobals }, l.chunk)
	return r, err
}

// Call executes the Lua callback of a library's function for FCALL, and passes it the tables of keys and arguments. It
// runs with other globals than the restricted ones with which its library was loaded. Globals and arguments are created
// within the run, so that their cost counts toward the script's limits.
func (f *Function) Call(
	s *lua.State, globals func() *lua.Table, arguments func() (keys, arguments lua.Value),
) ([]lua.Value, error) {
	return s.RunFunction(globals, f.callback, func() []lua.Value {
		k, a := arguments()
		return []lua.Value{k, a}
	})
}

// libraryGlobals is all that a library sees before its functions are called.
var libraryGlobals = newLibraryGlobals()

// newLibraryGlobals builds the globals that a function library sees while it loads: only the table redis, with
// register_function, constants and a log that does nothing. Any other name raises an error, so loading cannot access
// data. The table is frozen because all interpreters share it.
func newLibraryGlobals() *lua.Table {
	globals := lua.NewLibraryTable()
	redis := lua.Library(globals, "redis", map[string]lua.Native{
		"register_function": registerFunction,
		"log":               func(*lua.State, []lua.Value) []lua.Value { return nil },
	})
	AddConstants(redis)
	redis.SetMeta(UnknownNames())
	globals.SetMeta(ValkeyNames(redis, func(*lua.State) {}))
	globals.Freeze()
	return globals
}

// AddConstants adds the constants that both scripts and libraries find in the table redis.
func AddConstants(redis *lua.Table) {
	lua.SetFields(redis, map[string]int{
		"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": 3, "REDIS_VERSION_NUM": 0x00080800,
	}, func(_ string, n int) lua.Value { return lua.Int(n) })
	redis.SetField("REDIS_VERSION", lua.String(RedisVersion))
}

// UnknownNames returns a metatable that makes reading an undefined name raise Redis's error about a nonexistent global
// variable, where Lua would return nil.
func UnknownNames() *lua.Table { return indexedBy(raiseUnknownName) }

func indexedBy(index lua.Native) *lua.Table {
	meta := lua.NewLibraryTable()
	meta.SetField("__index", lua.NewFunction("__index", index))
	return meta
}

func raiseUnknownName(s *lua.State, arguments []lua.Value) []lua.Value {
	name, _ := arguments[1].ToText()
	s.Errorf("Script attempted to access nonexistent global variable '%s'", name)
	return nil
}

// Raise raises an error as Redis's functions do.
func Raise(s *lua.State, text string) { s.Throw(ErrorTable(s, text)) }

// ErrorTable returns an error as scripts represent it: a table with the field err.
func ErrorTable(s *lua.State, text string) lua.Value {
	t := s.NewTable(0, 1)
	t.Set(s, nameErr, s.String(text))
	return lua.TableValue(t)
}

var nameErr = lua.Constant("err")

// registerFunction is redis.register_function(name, callback), or redis.register_function{function_name=..., ...}. A
// function library calls it while it loads, to declare a function for FCALL. It raises a Lua error for invalid
// arguments or a duplicate name.
func registerFunction(s *lua.State, arguments []lua.Value) []lua.Value {
	// The host is a registration only while the library's top-level code runs, not during a call of its functions.
	r, loading := s.Host.(*registration)
	if !loading {
		Raise(s, "ERR redis.register_function can only be called on FUNCTION LOAD command")
	}
	var f Function
	problem := ""
	switch len(arguments) {
	case 1:
		f, problem = namedArguments(arguments[0])
	case 2:
		f, problem = positionalArguments(arguments)
	default:
		problem = "wrong number of arguments to redis.register_function"
	}
	switch {
	case problem != "":
	case !validName(f.Name):
		problem = errName.Error()
	case slices.ContainsFunc(r.functions, func(other Function) bool { return other.Name == f.Name }):
		problem = "Function already exists in the library"
	}
	if problem != "" {
		Raise(s, "ERR "+problem)
	}
	r.functions = append(r.functions, f)
	return nil
}

// positionalArguments parses the two arguments of redis.register_function(name, callback). If one has the wrong type,
// problem is Redis's error text.
func positionalArguments(arguments []lua.Value) (f Function, problem string) {
	var ok bool
	if f.Name, ok = arguments[0].AsString(); !ok {
		return f, "first argument to redis.register_function must be a string"
	}
	if f.callback = arguments[1]; f.callback.AsFunction() == nil {
		return f, "second argument to redis.register_function must be a function"
	}
	return f, ""
}

// namedArguments parses the table form of redis.register_function, with which a Lua library declares a function.
// function_name and callback are required, and description and flags optional. If the table is invalid, problem is
// Redis's error text.
func namedArguments(table lua.Value) (f Function, problem string) {
	t, named := table.AsTable(), false
	if t == nil {
		return f, "calling redis.register_function with a single argument is only applicable to Lua table " +
			"(representing named arguments)."
	}
	for key, value, _ := t.Next(lua.Nil); !key.IsNil(); key, value, _ = t.Next(key) {
		name, ok := key.ToText()
		if !ok {
			return f, "named argument key given to redis.register_function is not a string"
		}
		switch strings.ToLower(name) {
		case "function_name":
			if f.Name, named = value.AsString(); !named {
				return f, "function_name argument given to redis.register_function must be a string"
			}
		case "description":
			text, ok := value.AsString()
			if !ok {
				return f, "description argument given to redis.register_function must be a string"
			}
			f.Description = &text
		case "callback":
			if f.callback = value; value.AsFunction() == nil {
				return f, "callback argument given to redis.register_function must be a function"
			}
		case "flags":
			if value.AsTable() == nil {
				return f, "flags argument to redis.register_function must be a table representing function flags"
			}
			if f.Flags, ok = readFlags(value.AsTable()); !ok {
				return f, "unknown flag given"
			}
		default:
			return f, "unknown argument given to redis.register_function"
		}
	}
	switch {
	case !named:
		return f, "redis.register_function must get a function name argument"
	case f.callback.IsNil():
		return f, "redis.register_function must get a callback argument"
	}
	return f, ""
}

// readFlags parses the Lua list of flags that a library passes to redis.register_function, such as no-writes. It
// returns them without duplicates, in the fixed order in which Redis lists them. ok is false for an unknown flag.
func readFlags(t *lua.Table) (flags []string, ok bool) {
	given := make(map[string]bool)
	for i := 1; !t.Index(i).IsNil(); i++ {
		text, _ := t.Index(i).ToText()
		text = strings.ToLower(text)
		if !slices.Contains(scriptFlags, text) {
			return nil, false
		}
		given[text] = true
	}
	for _, flag := range scriptFlags {
		if given[flag] {
			flags = append(flags, flag)
		}
	}
	return flags, true
}

// RedisVersion is the version of Redis that scripts see.
const RedisVersion = "8.8.0"
