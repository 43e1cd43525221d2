package scripting

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/rdb"
	"github.com/katakv/katakv/internal/store/syntax"
)

var (
	errNoFunction    = syntax.Invalidf("Function not found")
	errFunctionCount = syntax.Invalidf("Bad number of keys provided")
)

var _ = Commands.Add(
	functionSpec("fcall", "Calls a function atomically; an error rolls back its writes",
		command.SpecWrite|command.SpecByFunction),
	functionSpec("fcall_ro", "Calls a read-only function", command.SpecReadOnly|command.SpecByFunction),
)

// functionSpec returns the row of FCALL or FCALL_RO. The client's node turns a call of a known function into an EVAL
// with the library's source, so Exec only ever reports an unknown function.
func functionSpec(name, summary string, flags command.SpecFlags) *command.Spec {
	return scriptSpec(name, "function", "7.0.0", summary, flags, checkFunctionCall,
		// nodes replace the name by the library
		func(command.Tx, [][]byte) command.Reply { return command.ErrorReply(errNoFunction) })
}

func checkFunctionCall(args [][]byte) *katakv.Error {
	if _, ok := syntax.ParseInt(args[scriptCount]); !ok {
		return errFunctionCount
	}
	return checkScript(args)
}

// FunctionsLease is how long a node may use its cached function libraries, from the start of the read that fetched
// them. A change of a library is acknowledged only after that time, so that afterwards no node calls the old one.
const FunctionsLease = 20 * time.Millisecond

// StoredFunctions returns an operation on the internal database that holds the libraries of functions.
func StoredFunctions(name string, args ...[]byte) command.Operation {
	op := command.New(name, args...)
	op.DB = slot.Functions
	return op
}

// Libraries decodes and compiles the function libraries in a FUNCTION DUMP payload, which is also the format in which
// they are stored. Two libraries or functions with the same name are an error.
func Libraries(dump []byte) (lualib.Libraries, *katakv.Error) {
	sources, err := rdb.ParseFunctions(dump, lualib.MaxSourceBytes)
	if err != nil {
		return nil, err
	}
	var all lualib.Libraries
	for _, source := range sources {
		l, err := lualib.Load(source)
		if err == nil {
			all, err = all.Join(lualib.Libraries{l}, false)
		}
		if err != nil {
			return nil, syntax.Invalidf("%v", err)
		}
	}
	return all, nil
}
