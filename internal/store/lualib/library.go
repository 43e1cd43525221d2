package lualib

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/store/lua"
)

// Library is a library of functions, as FUNCTION LOAD takes it.
type Library struct {
	Name string
	// Source is the whole text. Its first line has the engine and the name: "#!lua name=mylib".
	Source    string
	Functions []Function // sorted by name
	chunk     *lua.Chunk
}

// Function is a function of a library.
type Function struct {
	Name        string
	Description *string
	Flags       []string // in the order of scriptFlags
	// callback belongs to the run in which the library has registered the function.
	callback lua.Value
}

// ReadOnly reports whether the function has declared that it writes nothing.
func (f *Function) ReadOnly() bool { return slices.Contains(f.Flags, flagNoWrites) }

// AllowOOM reports whether the function has declared that it may write to a full database.
func (f *Function) AllowOOM() bool { return slices.Contains(f.Flags, flagAllowOOM) }

const (
	engineName = "LUA"
	// LibraryChunkName is the name of libraries in error messages.
	LibraryChunkName = "user_function"

	flagNoWrites = "no-writes"
	flagAllowOOM = "allow-oom"
)

// scriptFlags are the flags that scripts and functions can declare, in the order in which Redis lists them.
var scriptFlags = []string{flagNoWrites, flagAllowOOM, "allow-stale", "no-cluster", "allow-cross-slot-keys"}

// loadLimits stop a library that does more than to register functions. Each call of a function begins with the same
// steps, since no variable of a library outlives a call.
var loadLimits = lua.Limits{Steps: 1_000_000, Bytes: 16 << 20}

// libraries has recently used libraries, by source.
var libraries = cache[*Library]{maxBytes: DefaultCacheBytes}

// Load compiles a function library, as sent with FUNCTION LOAD, and executes it once, so that it registers its
// functions. It caches results by source. Errors are worded for clients.
func Load(source string) (*Library, error) {
	if l, ok := libraries.get([]byte(source)); ok {
		return l, nil
	}
	l, err := load(source)
	if err != nil {
		return nil, err
	}
	libraries.add(source, l, l.chunk.Bytes+len(source))
	return l, nil
}

// load compiles a function library without the cache, and runs it in a temporary interpreter under loadLimits, to learn
// the names and flags of the functions that it registers. Errors have Redis's wording.
//
//nolint:staticcheck // Redis's words
func load(source string) (*Library, error) {
	name, code, err := splitLibrary(source)
	if err != nil {
		return nil, err
	}
	if len(source) > MaxSourceBytes {
		return nil, fmt.Errorf("library of %d bytes is over the limit of %d bytes: divide it", len(source),
			MaxSourceBytes)
	}
	l := &Library{Name: name, Source: source}
	if l.chunk, err = lua.Compile(LibraryChunkName, code); err != nil {
		return nil, fmt.Errorf("Error compiling function: %w", err)
	}
	registered, err := l.register(lua.New(loadLimits, nil, nil))
	l.Functions = registered.functions
	switch {
	case errors.Is(err, lua.ErrSteps):
		return nil, errors.New("Error registering functions: FUNCTION LOAD timeout")
	case err != nil:
		return nil, fmt.Errorf("Error registering functions: %s", messageOf(err))
	case len(l.Functions) == 0:
		return nil, errors.New("No functions registered")
	}
	// The callbacks belong to the temporary interpreter, and the Library is cached and shared. Each FCALL runs the
	// library again to get its own.
	for i := range l.Functions {
		l.Functions[i].callback = lua.Nil
	}
	slices.SortFunc(l.Functions, func(a, b Function) int { return strings.Compare(a.Name, b.Name) })
	return l, nil
}

// messageOf returns the text for an error that a function library has raised while loading. An error table, such as
// redis.register_function raises, has the whole text in its field err. Other Lua errors get the prefix ERR, as in
// Redis.
func messageOf(err error) string {
	var raised *lua.Error
	if !errors.As(err, &raised) {
		return err.Error()
	}
	if t := raised.Value.AsTable(); t != nil {
		text, _ := t.Field("err").AsString()
		return text
	}
	return "ERR " + raised.Error()
}

// LibraryName returns the name in the first line of a library. Clients get the error as it is.
func LibraryName(source string) (string, error) {
	name, _, err := splitLibrary(source)
	return name, err
}

// splitLibrary parses the first line of a function library, such as "#!lua name=mylib", and returns the name and the
// Lua code. The code keeps the line break, so that line numbers in errors match the source. Errors have Redis's
// wording.
//
//nolint:staticcheck // Redis's words
func splitLibrary(source string) (name, code string, err error) {
	rest, ok := strings.CutPrefix(source, "#!")
	if !ok {
		return "", "", errors.New("Missing library metadata")
	}
	end := strings.IndexByte(rest, '\n')
	if end < 0 {
		return "", "", errors.New("Invalid library metadata")
	}
	line, code := strings.TrimSuffix(rest[:end], "\r"), rest[end:]
	engine, options, _ := strings.Cut(line, " ")
	found := false
	for option := range strings.FieldsSeq(options) {
		value, isName := cutPrefixFold(option, "name=")
		switch {
		case !isName:
			return "", "", fmt.Errorf("Invalid metadata value given: %s", option)
		case found:
			return "", "", errors.New("Invalid metadata value, name argument was given multiple times")
		}
		name, found = unquote(value), true
	}
	switch {
	case !found:
		return "", "", errors.New("Library name was not given")
	case !validName(name):
		return "", "", errName
	case !strings.EqualFold(engine, engineName):
		return "", "", fmt.Errorf("Engine '%s' not found", engine)
	}
	return name, code, nil
}

var errName = errors.New("Library names can only contain letters, numbers, or underscores(_) " +
	"and must be at least one character long")

func cutPrefixFold(text, prefix string) (rest string, ok bool) {
	if len(text) < len(prefix) || !strings.EqualFold(text[:len(prefix)], prefix) {
		return text, false
	}
	return text[len(prefix):], true
}

func unquote(text string) string {
	if n := len(text); n > 1 && (text[0] == '"' || text[0] == '\'') && text[n-1] == text[0] {
		return text[1 : n-1]
	}
	return text
}

// validName reports whether name may name a function or a library: one or more ASCII letters, digits or underscores.
func validName(name string) bool {
	for _, c := range []byte(name) {
		if c != '_' && (c < '0' || c > '9') && (c|0x20 < 'a' || c|0x20 > 'z') {
			return false
		}
	}
	return name != ""
}
