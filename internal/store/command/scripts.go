package command

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/script"
)

// The positions of the arguments of EVAL.
const (
	scriptSource = 1
	scriptCount  = 2
	scriptKeys   = 3
)

func scriptSpecs() []*Spec {
	return []*Spec{{
		Name: "script", Arity: -2, Group: GroupScripting, Syntax: "subcommand [argument ...]", Since: "2.6.0",
		Complexity: "depends on the subcommand",
		Summary:    "Groups the commands for scripts", Subcommands: scriptSubcommands(),
	}, {
		Name: "function", Arity: -2, Group: GroupScripting, Syntax: "subcommand [argument ...]", Since: "7.0.0",
		Complexity: "depends on the subcommand",
		Summary:    "Groups the commands for functions", Subcommands: []*Spec{helpSpec(GroupScripting), {
			Name: "kill", Arity: 2, Group: GroupScripting, Since: "7.0.0", Complexity: "O(1)",
			Summary: "Reports that no function is running: a step limit stops long ones",
		}},
	}}
}

func scriptSubcommands() []*Spec {
	row := func(name string, arity int, syntax, complexity, summary string) *Spec {
		return &Spec{
			Name: name, Arity: arity, Group: GroupScripting, Syntax: syntax, Since: "2.6.0", Complexity: complexity,
			Summary: summary, FeatureLevel: feature.Level4,
		}
	}
	help := row("help", 2, "", "O(1)", "Lists the subcommands")
	help.Flags, help.Since, help.FeatureLevel = SpecLoading|SpecStale, "5.0.0", 0
	show := row("show", 3, "sha1", "O(N) for N bytes", "Returns the source of a script that EVALSHA would find")
	show.Since = "8.0.0"
	return []*Spec{
		help, show,
		row("load", 3, "script", "O(N) for N bytes",
			"Loads a script for EVALSHA on all nodes, until SCRIPT FLUSH, and returns its SHA-1"),
		row("exists", -3, "sha1 [sha1 ...]", "O(N) for N scripts",
			"Returns for each script whether EVALSHA would find it"),
		row("flush", -2, "[ASYNC | SYNC]", "O(1)", "Deletes all loaded scripts"),
		row("kill", 2, "", "O(1)", "Reports that no script is running: a step limit stops long ones"),
		{
			Name: "debug", Arity: 3, Group: GroupScripting, Syntax: "<YES | SYNC | NO>", Since: "3.2.0",
			Refusal: "a script runs where its shard's leader is; return what you want to see",
		},
	}
}

var (
	errNoScript     = &katakv.Error{Code: katakv.CodeNoScript, Message: "No matching script. Please use EVAL."}
	errNegativeKeys = katakv.Errorf(katakv.CodeInvalid, "Number of keys can't be negative")
	errManyKeys     = katakv.Errorf(katakv.CodeInvalid, "Number of keys can't be greater than number of args")
)

var _ = register(
	scriptSpec("eval", "script", "2.6.0", "Executes a Lua script atomically; an error rolls back its writes",
		SpecWrite, checkScript, func(tx Tx, args [][]byte) Reply { return runScript(tx, args, false) }),
	scriptSpec("eval_ro", "script", "7.0.0", "Executes a read-only Lua script",
		SpecReadOnly, checkScript, func(tx Tx, args [][]byte) Reply { return runScript(tx, args, true) }),
	scriptSpec("evalsha", "sha1", "2.6.0",
		"Executes a script that was loaded, or executed by EVAL on this node, by its SHA-1",
		SpecWrite, checkNamedScript, noScript),
	scriptSpec("evalsha_ro", "sha1", "7.0.0", "Executes a read-only script by its SHA-1",
		SpecReadOnly, checkNamedScript, noScript),
)

func scriptSpec(name, source, since, summary string, flags SpecFlags, check func(args [][]byte) *katakv.Error,
	exec func(tx Tx, args [][]byte) Reply,
) *Spec {
	return &Spec{
		Name: name, Syntax: source + " numkeys [key [key ...]] [arg [arg ...]]", Arity: -3, CountAt: scriptCount,
		Flags: flags | SpecScript | SpecStale, Group: GroupScripting, Since: since, FeatureLevel: feature.Level4,
		Complexity: "that of the script", Exec: exec, Options: check, Summary: summary,
	}
}

// noScript answers EVALSHA, which shards cannot execute: the node that receives it replaces the hash by the source, if
// it knows the script.
func noScript(Tx, [][]byte) Reply { return ErrorReply(errNoScript) }

// checkNamedScript is checkScript for a command with a hash in place of the source.
func checkNamedScript(args [][]byte) *katakv.Error {
	if len(args[scriptSource]) != script.HashLength {
		return errNoScript
	}
	return checkScript(args)
}

func checkScript(args [][]byte) *katakv.Error {
	n, ok := ParseInt(args[scriptCount])
	switch {
	case !ok:
		return errNotInteger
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
	ScriptBySource ScriptBy = iota
	ScriptByHash
	ScriptByFunction // the name of a function in a library
)

// Script returns how the operation names its script, or nil for a command without a script.
func (op *Operation) Script() (name []byte, by ScriptBy) {
	if !op.Spec.Flags.Has(SpecScript) || len(op.Args) <= scriptSource {
		return nil, by
	}
	switch op.Spec.Name {
	case "evalsha", "evalsha_ro":
		by = ScriptByHash
	case "fcall", "fcall_ro":
		by = ScriptByFunction
	}
	return op.Args[scriptSource], by
}

// WithSource returns the operation with EVAL in place of EVALSHA or FCALL, and the source in place of the name.
func (op *Operation) WithSource(source []byte) Operation {
	next, name := *op, "eval"
	if !op.Writes() {
		name = "eval_ro"
	}
	next.Spec = table[name]
	next.Args = append([][]byte{[]byte(name), source}, op.Args[scriptCount:]...)
	return next
}

// MayHaveScripts reports whether the operation is a script or a transaction, which may contain scripts.
func (op *Operation) MayHaveScripts() bool {
	return op.Spec.Flags.Has(SpecScript) || op.Spec.hasCommands
}

// EachScript calls visit for each script: the operation itself, or those in a transaction. visit may change the script.
func (op *Operation) EachScript(visit func(script *Operation)) {
	if op.Spec.Flags.Has(SpecScript) {
		visit(op)
		return
	}
	if !op.Spec.isTransaction || !slices.ContainsFunc(op.Args, mayNameScript) {
		return
	}
	t := op.Transaction()
	if t == nil {
		return
	}
	for i := range t.Commands {
		if t.Commands[i].Spec.Flags.Has(SpecScript) {
			visit(&t.Commands[i])
		}
	}
	next, _ := t.Operation()
	op.Spec, op.Args = next.Spec, next.Args
}

// mayNameScript is a fast check that excludes most arguments that are not the name of a command that executes a script.
func mayNameScript(word []byte) bool {
	return len(word) >= len("eval") && len(word) <= len("evalsha_ro") &&
		(equalFold(word[:len("eval")], "eval") || equalFold(word[:len("eval")], "fcal"))
}

// StoredScripts returns an operation on the internal database that holds the loaded scripts, as strings whose keys are
// their hashes.
func StoredScripts(name string, args ...[]byte) Operation {
	op := New(name, args...)
	op.DB = slot.Scripts
	return op
}

// CheckSource returns an error if the source does not compile.
func CheckSource(source []byte) *katakv.Error {
	if _, err := script.Compile(source); err != nil {
		return katakv.Errorf(katakv.CodeInvalid, "%v", err)
	}
	return nil
}
