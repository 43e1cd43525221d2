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
	"github.com/katakv/katakv/internal/store/script"
	"github.com/katakv/katakv/internal/store/syntax"
)

// program is what EVAL executes: a script, or a function of a library.
type program struct {
	run func(r *scriptRun, s *lua.State, keys, arguments [][]byte) ([]lua.Value, error)
	command.ScriptFlags
	// name and chunk are for error messages.
	name  func() string
	chunk string
}

var errReadOnlyScript = syntax.Invalidf("Can not execute a script with write flag using *_ro command.")

func newProgram(source []byte) (*program, error) {
	if name, library, ok := script.SplitCall(source); ok {
		return functionProgram(name, library)
	}
	compiled, err := script.Compile(source)
	if err != nil {
		return nil, err
	}
	return &program{
		run: func(r *scriptRun, s *lua.State, keys, arguments [][]byte) ([]lua.Value, error) {
			return s.RunWith(func() *lua.Table {
				return r.globals(s, textTable(s, keys), textTable(s, arguments))
			}, compiled.Chunk)
		},
		ScriptFlags: command.ScriptFlags{
			ReadOnly: compiled.ReadOnly, MayWrite: compiled.MayWrite, AllowOOM: compiled.AllowOOM,
		},
		name: func() string { return script.Hash(source) }, chunk: script.ChunkName,
	}, nil
}

// functionProgram returns a call of a function. The library is executed first, which creates the function anew.
func functionProgram(name, source string) (*program, error) {
	if source == "" {
		return nil, errNoFunction
	}
	library, err := script.Load(source)
	if err != nil {
		return nil, err
	}
	named := func(f script.Function) bool { return strings.EqualFold(f.Name, name) }
	at := slices.IndexFunc(library.Functions, named)
	if at < 0 {
		return nil, errNoFunction
	}
	function := &library.Functions[at]
	return &program{
		run: func(r *scriptRun, s *lua.State, keys, arguments [][]byte) ([]lua.Value, error) {
			registered, err := library.Register(s)
			if err != nil {
				return nil, err
			}
			created := &registered[slices.IndexFunc(registered, named)]
			return created.Call(s, func() *lua.Table { return r.globals(s, lua.Nil, lua.Nil) },
				func() (k, a lua.Value) { return textTable(s, keys), textTable(s, arguments) })
		},
		ScriptFlags: command.ScriptFlags{
			ReadOnly: function.ReadOnly(), MayWrite: !function.ReadOnly(), AllowOOM: function.AllowOOM(),
		},
		name: func() string { return function.Name }, chunk: script.LibraryChunkName,
	}, nil
}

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

// globals returns the global variables of the script: Lua's and Redis's libraries, and KEYS and ARGV, which are nil in
// functions.
func (r *scriptRun) globals(state *lua.State, keys, arguments lua.Value) *lua.Table {
	state.Host, state.Random = r, r.tx.Random
	globals := scriptGlobals.Clone(state)
	globals.Set(nil, nameKeys, keys)
	globals.Set(nil, nameArguments, arguments)
	globals.Set(nil, nameGlobals, lua.TableValue(globals))
	globals.Protect()
	return globals
}

var nameKeys, nameArguments, nameGlobals = lua.Constant("KEYS"), lua.Constant("ARGV"), lua.Constant("_G")

// error converts the error of a failed script into the one that the client gets.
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
	text = fmt.Sprintf("%s script: %s, on @%s:%d.", text, p.name(), p.chunk, state.Line())
	for _, code := range []katakv.Code{
		katakv.CodeInvalid, katakv.CodeWrongType, katakv.CodeNoPermission,
		katakv.CodeCrossSlot, katakv.CodeFull,
	} {
		if message, ok := strings.CutPrefix(text, (&katakv.Error{Code: code}).Prefix()+" "); ok {
			// Lua keeps only the text of an error, so the subcode is restored from it too.
			return &katakv.Error{Code: subcode.FromLegacy(code, message), Message: oneLine(message)}
		}
	}
	return &katakv.Error{Code: katakv.CodeScript, Message: oneLine(text)}
}
