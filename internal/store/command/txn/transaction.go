package txn

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Transaction is a list of commands on one slot that a shard executes atomically, if no watched key has changed.
type Transaction struct {
	// DB is the number of the database.
	DB      uint8
	Watched []Watched
	// Commands need not have passed [command.Spec.Options]: a command with wrong arguments returns an error.
	Commands []command.Operation
	// RollsBack makes the first watched key or command that fails undo the transaction, which then has an error with
	// [katakv.CodeRolledBack]. Otherwise, as with MULTI, the other commands take effect. It needs [feature.Rollbacks].
	RollsBack bool
}

// The operation of a transaction contains it in its arguments:
//
//	name  key  [ROLLBACK]  number of watched keys  { key  state }  { number of arguments  argument... }
//
// The state of a watched key is its revision, a [Predicate], or @ and the index of [Watched.AbsentSince].
// The first key repeats one of the other keys, so that the slot is found as for any command. There are two commands,
// one of them for transactions that only read.

const (
	transactionKey     = 1
	transactionWatched = 2 // position of the number of watched keys, or of rollbackWord before it
)

const rollbackWord = "rollback"

// CutRollback removes the word ROLLBACK from the start of args, and reports whether it was there.
func CutRollback(args [][]byte) (rest [][]byte, found bool) {
	if len(args) > 0 && syntax.EqualFold(args[0], rollbackWord) {
		return args[1:], true
	}
	return args, false
}

// Operation encodes the watched keys and commands of a MULTI transaction as the arguments of one internal command, so
// that the transaction is routed and executed as a unit. That command is read-only unless one of the commands writes.
// oneSlot is false if the keys are in several slots.
func (t *Transaction) Operation() (op command.Operation, oneSlot bool) {
	name, size := "readtransaction", transactionWatched+2+2*len(t.Watched)
	for i := range t.Commands {
		size += 1 + len(t.Commands[i].Args)
	}
	args := make([][]byte, transactionWatched, size)
	if t.RollsBack {
		args = append(args, []byte(rollbackWord))
	}
	args = append(args, syntax.Number(uint64(len(t.Watched))))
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
	// One of the keys is repeated at a fixed position, so that the router finds the slot as for any other command.
	first, oneSlot := t.firstKey()
	args[0], args[transactionKey] = []byte(name), first
	return command.Operation{Spec: command.Named(name), DB: t.DB, Args: args}, oneSlot
}

// firstKey returns the key by which the transaction is routed, or nil if it has none. It also reports whether all
// watched keys and all keys of the commands are in one slot.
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
	// A transaction without keys may contain KEYS or SCAN with a pattern that begins with a hash tag. It is then routed
	// to the slot of that tag.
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
		Name: name, Arity: -3, Flags: flags | command.SpecNoTouch, FirstKey: transactionKey, LastKey: transactionKey,
		Step: 1, Exec: execute, HasCommands: true, IsTransaction: true,
		Options: func(args [][]byte) *katakv.Error { return checkTransaction(args, flags) },
	}
}

// execute is EXEC on one shard: it checks the watched keys, runs the commands atomically, and returns their replies. If
// a watched key has changed, it runs nothing and returns nil. Besides a new revision, Invalidated counts as a change:
// an absent key may have been written since, or the shard's time is outside the watch's limits. With OnlyTime the
// revision is not compared. A transaction that rolls back is refused instead of returning nil.
func execute(tx command.Tx, args [][]byte) command.Reply {
	t, err := parseTransaction(args)
	if err != nil {
		return command.ErrorReply(err)
	}
	for _, w := range t.Watched {
		if t.RollsBack {
			if !w.Require(tx) {
				return command.Reply{}
			}
			continue
		}
		if !w.OnlyTime && tx.Find(w.Key).Revision != w.Revision {
			return command.Reply{}
		}
		if w.Invalidated(tx) {
			return command.Reply{}
		}
	}
	return command.Reply{Kind: command.ReplyArray, Array: tx.Execute(t.Commands)}
}

var errNoTransaction = syntax.Invalidf("malformed transaction")

// parseTransaction decodes the watched keys and commands from the arguments that [Transaction.Operation] has built. It
// rejects nested transactions and commands that are not allowed in one. The result's DB is not set.
func parseTransaction(args [][]byte) (*Transaction, *katakv.Error) {
	rest, rollsBack := CutRollback(args[transactionWatched:])
	t := &Transaction{RollsBack: rollsBack}
	watched, rest, ok := syntax.TakeNumber(rest)
	if !ok || watched > len(rest)/2 {
		return nil, errNoTransaction
	}
	for ; watched > 0; watched-- {
		w, ok := parseState(rest[0], rest[1])
		if !ok || w.Predicate != "" && !rollsBack {
			return nil, errNoTransaction
		}
		t.Watched = append(t.Watched, w)
		rest = rest[2:]
	}
	t.Commands = make([]command.Operation, 0, len(rest)/3) // most commands take at least a count, a name and a key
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
	if rollsBack {
		t.number()
	}
	return t, nil
}

// checkTransaction validates an encoded transaction before it is executed, since it may come from another node. flags
// are those of the enclosing internal command: a transaction that is marked read-only must not contain a write.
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
	rest, _ := CutRollback(args[transactionWatched:])
	watched, rest, _ := syntax.TakeNumber(rest)
	return rest[2*watched:]
}

// IdentityArgs returns the arguments that must be equal when a client retries with the same request id. They are hashed
// to detect an id that is reused for a different command.
//
// Arguments that may differ between attempts are left out. These are the watched keys of a transaction, whose revisions
// the first attempt may have changed, the word ROLLBACK, which an upgrade may add, and the function libraries and index
// definitions that the node attaches to scripts.
func IdentityArgs(op *command.Operation) [][]byte {
	args := op.Args[op.Spec.NameArgs():]
	if op.Spec.IsTransaction {
		args = transactionCommands(op.Args)
	}
	if op.MayHaveScripts() {
		args = slices.Clone(args)
		for i := range args {
			source, _ := lualib.DetachIndexes(args[i])
			args[i] = lualib.WithoutLibrary(source)
		}
	}
	return args
}

// ParseWatchRevision parses the revision that a client expects a watched key to have. For the word ABSENT it returns
// zero, the revision of a key that does not exist.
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

// AppendWatched appends the watched keys with their database, as a cross-shard transaction needs them.
func (t *Transaction) AppendWatched(watched []WatchedIn) []WatchedIn {
	for _, w := range t.Watched {
		watched = append(watched, WatchedIn{DB: t.DB, Watched: w})
	}
	return watched
}

// Of decodes the MULTI transaction that an operation contains, for callers that inspect its individual commands. It
// returns nil if the operation is another command, or is malformed.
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

// EachScript calls visit for each script or function call in op: op itself, or the commands of its transaction. visit
// may change the script, for example to replace a hash by its source. The commands of a transaction are decoded copies,
// so op is encoded again afterwards.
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
