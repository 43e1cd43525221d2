package scripting

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Commands are the rows of this package.
var Commands = command.Family{Group: command.GroupScripting}

// The positions of the arguments of EVAL.
const (
	scriptSource = 1
	scriptCount  = 2
	scriptKeys   = 3
)

var _ = Commands.Add(command.ContainerSpec("script", 0, "2.6.0", "Groups the commands for scripts",
	scriptSubcommands()...).With(command.Spec{Info: "noscript"}), &command.Spec{
	Name: "function", Arity: -2, Flags: command.SpecAfterSync, Syntax: "subcommand [argument ...]", Since: "7.0.0",
	Complexity: "depends on the subcommand", Info: "noscript",
	Summary: "Groups the commands for functions",
	Subcommands: []*command.Spec{
		command.HelpSpec("5.0.0"),
		command.ServerSpec("kill", 2, 0, "", "7.0.0", "O(1)",
			"Ends the long-running functions of all nodes, and rolls back their writes").
			With(command.Spec{Tips: "request_policy:all_shards response_policy:one_succeeded", Info: "allow_busy"}),
	},
})

// scriptSubcommands returns the rows for the subcommands of SCRIPT, which the server answers itself.
func scriptSubcommands() []*command.Spec {
	row := func(name string, arity int, syntax, complexity, summary string) *command.Spec {
		return &command.Spec{
			Name: name, Arity: arity, Syntax: syntax, Since: "2.6.0", Complexity: complexity,
			Summary: summary,
		}
	}
	help := row("help", 2, "", "O(1)", "Lists the subcommands")
	help.Flags, help.Since = command.SpecLoading|command.SpecStale, "5.0.0"
	show := row("show", 3, "sha1", "O(N) for N bytes", "Returns the source of a script that EVALSHA would find")
	show.Since = "8.0.0"
	return []*command.Spec{
		help, show,
		row("load", 3, "script", "O(N) for N bytes",
			"Loads a script for EVALSHA on all nodes, until SCRIPT FLUSH, and returns its SHA-1").
			With(command.Spec{Tips: "request_policy:all_nodes response_policy:all_succeeded"}),
		row("exists", -3, "sha1 [sha1 ...]", "O(N) for N scripts",
			"Returns for each script whether it is loaded, or cached on a node").
			With(command.Spec{Tips: "request_policy:all_shards response_policy:agg_logical_and"}),
		row("flush", -2, "[ASYNC | SYNC]", "O(1)", "Deletes all loaded scripts").
			With(command.Spec{
				Flags: command.SpecAfterSync, Tips: "request_policy:all_nodes response_policy:all_succeeded",
			}),
		row("kill", 2, "", "O(1)", "Ends the long-running scripts of all nodes, and rolls back their writes").
			With(command.Spec{Tips: "request_policy:all_shards response_policy:one_succeeded", Info: "allow_busy"}),
		{
			Name: "debug", Arity: 3, Syntax: "<YES | SYNC | NO>", Since: "3.2.0",
			Refusal: "a script runs where its shard's leader is; return what you want to see",
		},
	}
}

var (
	errNoScript     = &katakv.Error{Code: katakv.CodeNoScript, Message: "No matching script. Please use EVAL."}
	errNegativeKeys = syntax.Invalidf("Number of keys can't be negative")
	errManyKeys     = syntax.Invalidf("Number of keys can't be greater than number of args")
)

var _ = Commands.Add(
	scriptSpec("eval", "script", "2.6.0", "Executes a Lua script atomically; an error rolls back its writes",
		command.SpecWrite, checkScript, func(tx command.Tx, args [][]byte) command.Reply {
			return runScript(tx, args, false)
		}),
	scriptSpec("eval_ro", "script", "7.0.0", "Executes a read-only Lua script",
		command.SpecReadOnly, checkScript, func(tx command.Tx, args [][]byte) command.Reply {
			return runScript(tx, args, true)
		}),
	scriptSpec("evalsha", "sha1", "2.6.0",
		"Executes a script that was loaded, or executed by EVAL, by its SHA-1",
		command.SpecWrite|command.SpecByHash, checkNamedScript, noScript),
	scriptSpec("evalsha_ro", "sha1", "7.0.0", "Executes a read-only script by its SHA-1",
		command.SpecReadOnly|command.SpecByHash, checkNamedScript, noScript),
)

// scriptSpec returns the row of EVAL, EVALSHA, FCALL or a read-only variant. source is the name of the first argument
// in the documented syntax: "script", "sha1" or "function". A row whose argument is the source gets Declares, which
// returns the flags that the script declares.
func scriptSpec(name, source, since, summary string, flags command.SpecFlags, check func(args [][]byte) *katakv.Error,
	exec command.Func,
) *command.Spec {
	s := &command.Spec{
		Name: name, Syntax: source + " numkeys [key [key ...]] [arg [arg ...]]", Arity: -3, CountAt: scriptCount,
		Flags: flags | command.SpecScript | command.SpecStale, Since: since,
		Complexity: "that of the script", ACL: "@slow @scripting",
		Info: "-write noscript skip_monitor no_mandatory_keys", Exec: exec, Options: check,
		Summary: summary,
	}
	if source == "script" { // a hash or a function's name is replaced by the source before a shard looks at flags
		s.Declares = declaredFlags
	}
	return s
}

// declaredFlags returns the flags that the script or function of an EVAL declares, or none if it does not compile.
func declaredFlags(args [][]byte) command.ScriptFlags {
	p, err := newProgram(args[scriptSource])
	if err != nil {
		return command.ScriptFlags{}
	}
	return p.ScriptFlags
}

// noScript answers EVALSHA, which shards cannot execute: the node that receives it replaces the hash by the source, if
// it knows the script.
func noScript(command.Tx, [][]byte) command.Reply { return command.ErrorReply(errNoScript) }

// checkNamedScript is checkScript for a command with a hash in place of the source.
func checkNamedScript(args [][]byte) *katakv.Error {
	if len(args[scriptSource]) != lualib.HashLength {
		return errNoScript
	}
	return checkScript(args)
}

// checkScript validates the numkeys argument of EVAL and its variants, with Redis's errors.
func checkScript(args [][]byte) *katakv.Error {
	n, ok := syntax.ParseInt(args[scriptCount])
	switch {
	case !ok:
		return syntax.ErrNotInteger
	case n > int64(len(args)-scriptKeys):
		return errManyKeys
	case n < 0:
		return errNegativeKeys
	}
	return nil
}

// ScriptBy says how an operation names the script that it executes.
type ScriptBy uint8

// The ways to name a script.
const (
	BySource ScriptBy = iota
	ByHash
	ByFunction // the name of a function in a library
)

// ScriptOf returns the argument that identifies the operation's script, and whether that is the source, a SHA-1 or a
// function's name. The client's node must replace the latter two by the source. name is nil for a command without a
// script.
func ScriptOf(op *command.Operation) (name []byte, by ScriptBy) {
	if !op.Spec.Flags.Has(command.SpecScript) || len(op.Args) <= scriptSource {
		return nil, by
	}
	switch {
	case op.Spec.Flags.Has(command.SpecByHash):
		by = ByHash
	case op.Spec.Flags.Has(command.SpecByFunction):
		by = ByFunction
	}
	return op.Args[scriptSource], by
}

// WithSource returns the operation with EVAL in place of EVALSHA or FCALL, and the source in place of the name.
func WithSource(op *command.Operation, source []byte) command.Operation {
	next, name := *op, "eval"
	if !op.Writes() {
		name = "eval_ro"
	}
	next.Spec = command.Named(name)
	next.Args = append([][]byte{[]byte(name), source}, op.Args[scriptCount:]...)
	return next
}

// StoredScripts returns an operation on the internal database that holds the loaded scripts, as strings whose keys are
// their hashes.
func StoredScripts(name string, args ...[]byte) command.Operation {
	op := command.New(name, args...)
	op.DB = slot.Scripts
	return op
}

// CheckSource returns an error if the source does not compile.
func CheckSource(source []byte) *katakv.Error {
	if _, err := lualib.Compile(source); err != nil {
		return syntax.Invalidf("%v", err)
	}
	return nil
}

// EmptyWrite returns an operation that changes nothing, but that the shard of key refuses whenever it would refuse a
// write. denyOOM makes a full database refuse it too. It is an empty script whose shebang declares that it may write.
func EmptyWrite(key []byte, denyOOM bool) command.Operation {
	source := "#!lua flags=allow-oom\n"
	if denyOOM {
		source = "#!lua\n"
	}
	return command.New("eval", []byte(source), []byte("1"), key)
}
