package txn

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/script"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Transaction is a list of commands on one slot that a shard executes atomically, if no watched key has changed.
type Transaction struct {
	// DB is the number of the database.
	DB      uint8
	Watched []Watched
	// Commands need not have passed [command.Spec.Options]: a command with wrong arguments returns an error, and the
	// others are executed.
	Commands []command.Operation
}

// The operation of a transaction contains it in its arguments:
//
//	name  key  number of watched keys  { key  state }  { number of arguments  argument... }
//
// The state of a watched key is its revision, or @ and the index of [Watched.AbsentSince].
// The first key repeats one of the other keys, so that the slot is found as for any command. There are two commands,
// one of them for transactions that only read.

const (
	transactionKey     = 1
	transactionWatched = 2 // position of the number of watched keys
)

// Operation returns the transaction as one operation. oneSlot is false if its keys are in several slots.
func (t *Transaction) Operation() (op command.Operation, oneSlot bool) {
	name, size := "readtransaction", transactionWatched+1+2*len(t.Watched)
	for i := range t.Commands {
		size += 1 + len(t.Commands[i].Args)
	}
	args := append(make([][]byte, transactionWatched, size), syntax.Number(uint64(len(t.Watched))))
	for _, w := range t.Watched {
		args = append(args, w.Key, w.stateArgument())
	}
	for i := range t.Commands {
		c := &t.Commands[i]
		if c.Writes() {
			name = "transaction"
		}
		args = append(append(args, syntax.Number(uint64(len(c.Args)))), c.Args...)
	}
	first, oneSlot := t.firstKey()
	args[0], args[transactionKey] = []byte(name), first
	return command.Operation{Spec: command.Named(name), DB: t.DB, Args: args}, oneSlot
}

// firstKey returns the first key of the transaction, or nil, and whether all keys are in one slot.
func (t *Transaction) firstKey() (first []byte, oneSlot bool) {
	oneSlot = true
	add := func(key []byte) {
		if first == nil {
			first = key
		}
		oneSlot = oneSlot && slot.In(t.DB, key) == slot.In(t.DB, first)
	}
	for _, w := range t.Watched {
		add(w.Key)
	}
	for i := range t.Commands {
		for k := range t.Commands[i].NumKeys() {
			add(t.Commands[i].Key(k))
		}
	}
	for i := 0; i < len(t.Commands) && first == nil && t.DB == 0; i++ {
		first = keyspace.KeyOfListedSlot(&t.Commands[i])
	}
	return first, oneSlot
}

// OneSlot reports whether all keys of the transaction are in one slot.
func (t *Transaction) OneSlot() bool {
	_, oneSlot := t.firstKey()
	return oneSlot
}

var _ = Commands.AddInternal(transactionSpec("transaction", command.SpecWrite),
	transactionSpec("readtransaction", command.SpecReadOnly))

func transactionSpec(name string, flags command.SpecFlags) *command.Spec {
	return &command.Spec{
		Name: name, Arity: -3, Flags: flags, FirstKey: transactionKey, LastKey: transactionKey, Step: 1,
		Exec: execute, HasCommands: true, IsTransaction: true,
		Options: func(args [][]byte) *katakv.Error { return checkTransaction(args, flags) },
	}
}

// execute executes a transaction. It returns nil if a watched key has changed.
func execute(tx command.Tx, args [][]byte) command.Reply {
	t, err := parseTransaction(args)
	if err != nil {
		return command.ErrorReply(err)
	}
	for _, w := range t.Watched {
		if !w.OnlyTime && tx.Find(w.Key).Revision != w.Revision {
			return command.Reply{}
		}
		if w.Recreated(tx) {
			return command.Reply{}
		}
	}
	return command.Reply{Kind: command.ReplyArray, Array: tx.Execute(t.Commands)}
}

var errNoTransaction = syntax.Invalidf("malformed transaction")

// parseTransaction parses the arguments that [Transaction.Operation] returns. The result has no database.
func parseTransaction(args [][]byte) (*Transaction, *katakv.Error) {
	t := &Transaction{}
	rest := args[transactionWatched:]
	watched, rest, ok := syntax.TakeNumber(rest)
	if !ok || watched > len(rest)/2 {
		return nil, errNoTransaction
	}
	for ; watched > 0; watched-- {
		w, ok := parseState(rest[0], rest[1])
		if !ok {
			return nil, errNoTransaction
		}
		t.Watched = append(t.Watched, w)
		rest = rest[2:]
	}
	t.Commands = make([]command.Operation, 0, len(rest)/3) // hardly one has fewer arguments, with their number
	for len(rest) > 0 {
		var n int
		if n, rest, ok = syntax.TakeNumber(rest); !ok || n == 0 || n > len(rest) {
			return nil, errNoTransaction
		}
		spec, err := command.ResolveInternal(rest[:n])
		if err != nil {
			return nil, err
		}
		if !spec.AllowedInTransaction() || spec.HasCommands {
			return nil, errNoTransaction
		}
		t.Commands = append(t.Commands, command.Operation{Spec: spec, Args: rest[:n:n]})
		rest = rest[n:]
	}
	return t, nil
}

// checkTransaction checks the arguments of a transaction, which may come from another node.
func checkTransaction(args [][]byte, flags command.SpecFlags) *katakv.Error {
	t, err := parseTransaction(args)
	if err != nil {
		return err
	}
	for _, w := range t.Watched {
		if len(w.Key) > katakv.MaxKeyBytes {
			return errNoTransaction
		}
	}
	for i := range t.Commands {
		if c := &t.Commands[i]; c.Writes() && !flags.Has(command.SpecWrite) || c.Check() != nil {
			return errNoTransaction
		}
	}
	return nil
}

// transactionCommands returns the arguments of a transaction without its watched keys.
func transactionCommands(args [][]byte) [][]byte {
	watched, rest, _ := syntax.TakeNumber(args[transactionWatched:])
	return rest[2*watched:]
}

// Identity returns the arguments that must be equal when a client repeats a request id. For a transaction these are its
// commands: in a retry the watched keys may have other revisions, for instance because the first attempt has changed
// them. Neither do the libraries of functions or attached index definitions count, because they may have changed since.
func Identity(op *command.Operation) [][]byte {
	args := op.Args[op.Spec.NameArgs():]
	if op.Spec.IsTransaction {
		args = transactionCommands(op.Args)
	}
	if op.MayHaveScripts() {
		args = slices.Clone(args)
		for i := range args {
			source, _ := script.DetachIndexes(args[i])
			args[i] = script.WithoutLibrary(source)
		}
	}
	return args
}

// ParseWatchRevision parses the revision of a watched key, or ABSENT, for which it returns zero.
func ParseWatchRevision(word []byte) (katakv.Revision, *katakv.Error) {
	if syntax.EqualFold(word, "absent") {
		return 0, nil
	}
	seen, err := katakv.ParseRevision(syntax.Printable(word))
	if err != nil {
		return 0, syntax.Invalidf("%v", err)
	}
	return seen, nil
}

// Of returns the transaction that the operation contains, or nil if it is another command.
func Of(op *command.Operation) *Transaction {
	if !op.Spec.IsTransaction {
		return nil
	}
	t, err := parseTransaction(op.Args)
	if err != nil {
		return nil
	}
	t.DB = op.DB
	return t
}

// EachScript calls visit for each script: the operation itself, or those in a transaction. visit may change the script.
func EachScript(op *command.Operation, visit func(script *command.Operation)) {
	if op.Spec.Flags.Has(command.SpecScript) {
		visit(op)
		return
	}
	if !op.Spec.IsTransaction || !slices.ContainsFunc(op.Args, mayNameScript) {
		return
	}
	t := Of(op)
	if t == nil {
		return
	}
	for i := range t.Commands {
		if t.Commands[i].Spec.Flags.Has(command.SpecScript) {
			visit(&t.Commands[i])
		}
	}
	next, _ := t.Operation()
	op.Spec, op.Args = next.Spec, next.Args
}

// mayNameScript is a fast check that excludes most arguments that are not the name of a command that executes a script.
func mayNameScript(word []byte) bool {
	return len(word) >= len("eval") && len(word) <= len("evalsha_ro") &&
		(syntax.EqualFold(word[:len("eval")], "eval") || syntax.EqualFold(word[:len("eval")], "fcal"))
}
