package command

import (
	"reflect"
	"strings"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyrange"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Spec describes one command, or one subcommand of a container such as CLUSTER. It is immutable.
type Spec struct {
	// Name is in lower case. For a subcommand it is only its own part, once it is registered; see [Spec.FullName].
	Name string
	// Arity is the number of arguments, including the command's name (and the subcommand's): n means exactly n, -n at
	// least n.
	Arity int
	Flags SpecFlags
	Group Group
	// FirstKey, LastKey and Step give the positions of the keys, as in Redis: a negative LastKey counts from the end.
	// FirstKey is 0 for a command without keys.
	FirstKey, LastKey, Step int
	// CountAt is the position of an argument, such as numkeys, that gives the number of keys that follow it; 0 if there
	// is none.
	CountAt int
	// CountsPairs is set if a value follows each of those keys.
	CountsPairs bool
	// TimeoutAt is the position of the argument that says for how many seconds a blocking command such as BLPOP waits
	// for elements. A negative one counts from the end; 0 means that there is none.
	TimeoutAt int
	// FindKeys finds the keys of a command for which the fields above are not enough.
	FindKeys func(args [][]byte) KeyPositions
	// StoreAt is the first position at which STORE or STOREDIST may stand, followed by a key; 0 if neither is allowed.
	StoreAt int
	// StreamsAt is the first position at which STREAMS may stand, followed by keys and as many ids; 0 if that word has
	// no such meaning.
	StreamsAt int
	// CommandAt is the position at which another whole command begins, as in KATA ONCE id SET k v, which this command
	// executes. The keys are then those of the inner command. 0 if there is none.
	CommandAt int
	// DialectAt is the position at which the options of a search query begin, if DIALECT is among them.
	DialectAt int
	// Repeats is the size of the groups of arguments that follow the key and options, such as 2 for HSET, if the
	// command can be divided between them.
	Repeats int
	// PerKey names the command that does the same for one key, with Step arguments.
	PerKey string

	// Access has the flags of Redis's key specifications, from which ACL permissions follow. Flags after a semicolon
	// apply to all keys but the first. The default is "RW access update" for a write, and "RO access" otherwise.
	Access string
	// ACL has the categories, if those in Redis do not follow from the flags and the group.
	ACL string
	// PermissionOf names the Redis command whose ACL permission a KATA command needs.
	PermissionOf string
	// Info corrects the flags of COMMAND INFO that follow from the row: "noscript -fast" adds one and removes another.
	// That of a container applies to its subcommands, except HELP.
	Info string
	// Tips are those of COMMAND INFO, separated by spaces.
	Tips string
	// Evidence is the reply that proves a change; see [Operation.Modified].
	Evidence Evidence

	// Syntax shows the arguments after the name, for the documentation.
	Syntax string
	// Summary is one sentence without a period, for the documentation.
	Summary string
	// Since is the Redis version that introduced the command.
	Since string
	// Complexity is the cost in the sense of Redis's documentation.
	Complexity string
	// Exec executes the command on a shard's state. args is the whole command. The result must depend only on tx and
	// args. It is nil if the server answers the command without a shard.
	Exec Func
	// Options returns an error for arguments that are wrong whatever the state of the shard; nil if every argument is
	// valid.
	Options func(args [][]byte) *katakv.Error
	// ValueOverhead is how many bytes longer than the largest value an argument may be, because it encodes a value.
	ValueOverhead int
	// Join says how to combine the replies of several shards. JoinNone means that all keys must be in one slot.
	Join Join
	// Target says what a command without keys works on. If that is a slot or a shard, its number is the first argument.
	Target Target
	// FeatureLevel is the level that the cluster must have reached before the command may be used, because older nodes
	// do not know it.
	FeatureLevel katakv.FeatureLevel
	// Refusal, if set, says why a Redis command is not supported, and what to do instead.
	Refusal string
	// Subcommands are sorted by name. A command that has them is a container, such as CLUSTER.
	Subcommands []*Spec

	// Wait returns how the command waits with valid arguments, or nil if it does not; nil: it never waits.
	Wait func(args [][]byte) *Wait

	// VariableNeeds and VariableAccess compute [Spec.KeyNeeds] and [Spec.KeyAccessOf] if they depend on the arguments.
	VariableNeeds  func(args [][]byte) Needs
	VariableAccess func(args [][]byte) string
	// Overwrites computes [Operation.OnlyOverwrites], and DerivesKeys [Spec.ReadsByPattern]; nil means false.
	Overwrites, DerivesKeys func(args [][]byte) bool
	// DeletedRange is set if the command's key is only a prefix, and returns the keys that it deletes. Transactions and
	// scripts cannot use such a command, because their conflicts are found by the keys that they name.
	DeletedRange func(args [][]byte) keyrange.Range
	// IsConditional reports whether the command writes only under a condition. Its reply is then an array that begins
	// with 1 or 0. nil means false.
	IsConditional func(args [][]byte) bool
	// Declares returns the flags of the script whose source is among the arguments.
	Declares func(args [][]byte) ScriptFlags
	// Bookkeeping marks a write that changes no key, only what a shard keeps for cross-shard transactions.
	Bookkeeping bool
	// OptionsFeatureLevel returns the feature level that the options in args need; nil if no option is newer than the
	// command.
	OptionsFeatureLevel func(args [][]byte) katakv.FeatureLevel
	// HasCommands is set if the arguments contain other commands, and IsTransaction if they are a [txn.Transaction].
	HasCommands, IsTransaction bool
	// ParseInner returns the operation of the inner command of a command such as KATA ONCE; see CommandAt.
	ParseInner func(args [][]byte) (Operation, *katakv.Error)
	// AliasOf names the command that is executed and forwarded in place of this one.
	AliasOf string

	parent *Spec
	// id numbers all commands and subcommands that clients can use, from zero.
	id int
	// onlyKey is the position of the key if the command always has exactly one, and otherwise zero.
	onlyKey int
	// needs is the result of KeyNeeds for a command without VariableNeeds.
	needs [2]Needs
}

// Func is the code of a command; see [Spec.Exec].
type Func = func(tx Tx, args [][]byte) Reply

// Join says how the replies to the fragments of an operation are combined.
type Join uint8

// The ways to combine replies.
const (
	JoinNone  Join = iota // the operation is never divided
	JoinOK                // every fragment returns OK
	JoinSum               // fragments return numbers, which are added
	JoinArray             // fragments return an element for each key
)

// Target says what a command without keys works on.
type Target uint8

// The targets.
const (
	TargetNone Target = iota
	TargetSlot
	TargetShard
	TargetDatabase // a whole database, which is in one slot
	// TargetFunctions is the internal database of functions. Transactions and scripts cannot use such a command,
	// because they are in another one.
	TargetFunctions
)

// Subcommand finds a subcommand by its name in any case. It does not allocate.
func (s *Spec) Subcommand(name []byte) (*Spec, bool) {
	for _, sub := range s.Subcommands {
		if syntax.EqualFold(name, sub.Name) {
			return sub, true
		}
	}
	return nil, false
}

// FullName returns a name such as "get", or "cluster|info" for a subcommand.
func (s *Spec) FullName() string {
	if s.parent == nil {
		return s.Name
	}
	return s.parent.Name + "|" + s.Name
}

// ID returns a number below [Count] that identifies the command within this process. Other versions number commands
// differently.
func (s *Spec) ID() int { return s.id }

// Parent returns the container of a subcommand, or nil.
func (s *Spec) Parent() *Spec { return s.parent }

// Container reports whether the command can only be used with a subcommand.
func (s *Spec) Container() bool { return len(s.Subcommands) > 0 && s.Arity == -2 }

// CheckArity returns an error if the number of arguments is wrong. args begin with the command's name.
func (s *Spec) CheckArity(args [][]byte) *katakv.Error {
	if s.Arity == len(args) || (s.Arity < 0 && len(args) >= -s.Arity) {
		return nil
	}
	return s.wrongArity()
}

// NameArgs returns how many arguments the name takes: 2 for a subcommand, otherwise 1.
func (s *Spec) NameArgs() int {
	if s.parent != nil {
		return 2
	}
	return 1
}

// RunsOnShards reports whether shards execute the command, or its inner command.
func (s *Spec) RunsOnShards() bool { return s.Exec != nil || s.ParseInner != nil }

// HoldsCommands reports whether the arguments are several whole commands, which are executed together.
func (s *Spec) HoldsCommands() bool { return s.ParseInner != nil && s.CommandAt == 0 }

// AllowedInTransaction reports whether a shard can execute the command as part of a transaction.
func (s *Spec) AllowedInTransaction() bool {
	return s.Exec != nil && s.Target != TargetSlot && s.Target != TargetFunctions && s.DeletedRange == nil
}

// CountsAsAccess reports whether the command updates the access statistics of its keys.
func (s *Spec) CountsAsAccess() bool { return s.Flags&(SpecNoTouch|SpecInspects|SpecScript) == 0 }

func (s *Spec) asksLeader() bool { return s.Flags.Has(SpecAsksLeader) }

func (s *Spec) wrongArity() *katakv.Error {
	return syntax.Invalidf("wrong number of arguments for '%s' command", s.FullName())
}

func (s *Spec) refused() *katakv.Error {
	if s.Refusal == "" {
		return nil
	}
	name := strings.ReplaceAll(strings.ToUpper(s.FullName()), "|", " ")
	return katakv.Errorf(katakv.CodeUnsupported, "%s is not supported: %s", name, s.Refusal)
}

// HelpSpec returns the row of the subcommand HELP.
func HelpSpec(since string) *Spec {
	return ServerSpec("help", 2, SpecLoading|SpecStale, "", since, "O(1)", "Lists the subcommands")
}

// ServerSpec returns the row of a command without keys that the server answers without a shard.
func ServerSpec(name string, arity int, flags SpecFlags, syntax, since, complexity, summary string) *Spec {
	return &Spec{
		Name: name, Arity: arity, Flags: flags, Syntax: syntax, Since: since, Complexity: complexity, Summary: summary,
	}
}

// ContainerSpec returns the row of a command that only groups subcommands.
func ContainerSpec(name string, flags SpecFlags, since, summary string, subcommands ...*Spec) *Spec {
	s := ServerSpec(name, -2, flags, "subcommand [argument ...]", since, "depends on the subcommand", summary)
	s.Subcommands = subcommands
	return s
}

// With completes a row that a function has built: it adds the flags of more, and copies its other fields that are set.
// It returns s, which must not be in a [Family] yet.
func (s *Spec) With(more Spec) *Spec {
	more.Flags |= s.Flags
	from, to := reflect.ValueOf(more), reflect.ValueOf(s).Elem()
	for i := range from.NumField() {
		if !from.Field(i).IsZero() {
			to.Field(i).Set(from.Field(i))
		}
	}
	return s
}

// LevelIf returns the level of a feature if it is used, and otherwise zero.
func LevelIf(used bool, level katakv.FeatureLevel) katakv.FeatureLevel {
	if used {
		return level
	}
	return 0
}
