package scripting

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lua"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/syntax"
)

// program is what EVAL executes: a script, or a function of a library.
type program struct {
	command.ScriptFlags
	// source and chunk are those of a script. For a function they are nil, and library and function are set.
	source   []byte
	chunk    *lua.Chunk
	library  *lualib.Library
	function *lualib.Function
}

var errReadOnlyScript = syntax.Invalidf("Can not execute a script with write flag using *_ro command.")

// newProgram compiles the source argument of an EVAL. The client's node may have extended that argument: attached
// search index definitions are ignored here, and an FCALL arrives as the function's name with the source of its
// library.
func newProgram(source []byte) (program, error) {
	source, _ = lualib.DetachIndexes(source)
	if name, library, ok := lualib.SplitCall(source); ok {
		return functionProgram(name, library)
	}
	compiled, err := lualib.Compile(source)
	if err != nil {
		return program{}, err
	}
	return program{source: source, chunk: compiled.Chunk, ScriptFlags: command.ScriptFlags{
		ReadOnly: compiled.ReadOnly, MayWrite: compiled.MayWrite, AllowOOM: compiled.AllowOOM,
	}}, nil
}

// functionProgram returns the program for an FCALL: it compiles the library in source, and finds the named function
// with its declared flags. An empty source means that the function is unknown.
func functionProgram(name, source string) (program, error) {
	if source == "" {
		return program{}, errNoFunction
	}
	library, err := lualib.Load(source)
	if err != nil {
		return program{}, err
	}
	function := findFunction(library.Functions, name)
	if function == nil {
		return program{}, errNoFunction
	}
	return program{library: library, function: function, ScriptFlags: command.ScriptFlags{
		ReadOnly: function.ReadOnly(), MayWrite: !function.ReadOnly(), AllowOOM: function.AllowOOM(),
	}}, nil
}

func findFunction(functions []lualib.Function, name string) *lualib.Function {
	at := slices.IndexFunc(functions, func(f lualib.Function) bool { return strings.EqualFold(f.Name, name) })
	if at < 0 {
		return nil
	}
	return &functions[at]
}

// run executes a script or function in the Lua state of r, and returns its results. A script gets keys and arguments as
// the globals KEYS and ARGV, and a function as parameters. A function's library is executed first in every run, which
// creates the function anew in this state.
func (p *program) run(r *scriptRun) ([]lua.Value, error) {
	s := r.state
	tables := func() (keys, arguments lua.Value) { return textTable(s, r.keys), textTable(s, r.argv) }
	if p.function == nil {
		return s.RunWith(func() *lua.Table { return r.globals(tables()) }, p.chunk)
	}
	registered, err := p.library.Register(s)
	if err != nil {
		return nil, err
	}
	globals := func() *lua.Table { return r.globals(lua.Nil, lua.Nil) }
	return findFunction(registered, p.function.Name).Call(s, globals, tables)
}

// names returns what error messages call the program and its chunk.
func (p *program) names() (name, chunk string) {
	if p.function == nil {
		return lualib.Hash(p.source), lualib.ChunkName
	}
	return p.function.Name, lualib.LibraryChunkName
}

// Name implements [command.ScriptProgram].
func (p *program) Name() string {
	name, _ := p.names()
	return name
}

// IsFunction implements [command.ScriptProgram].
func (p *program) IsFunction() bool { return p.function != nil }

// textTable returns texts as a Lua array of strings, for KEYS and ARGV. The strings share one allocation.
func textTable(s *lua.State, texts [][]byte) lua.Value {
	t, all := s.NewSequence(len(texts)), joinTexts(texts)
	for i, text := range texts {
		t.Set(s, lua.Int(i+1), s.String(all[:len(text)]))
		all = all[len(text):]
	}
	return lua.TableValue(t)
}

// joinTexts concatenates texts with one allocation.
func joinTexts(texts [][]byte) string {
	size := 0
	for _, text := range texts {
		size += len(text)
	}
	var all strings.Builder
	all.Grow(size)
	for _, text := range texts {
		all.Write(text)
	}
	return all.String()
}

// globals returns the global variables for a run: Lua's and Redis's libraries, and KEYS and ARGV, which are nil in
// functions. The table is built once for each pooled Lua state. Scripts cannot change it, so later runs reuse it.
func (r *scriptRun) globals(keys, arguments lua.Value) *lua.Table {
	r.state.Host, r.state.Random = r, r.random
	if r.globalTable == nil {
		r.globalTable = scriptGlobals.Clone()
		r.globalTable.Set(nil, nameGlobals, lua.TableValue(r.globalTable))
		r.globalTable.Protect()
	}
	// Every run is charged for the table, so that its limits do not depend on whether the state was used before.
	r.state.Adopt(r.globalTable)
	r.setArguments(keys, arguments)
	return r.globalTable
}

func (r *scriptRun) setArguments(keys, arguments lua.Value) {
	r.globalTable.Set(nil, nameKeys, keys)
	r.globalTable.Set(nil, nameArguments, arguments)
}

var nameKeys, nameArguments, nameGlobals = lua.Constant("KEYS"), lua.Constant("ARGV"), lua.Constant("_G")

// error converts the error of a failed script into the one that the client gets, with the script's name and line in
// Redis's format. An error that Lua did not raise means that the script has exceeded a limit. A raised value is a
// string, or a table with the field err. A known prefix such as WRONGTYPE restores the error's code.
func (p *program) error(state *lua.State, err error) *katakv.Error {
	var raised *lua.Error
	if !errors.As(err, &raised) {
		return katakv.Errorf(katakv.CodeTooLarge,
			"%v, and nothing was changed: do less in one script, and the rest in others", err)
	}
	text, ok := raised.Value.AsString()
	text = "ERR " + text
	if t := raised.Value.AsTable(); t != nil {
		if text, ok = t.Field("err").AsString(); !ok {
			text = "ERR unknown error"
		}
	} else if !ok {
		text = "ERR " + raised.Error()
	}
	name, chunk := p.names()
	text = fmt.Sprintf("%s script: %s, on @%s:%d.", text, name, chunk, state.Line())
	for _, code := range []katakv.Code{
		katakv.CodeInvalid, katakv.CodeWrongType, katakv.CodeNoPermission,
		katakv.CodeCrossSlot, katakv.CodeFull,
	} {
		if message, ok := strings.CutPrefix(text, (&katakv.Error{Code: code}).Prefix()+" "); ok {
			// Lua keeps only the text of an error, so the subcode is restored from it too.
			return &katakv.Error{Code: subcode.FromMessage(code, message), Message: oneLine(message)}
		}
	}
	return &katakv.Error{Code: katakv.CodeScript, Message: oneLine(text)}
}
