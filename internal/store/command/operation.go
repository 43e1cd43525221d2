package command

import (
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Operation is a command for shards whose number of arguments and options were checked, or one shard's fragment of such
// a command. Its arguments may alias the client's request and must not be changed.
type Operation struct {
	// Spec is the command's row in the table.
	Spec *Spec
	// Args are the whole command: its name, that of the subcommand if there is one, and the arguments.
	Args [][]byte
	// Idempotent is set for a write with a request id.
	Idempotent *Idempotent
	// Wait says how a blocking command waits if it finds no elements. It is nil if the operation does not block, as in
	// a transaction or script.
	Wait *Wait
	// ScriptRules are the access rules of the user, with which a shard checks the commands that a script calls; see
	// [scripting.SetAuthorizers]. Empty rules allow everything.
	ScriptRules []byte
	// DB is the number of the database.
	DB uint8
	// Internal is set for the cluster's own writes, which are accepted even while those of clients are refused.
	Internal bool
	// AllowOOM lets a full database accept the operation despite [SpecDenyOOM], because it is one step of a command or
	// script that is allowed there. It reaches other nodes only within a [txn.Participant].
	AllowOOM bool
	// NoTouch keeps the operation from updating the access statistics of its keys, unless it is a TOUCH.
	NoTouch bool
	// Dated is set for a read whose reply also says since which shard version its keys are unchanged; see [DatedReply].
	Dated bool
	// ReportsReads is set if the replies of scripts also name the undeclared keys that they have read; see
	// [scripting.Reads].
	ReportsReads bool
	// AnySlot lets a script, transaction or command use all slots of the shard of [Operation.Slot], in one log entry.
	// A key of another shard refuses it as a whole with [ErrLacksSlots].
	AnySlot bool
	// LimitsReplies is set for a prepare whose node has no memory reserved for large replies. The leader then only
	// reports their size.
	LimitsReplies bool
	// Encoding lets the node that executes a read or script return a [Spooled] reply.
	Encoding Encoding
	// PerShard is set by KATA EACH: each shard may execute its fragment independently, without atomicity. It is not
	// sent to other nodes.
	PerShard bool
	// Ordinal is the position, from 1, of a command in a transaction that rolls back if the command fails. It is zero
	// for all others, and reaches other nodes only within a [txn.Transaction] or [txn.Participant].
	Ordinal uint32
}

// Parse returns the operation of a whole command. args must not be empty; the operation aliases it.
func Parse(args [][]byte) (Operation, *katakv.Error) {
	s, err := Resolve(args)
	if err != nil {
		return Operation{}, err
	}
	return s.Operation(args)
}

// Operation checks the options in args and returns the operation for a shard, which aliases args. args must have passed
// [Resolve]. A prefix such as KATA ONCE gives the operation of its inner command. An alias gives that of the command it
// stands for. A command that the server answers without a shard is an error.
// One that asks for what only a shard's leader knows is valid without an Exec.
func (s *Spec) Operation(args [][]byte) (Operation, *katakv.Error) {
	if s.ParseInner != nil {
		return s.ParseInner(args)
	}
	if s.AliasOf != "" {
		same := table[s.AliasOf]
		return same.Operation(append([][]byte{[]byte(same.Name)}, args[1:]...))
	}
	if s.Exec == nil && !s.asksLeader() {
		return Operation{}, syntax.Invalidf("%s is not a data command", strings.ToUpper(s.FullName()))
	}
	if s.Options != nil {
		if err := s.Options(args); err != nil {
			return Operation{}, err
		}
	}
	return Operation{Spec: s, Args: args, Wait: s.waitWith(args)}, nil
}

// New returns the operation of a command that the caller knows to be valid; it panics otherwise. name is a full name
// such as "get" or "kata|get". The operation keeps args.
func New(name string, args ...[]byte) Operation {
	words := make([][]byte, 0, 2+len(args))
	for word := range strings.SplitSeq(name, "|") {
		words = append(words, []byte(word))
	}
	op, err := newOperation(append(words, args...))
	invariant.Check(err == nil, "command %s: %v", name, err)
	return op
}

// newOperation is like Parse, and also accepts the commands that nodes send each other. It refuses commands such as
// KATA ONCE, which contain another: the binary form of an operation would lose the request id.
func newOperation(args [][]byte) (Operation, *katakv.Error) {
	s, err := ResolveInternal(args)
	if err != nil {
		return Operation{}, err
	}
	if s.ParseInner != nil {
		return Operation{}, syntax.Invalidf("%s is a prefix and cannot be forwarded", s.FullName())
	}
	return s.Operation(args)
}

// Writes reports whether the operation may change keys. Such an operation is executed by the shard's leader.
func (op *Operation) Writes() bool { return op.Spec.Flags.Has(SpecWrite) }

// EmitsKeyMisses reports whether the operation reads keys, so that absent ones cause Redis's keymiss event.
func (op *Operation) EmitsKeyMisses() bool {
	s := op.Spec
	return s.Flags.Has(SpecReadOnly) && s.Group != "" && s.Group != GroupServer && s.Group != GroupScripting &&
		!s.Flags.Has(SpecInspects)
}

// FeatureLevel returns the level that the cluster must have reached before the operation may be executed.
func (op *Operation) FeatureLevel() katakv.FeatureLevel {
	if op.Spec.OptionsFeatureLevel != nil {
		return max(op.Spec.FeatureLevel, op.Spec.OptionsFeatureLevel(op.Args))
	}
	return op.Spec.FeatureLevel
}

// FeatureLevelError is the error for something that some nodes of the cluster do not support yet. level is that of the
// cluster.
func FeatureLevelError(what string, needed, level katakv.FeatureLevel) *katakv.Error {
	return katakv.Errorf(katakv.CodeUnsupported, "%s needs feature level %d, but the cluster is at %d "+
		"until every node runs a katakv that knows it: see katakv status", what, needed, level)
}

// NumKeys returns the number of keys.
func (op *Operation) NumKeys() int {
	if op.Spec.onlyKey > 0 {
		return 1
	}
	return op.countKeys()
}

// countKeys is a separate function so that NumKeys is inlined.
func (op *Operation) countKeys() int {
	p := op.Spec.keyPositions(op.Args)
	return p.count()
}

// Key returns the i-th key, from zero. Applications also pass data in the KEYS of a script. An entry that is too long
// for a key is cut off here: the script gets all of it, and is refused if it uses it as a key.
func (op *Operation) Key(i int) []byte {
	if at := op.Spec.onlyKey; at > 0 {
		return op.Args[at+i]
	}
	p := op.Spec.keyPositions(op.Args)
	return op.keyAt(p.at(i))
}

func (op *Operation) keyAt(position int) []byte {
	key := op.Args[position]
	if len(key) > katakv.MaxKeyBytes && op.Spec.Flags.Has(SpecScript) {
		return key[:katakv.MaxKeyBytes]
	}
	return key
}

// Fragment returns the same command for a subset of its keys, such as one shard's share of an MSET. keys are positions
// among the operation's keys. Each key is copied with the Step-1 arguments after it, such as its value. Only commands
// with a [Spec.Join] can be divided.
func (op *Operation) Fragment(keys []int) Operation {
	s, fragment := op.Spec, *op
	fragment.Args = make([][]byte, 0, s.FirstKey+len(keys)*s.Step)
	fragment.Args = append(fragment.Args, op.Args[:s.FirstKey]...)
	for _, k := range keys {
		at := s.FirstKey + k*s.Step
		fragment.Args = append(fragment.Args, op.Args[at:at+s.Step]...)
	}
	// Arguments after the keys, such as JSON.MGET's path, go to every fragment.
	fragment.Args = append(fragment.Args, op.Args[min(s.FirstKey+op.NumKeys()*s.Step, len(op.Args)):]...)
	return fragment
}

// KeySlot returns the slot of the i-th key.
func (op *Operation) KeySlot(i int) katakv.Slot { return slot.In(op.DB, op.Key(i)) }

// Slot returns the slot that decides which shard executes the operation: that of its first key. Without keys, a command
// on a whole database or a script with numkeys 0 uses the slot of the empty key in its database. Any other command has
// the slot number as its first argument.
func (op *Operation) Slot() katakv.Slot {
	if at := op.Spec.onlyKey; at > 0 {
		return slot.In(op.DB, op.Args[at])
	}
	if op.NumKeys() > 0 {
		return op.KeySlot(0)
	}
	if op.Spec.Target == TargetDatabase || op.Spec.Target == TargetFunctions || op.Spec.HasKeys() {
		return slot.In(op.DB, nil)
	}
	return katakv.Slot(op.number())
}

// OneSlot reports whether all keys are in one slot.
func (op *Operation) OneSlot() bool {
	if op.Spec.onlyKey > 0 {
		return true
	}
	p := op.Spec.keyPositions(op.Args)
	n := p.count()
	if n < 2 {
		return true
	}
	first := slot.In(op.DB, op.keyAt(p.at(0)))
	for i := 1; i < n; i++ {
		if slot.In(op.DB, op.keyAt(p.at(i))) != first {
			return false
		}
	}
	return true
}

// AtomicAcrossSlots reports whether a command such as MSET or MGET, which could be divided by its keys, has keys in
// several slots and must be atomic across all of them.
func (op *Operation) AtomicAcrossSlots() bool {
	return op.Spec.Join != JoinNone && !op.PerShard && !op.OneSlot()
}

// NamesShard reports whether the operation names its shard by number, instead of by a key or slot. It must be the only
// operation of its batch for that shard.
func (op *Operation) NamesShard() bool { return op.Spec.Target == TargetShard }

// Shard returns the shard that the operation names.
func (op *Operation) Shard() katakv.ShardID { return katakv.ShardID(op.number()) }

// AsksLeader reports whether the operation asks for something that only the leader of the shard knows, and that is not
// part of the shard's state.
func (op *Operation) AsksLeader() bool { return op.Spec.asksLeader() }

// CountsKeys reports whether the operation iterates over stored keys, so that its cost grows with their number.
func (op *Operation) CountsKeys() bool {
	return op.Spec.Flags.Has(SpecCountsKeys)
}

// UsesKeyspace reports whether the operation reads or deletes keys that it does not name, in one slot or several.
func (op *Operation) UsesKeyspace() bool {
	if op.Spec.HasCommands || op.Spec.Bookkeeping { // their slot only names the shard
		return false
	}
	return op.Spec.Target == TargetSlot || op.Spec.Target == TargetDatabase && op.NumKeys() == 0
}

// number returns the slot or shard that the operation names. Options has checked that it is a number.
func (op *Operation) number() int64 {
	n, _ := syntax.ParseInt(op.Args[op.Spec.NameArgs()])
	return n
}

// Bytes estimates how much memory the operation takes. Queues use it to limit their size. The constants approximate the
// overhead of the structs, and of a slice header for each argument.
func (op *Operation) Bytes() int {
	n := 48 + len(op.ScriptRules)
	for _, arg := range op.Args {
		n += 24 + len(arg)
	}
	if op.Idempotent != nil {
		n += 48 + len(op.Idempotent.ID)
	}
	return n
}

// MayHaveScripts reports whether the operation is a script or a transaction, which may contain scripts.
func (op *Operation) MayHaveScripts() bool {
	return op.Spec.Flags.Has(SpecScript) || op.Spec.HasCommands
}

// CheckOptions returns the error for arguments that are wrong whatever the keys hold.
func (op *Operation) CheckOptions() *katakv.Error {
	if op.Spec.Options == nil {
		return nil
	}
	return op.Spec.Options(op.Args)
}

// OnlyOverwrites reports whether the operation sets its keys to strings, whatever they hold.
func (op *Operation) OnlyOverwrites() bool {
	return op.Spec.Overwrites != nil && op.Spec.Overwrites(op.Args)
}
