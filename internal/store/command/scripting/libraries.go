package scripting

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

// LibrariesKey is the only key of the internal database [slot.Functions], on which the subcommands of FUNCTION work. It
// holds all libraries, as FUNCTION DUMP returns them.
var LibrariesKey = []byte("libraries")

// maxLibrariesBytes bounds all libraries together: nodes that call functions have them in memory, and a shard that
// changes one compiles those that it has not seen yet.
const maxLibrariesBytes = 4 << 20

var (
	errNoLibrary     = syntax.Invalidf("Library not found")
	errRestorePolicy = syntax.Invalidf(
		"Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.")
	errFunctionFlush = syntax.Invalidf("FUNCTION FLUSH only supports SYNC|ASYNC option")
	errListPattern   = syntax.Invalidf("library name argument was not given")
	errManyLibraries = katakv.Errorf(katakv.CodeTooLarge, "all libraries together exceed %d bytes: delete some",
		maxLibrariesBytes)
)

// librarySpec returns the row of a subcommand of FUNCTION. Its Exec reads and compiles all stored libraries, which are
// in one key of an internal database, and passes them to exec.
//
// Unlike in Redis, LOAD, DELETE and RESTORE have no tips for routing: they change the whole cluster, so they would fail
// on the second node.
func librarySpec(name, syntax string, arity int, flags command.SpecFlags, summary string,
	check func([][]byte) *katakv.Error,
	exec func(tx command.Tx, args [][]byte, all lualib.Libraries) command.Reply,
) *command.Spec {
	return &command.Spec{
		Name: "function|" + name, Syntax: syntax, Arity: arity, Flags: flags, Since: "7.0.0",
		Target: command.TargetFunctions, Complexity: "O(N) for N functions",
		Summary: summary, Options: check, Exec: func(tx command.Tx, args [][]byte) command.Reply {
			all, err := readLibraries(tx)
			if err != nil {
				return command.ErrorReply(err)
			}
			return exec(tx, args, all)
		},
	}
}

var _ = Commands.Add(
	librarySpec("load", "[REPLACE] function-code", -3, command.SpecWrite,
		"Loads a library of functions for FCALL on all nodes, and returns its name", checkFunctionLoad, functionLoad).
		With(command.Spec{Info: "denyoom"}),
	librarySpec("delete", "library-name", 3, command.SpecWrite, "Deletes a library and its functions", nil,
		functionDelete),
	librarySpec("flush", "[ASYNC | SYNC]", -2, command.SpecWrite, "Deletes all libraries", checkFunctionFlush,
		functionFlush).
		With(command.Spec{Tips: "request_policy:all_shards response_policy:all_succeeded"}),
	librarySpec("restore", "serialized-libraries [FLUSH | APPEND | REPLACE]", -3, command.SpecWrite,
		"Adds the libraries that FUNCTION DUMP has returned", checkFunctionRestore, functionRestore).
		With(command.Spec{Info: "denyoom"}),
	librarySpec("dump", "", 2, command.SpecReadOnly, "Returns all libraries, for FUNCTION RESTORE", nil, functionDump).
		With(command.Spec{ACL: "@slow @scripting", Info: "-readonly"}),
	librarySpec("list", "[LIBRARYNAME library-name-pattern] [WITHCODE]", -2, command.SpecReadOnly,
		"Returns the libraries and their functions", syntax.Check(parseFunctionList), functionList).
		With(command.Spec{ACL: "@slow @scripting", Tips: "nondeterministic_output_order", Info: "-readonly"}),
	librarySpec("stats", "", 2, command.SpecReadOnly, "Returns how many libraries and functions there are", nil,
		functionStats).
		With(command.Spec{
			ACL: "@slow @scripting", Tips: "nondeterministic_output request_policy:all_shards response_policy:special",
			Info: "-readonly allow_busy",
		}),
)

func readLibraries(tx command.Tx) (lualib.Libraries, *katakv.Error) {
	v := tx.Find(LibrariesKey)
	if !v.Found() {
		return nil, nil
	}
	return Libraries(tx.Read(LibrariesKey, 0, v.Size))
}

// writeLibraries stores all function libraries as one FUNCTION DUMP payload under LibrariesKey, for the subcommands of
// FUNCTION that change them. It returns the reply ok, or an error if the payload is too large.
func writeLibraries(tx command.Tx, all lualib.Libraries, ok command.Reply) command.Reply {
	dump := dumpLibraries(all)
	if len(dump) > min(maxLibrariesBytes, tx.MaxValueBytes()) {
		return command.ErrorReply(errManyLibraries)
	}
	tx.Set(LibrariesKey, dump, 0)
	return ok
}

func dumpLibraries(all lualib.Libraries) []byte {
	sources := make([]string, len(all))
	for i, l := range all {
		sources[i] = l.Source
	}
	return rdb.SealFunctions(sources)
}

// invalid returns err as an error reply, with its text unchanged because that is in Redis's words already.
func invalid(err error) command.Reply {
	var own *katakv.Error
	if !errors.As(err, &own) {
		own = syntax.Invalidf("%v", err)
	}
	return command.ErrorReply(own)
}

// checkFunctionLoad validates the options of FUNCTION LOAD, which precede the source. Only REPLACE is allowed.
func checkFunctionLoad(args [][]byte) *katakv.Error {
	for _, option := range args[2 : len(args)-1] {
		if !syntax.EqualFold(option, "replace") {
			return syntax.Invalidf("Unknown option given: %s", syntax.Echoed(option))
		}
	}
	return nil
}

// functionLoad executes FUNCTION LOAD [REPLACE]: it compiles a library, stores it with the others, and returns its
// name. A name that is in use is reported before the source is compiled. Any option is REPLACE: checkFunctionLoad
// accepts no other.
func functionLoad(tx command.Tx, args [][]byte, all lualib.Libraries) command.Reply {
	source, replace := string(args[len(args)-1]), len(args) > 3
	name, err := lualib.LibraryName(source)
	if err == nil && !replace && all.Named(name) != nil {
		err = fmt.Errorf("Library '%s' already exists", name) //nolint:staticcheck // Redis's words
	}
	if err != nil {
		return invalid(err)
	}
	l, err := lualib.Load(source)
	if err != nil {
		return invalid(err)
	}
	if all, err = all.Join(lualib.Libraries{l}, replace); err != nil {
		return invalid(err)
	}
	return writeLibraries(tx, all, command.BulkReply([]byte(l.Name)))
}

func functionDelete(tx command.Tx, args [][]byte, all lualib.Libraries) command.Reply {
	if all.Named(string(args[2])) == nil {
		return command.ErrorReply(errNoLibrary)
	}
	return writeLibraries(tx, all.Without(string(args[2])), command.OKReply())
}

// checkFunctionFlush validates the arguments of FUNCTION FLUSH [SYNC | ASYNC].
func checkFunctionFlush(args [][]byte) *katakv.Error {
	switch {
	case len(args) > 3:
		return syntax.ErrSubcommandArguments(args)
	case len(args) == 3 && !syntax.EqualFold(args[2], "sync") && !syntax.EqualFold(args[2], "async"):
		return errFunctionFlush
	}
	return nil
}

func functionFlush(tx command.Tx, _ [][]byte, _ lualib.Libraries) command.Reply {
	return writeLibraries(tx, nil, command.OKReply())
}

// checkFunctionRestore validates the optional policy after the payload of FUNCTION RESTORE.
func checkFunctionRestore(args [][]byte) *katakv.Error {
	switch {
	case len(args) > 4:
		return syntax.ErrSubcommandArguments(args)
	case len(args) == 4 && !syntax.EqualFold(args[3], "flush") && !syntax.EqualFold(args[3], "append") &&
		!syntax.EqualFold(args[3], "replace"):
		return errRestorePolicy
	}
	return nil
}

// functionRestore executes FUNCTION RESTORE: it adds the libraries of a FUNCTION DUMP payload. FLUSH first drops all
// stored libraries, and REPLACE overwrites those with the same names. By default (APPEND) such a name is an error.
func functionRestore(tx command.Tx, args [][]byte, all lualib.Libraries) command.Reply {
	added, problem := Libraries(args[2])
	if problem != nil {
		return command.ErrorReply(problem)
	}
	if len(args) == 4 && syntax.EqualFold(args[3], "flush") {
		all = nil
	}
	all, err := all.Join(added, len(args) == 4 && syntax.EqualFold(args[3], "replace"))
	if err != nil {
		return invalid(err)
	}
	return writeLibraries(tx, all, command.OKReply())
}

func functionDump(_ command.Tx, _ [][]byte, all lualib.Libraries) command.Reply {
	return command.BulkReply(dumpLibraries(all))
}

// listOptions are the options of FUNCTION LIST.
type listOptions struct {
	pattern  []byte // nil: all
	withCode bool
}

// parseFunctionList parses the options of FUNCTION LIST. Each may be given once.
func parseFunctionList(args [][]byte) (o listOptions, err *katakv.Error) {
	for rest := args[2:]; len(rest) > 0; rest = rest[1:] {
		switch {
		case !o.withCode && syntax.EqualFold(rest[0], "withcode"):
			o.withCode = true
		case o.pattern == nil && syntax.EqualFold(rest[0], "libraryname"):
			if len(rest) == 1 {
				return o, errListPattern
			}
			rest = rest[1:]
			o.pattern = rest[0]
		default:
			return o, syntax.Invalidf("Unknown argument %s", syntax.Echoed(rest[0]))
		}
	}
	return o, nil
}

// functionList executes FUNCTION LIST: it describes the libraries and their functions in Redis's format. The pattern
// for library names ignores case.
func functionList(_ command.Tx, args [][]byte, all lualib.Libraries) command.Reply {
	o, _ := parseFunctionList(args)
	reply := command.Reply{Kind: command.ReplyArray}
	for _, l := range all {
		if o.pattern != nil && !syntax.Matches(syntax.Lower(nil, o.pattern), syntax.Lower(nil, []byte(l.Name))) {
			continue
		}
		functions := command.Reply{Kind: command.ReplyArray}
		for i := range l.Functions {
			functions.Array = append(functions.Array, describeFunction(&l.Functions[i]))
		}
		described := []command.Reply{
			text("library_name"), text(l.Name), text("engine"), text("LUA"), text("functions"), functions,
		}
		if o.withCode {
			described = append(described, text("library_code"), text(l.Source))
		}
		reply.Array = append(reply.Array, command.Reply{Kind: command.ReplyMap, Array: described})
	}
	return reply
}

// describeFunction returns the entry of one function in FUNCTION LIST. A missing description is nil.
func describeFunction(f *lualib.Function) command.Reply {
	description, flags := command.Reply{}, command.Reply{Kind: command.ReplySet}
	if f.Description != nil {
		description = text(*f.Description)
	}
	for _, flag := range f.Flags {
		flags.Array = append(flags.Array, command.StatusReply(flag))
	}
	return command.Reply{Kind: command.ReplyMap, Array: []command.Reply{
		text("name"), text(f.Name), text("description"), description, text("flags"), flags,
	}}
}

// functionStats executes FUNCTION STATS: it returns the numbers of libraries and functions. running_script is always
// nil: the shard that stores the libraries does not know what other shards run.
func functionStats(_ command.Tx, _ [][]byte, all lualib.Libraries) command.Reply {
	return command.Reply{Kind: command.ReplyMap, Array: []command.Reply{
		text("running_script"),
		{},
		text("engines"),
		{Kind: command.ReplyMap, Array: []command.Reply{text("LUA"), {Kind: command.ReplyMap, Array: []command.Reply{
			text("libraries_count"), command.IntReply(int64(len(all))),
			text("functions_count"), command.IntReply(int64(all.FunctionCount())),
		}}}},
	}}
}

func text(s string) command.Reply { return command.BulkReply([]byte(s)) }
