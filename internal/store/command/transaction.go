package command

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/script"
)

// transactionSpecs are the commands with which clients make transactions. The connection collects the commands after
// MULTI and sends them to the shard as one operation; see [Transaction].
func transactionSpecs() []*Spec {
	const flags = SpecLoading | SpecStale | SpecFast
	return []*Spec{
		{
			Name: "multi", Arity: 1, Flags: flags, Group: GroupTransactions, Since: "1.2.0", Complexity: "O(1)",
			Summary: "Begins a transaction: commands are queued until EXEC",
		},
		{
			Name: "exec", Arity: 1, Flags: SpecLoading | SpecStale, Group: GroupTransactions, Since: "1.2.0",
			Complexity: "that of the commands",
			Summary: "Executes the queued commands atomically, also across shards; returns nil if a watched key has " +
				"changed",
		},
		{
			Name: "discard", Arity: 1, Flags: flags, Group: GroupTransactions, Since: "2.0.0", Complexity: "O(1)",
			Summary: "Discards the queued commands and unwatches all keys",
		},
		{
			Name: "watch", Arity: -2, Flags: SpecFast, Group: GroupTransactions, FirstKey: 1, LastKey: -1, Step: 1,
			Syntax: "key [key ...]", Since: "2.2.0", Complexity: "O(N) for N keys",
			Summary: "Aborts the next transaction if one of the keys changes before EXEC",
		},
		{
			Name: "unwatch", Arity: 1, Flags: flags, Group: GroupTransactions, Since: "2.2.0", Complexity: "O(1)",
			Summary: "Unwatches all keys",
		},
	}
}

// Transaction is a list of commands on one slot that a shard executes atomically, if no watched key has changed.
type Transaction struct {
	// DB is the number of the database.
	DB      uint8
	Watched []Watched
	// Commands need not have passed [Spec.Options]: a command with wrong arguments returns an error, and the others are
	// executed.
	Commands []Operation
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
func (t *Transaction) Operation() (op Operation, oneSlot bool) {
	name, size := "readtransaction", transactionWatched+1+2*len(t.Watched)
	for i := range t.Commands {
		size += 1 + len(t.Commands[i].Args)
	}
	args := append(make([][]byte, transactionWatched, size), number(uint64(len(t.Watched))))
	for _, w := range t.Watched {
		args = append(args, w.Key, w.stateArgument())
	}
	for i := range t.Commands {
		c := &t.Commands[i]
		if c.Writes() {
			name = "transaction"
		}
		args = append(append(args, number(uint64(len(c.Args)))), c.Args...)
	}
	first, oneSlot := t.firstKey()
	args[0], args[transactionKey] = []byte(name), first
	return Operation{Spec: nodeTable[name], DB: t.DB, Args: args}, oneSlot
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
		first = t.Commands[i].keyOfListedSlot()
	}
	return first, oneSlot
}

// OneSlot reports whether all keys of the transaction are in one slot.
func (t *Transaction) OneSlot() bool {
	_, oneSlot := t.firstKey()
	return oneSlot
}

var _ = registerForNodes(transactionSpec("transaction", SpecWrite), transactionSpec("readtransaction", SpecReadOnly))

func transactionSpec(name string, flags SpecFlags) *Spec {
	return &Spec{
		Name: name, Arity: -3, Flags: flags, FirstKey: transactionKey, LastKey: transactionKey, Step: 1,
		Exec: execute, hasCommands: true, isTransaction: true,
		Options: func(args [][]byte) *katakv.Error { return checkTransaction(args, flags) },
	}
}

// execute executes a transaction. It returns nil if a watched key has changed.
func execute(tx Tx, args [][]byte) Reply {
	t, err := parseTransaction(args)
	if err != nil {
		return ErrorReply(err)
	}
	for _, w := range t.Watched {
		if tx.Find(w.Key).Revision != w.Revision {
			return Reply{}
		}
		if w.Recreated(tx) {
			return Reply{}
		}
	}
	return Reply{Kind: ReplyArray, Array: tx.Execute(t.Commands)}
}

// AllowedInTransaction reports whether a shard can execute the command as part of a transaction.
func (s *Spec) AllowedInTransaction() bool {
	return s.Exec != nil && s.Target != TargetSlot && s.Target != TargetFunctions
}

// HitsLimitation reports whether a command has failed because of a limit or restriction that Redis does not have.
// Applications do not expect such an error, so the other commands of a transaction must not take effect either. Redis
// limits the length of strings too, so that error does not count.
func (r *Reply) HitsLimitation() bool {
	if r.Kind != ReplyError || r.Err == errTooLong {
		return false
	}
	switch r.Err.Code {
	case katakv.CodeUnsupported, katakv.CodeCrossSlot, katakv.CodeTooLarge:
		return true
	}
	return r.LacksSlots()
}

// Aborted returns the error of a transaction in which a command has failed with err; see [Reply.HitsLimitation].
func Aborted(err *katakv.Error) *katakv.Error {
	return katakv.Errorf(err.Code, "%s (the transaction was aborted, and nothing was changed)", err.Message)
}

// CheckOptions returns the error for arguments that are wrong whatever the keys hold.
func (op *Operation) CheckOptions() *katakv.Error {
	if op.Spec.Options == nil {
		return nil
	}
	return op.Spec.Options(op.Args)
}

var errNoTransaction = katakv.Errorf(katakv.CodeInvalid, "these arguments are no transaction")

// parseTransaction parses the arguments that [Transaction.Operation] returns. The result has no database.
func parseTransaction(args [][]byte) (*Transaction, *katakv.Error) {
	t := &Transaction{}
	rest := args[transactionWatched:]
	watched, rest, ok := takeNumber(rest)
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
	t.Commands = make([]Operation, 0, len(rest)/3) // hardly one has fewer arguments, with their number
	for len(rest) > 0 {
		var n int
		if n, rest, ok = takeNumber(rest); !ok || n == 0 || n > len(rest) {
			return nil, errNoTransaction
		}
		spec, err := resolve(rest[:n])
		if err != nil {
			return nil, err
		}
		if !spec.AllowedInTransaction() || spec.hasCommands {
			return nil, errNoTransaction
		}
		t.Commands = append(t.Commands, Operation{Spec: spec, Args: rest[:n:n]})
		rest = rest[n:]
	}
	return t, nil
}

// takeNumber parses a number of elements from the start of args.
func takeNumber(args [][]byte) (n int, rest [][]byte, ok bool) {
	if len(args) == 0 {
		return 0, nil, false
	}
	number, ok := ParseInt(args[0])
	return int(number), args[1:], ok && number >= 0 && number <= katakv.MaxCommandArgs
}

// checkTransaction checks the arguments of a transaction, which may come from another node.
func checkTransaction(args [][]byte, flags SpecFlags) *katakv.Error {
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
		if c := &t.Commands[i]; c.Writes() && !flags.Has(SpecWrite) || c.Check() != nil {
			return errNoTransaction
		}
	}
	return nil
}

// transactionCommands returns the arguments of a transaction without its watched keys.
func transactionCommands(args [][]byte) [][]byte {
	watched, rest, _ := takeNumber(args[transactionWatched:])
	return rest[2*watched:]
}

// Identity returns the arguments that must be equal when a client repeats a request id. For a transaction these are its
// commands: in a retry the watched keys may have other revisions, for instance because the first attempt has changed
// them. Neither do the libraries count in which functions are, because they may have changed since.
func (op *Operation) Identity() [][]byte {
	args := op.Args[op.Spec.NameArgs():]
	if op.Spec.isTransaction {
		args = transactionCommands(op.Args)
	}
	if op.MayHaveScripts() {
		args = slices.Clone(args)
		for i := range args {
			args[i] = script.WithoutLibrary(args[i])
		}
	}
	return args
}

// ParseWatchRevision parses the revision of a watched key, or ABSENT, for which it returns zero.
func ParseWatchRevision(word []byte) (katakv.Revision, *katakv.Error) {
	if equalFold(word, "absent") {
		return 0, nil
	}
	seen, err := katakv.ParseRevision(printable(word))
	if err != nil {
		return 0, katakv.Errorf(katakv.CodeInvalid, "%v", err)
	}
	return seen, nil
}
