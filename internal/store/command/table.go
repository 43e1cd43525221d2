package command

import (
	"fmt"
	"slices"
	"strings"

	"github.com/katakv/katakv"
)

// maxNameBytes is longer than any command name, so [Lookup] need not search for longer ones.
const maxNameBytes = 32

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
	// countsPairs is set if a value follows each of those keys.
	countsPairs bool
	// TimeoutAt is the position of the argument that says for how many seconds a blocking command such as BLPOP waits
	// for elements. A negative one counts from the end; 0 means that there is none.
	TimeoutAt int
	// findKeys finds the keys of a command for which the fields above are not enough.
	findKeys func(args [][]byte) keyPositions
	// onlyKey is the position of the key if the command always has exactly one, and otherwise zero.
	onlyKey int
	// StoreAt is the first position at which STORE or STOREDIST may stand, followed by a key; 0 if neither is allowed.
	StoreAt int
	// StreamsAt is the first position at which STREAMS may stand, followed by keys and as many ids; 0 if that word has
	// no such meaning.
	StreamsAt int
	// CommandAt is the position at which another whole command begins, as in KATA ONCE id SET k v, which this command
	// executes. The keys are then those of the inner command. 0 if there is none.
	CommandAt int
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
	Exec func(tx Tx, args [][]byte) Reply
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

	// wait returns how the command waits with valid arguments, or nil if it does not; nil: it never waits.
	wait func(args [][]byte) *Wait

	parent *Spec
	// id numbers all commands and subcommands that clients can use, from zero.
	id int
	// needs is the result of KeyNeeds for a command without variableNeeds, whose result depends on the arguments.
	needs         [2]Needs
	variableNeeds func(args [][]byte) Needs
	// traceless is the opposite of LeavesTraces.
	traceless bool
	// optionsFeatureLevel returns the feature level that the options in args need; nil if no option is newer than the
	// command.
	optionsFeatureLevel func(args [][]byte) katakv.FeatureLevel
	// hasCommands is set if the arguments contain other commands, and isTransaction if they are a [Transaction].
	hasCommands, isTransaction bool
	// parseInner returns the operation of the inner command of a command such as KATA ONCE; see CommandAt.
	parseInner func(args [][]byte) (Operation, *katakv.Error)
	// aliasOf names the command that is executed and forwarded in place of this one, so that nodes of every release
	// understand it.
	aliasOf string
}

// Join says how the replies of the parts of an operation are combined.
type Join uint8

// The ways to combine replies.
const (
	JoinNone  Join = iota // the operation is never divided
	JoinOK                // every part returns OK
	JoinSum               // parts return numbers, which are added
	JoinArray             // parts return an element for each key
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

// table maps names to commands; sorted lists the same commands by name. nodeTable has the commands that only nodes
// send, to each other.
var (
	sorted           []*Spec
	table, nodeTable map[string]*Spec
)

// init builds the tables once all rows are registered. An initializer of a variable would be a cycle, because functions
// in the rows use the tables.
func init() {
	sorted = buildSorted()
	table, nodeTable = buildTable(sorted), buildTable(slices.Concat(registeredForNodes, nodeSpecs(), keyspaceParts()))
	addKeyNeeds(sorted)
	markTraceless(sorted)
	for _, s := range nodeTable {
		markTraceless([]*Spec{s})
	}
}

func buildSorted() []*Spec {
	all := slices.Concat(
		databaseSpecs(), transactionSpecs(), scriptSpecs(), channelSpecs(), connectionSpecs(), serverSpecs(),
		clusterSpecs(), kataSpecs(),
	)
	var subcommands []*Spec
	for _, s := range registered {
		s.setDefaults()
		if strings.Contains(s.Name, "|") {
			subcommands = append(subcommands, s)
		} else {
			all = append(all, s)
		}
	}
	containers := buildTable(all)
	for _, s := range subcommands {
		var container string
		container, s.Name, _ = strings.Cut(s.Name, "|")
		containers[container].Subcommands = append(containers[container].Subcommands, s)
	}
	slices.SortFunc(all, bySpecName)
	id := 0
	for _, s := range all {
		s.id = id
		slices.SortFunc(s.Subcommands, bySpecName)
		for _, sub := range s.Subcommands {
			id++
			sub.parent, sub.id = s, id
		}
		id++
	}
	return all
}

func buildTable(all []*Spec) map[string]*Spec {
	m := make(map[string]*Spec, len(all))
	for _, s := range all {
		m[s.Name] = s
	}
	return m
}

func bySpecName(a, b *Spec) int { return strings.Compare(a.Name, b.Name) }

// All returns every command, sorted by name. The result must not be changed.
func All() []*Spec { return sorted }

// Lookup finds a command by its name in any case. It does not allocate.
func Lookup(name []byte) (*Spec, bool) {
	var buf [maxNameBytes]byte
	if len(name) > len(buf) {
		return nil, false
	}
	s, ok := table[string(lower(buf[:0], name))]
	return s, ok
}

// Subcommand finds a subcommand by its name in any case. It does not allocate.
func (s *Spec) Subcommand(name []byte) (*Spec, bool) {
	for _, sub := range s.Subcommands {
		if equalFold(name, sub.Name) {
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

// Count returns the number of commands and subcommands that clients can use.
func Count() int {
	last := sorted[len(sorted)-1]
	return last.id + len(last.Subcommands) + 1
}

// Container reports whether the command can only be used with a subcommand.
func (s *Spec) Container() bool { return len(s.Subcommands) > 0 && s.Arity == -2 }

// resolve is like Resolve, and also finds the commands that nodes send each other.
func resolve(args [][]byte) (*Spec, *katakv.Error) {
	if s, ok := nodeTable[string(args[0])]; ok {
		return s, s.CheckArity(args)
	}
	return Resolve(args)
}

// Resolve finds the command or subcommand that args name, and checks the number of arguments. args must contain at
// least the command's name. Errors have Redis's words.
func Resolve(args [][]byte) (*Spec, *katakv.Error) {
	s, ok := Lookup(args[0])
	if !ok {
		return nil, unknownCommand(args)
	}
	if err := s.CheckArity(args); err != nil {
		return nil, err
	}
	if len(s.Subcommands) == 0 || len(args) < 2 {
		return s, s.refused()
	}
	sub, ok := s.Subcommand(args[1])
	if !ok {
		return nil, katakv.Errorf(katakv.CodeInvalid, "unknown subcommand '%s'. Try %s HELP.",
			printable(args[1]), strings.ToUpper(s.Name))
	}
	if err := sub.refused(); err != nil {
		return nil, err
	}
	return sub, sub.CheckArity(args)
}

// CheckArity returns an error if the number of arguments is wrong. args begin with the command's name.
func (s *Spec) CheckArity(args [][]byte) *katakv.Error {
	if s.Arity == len(args) || (s.Arity < 0 && len(args) >= -s.Arity) {
		return nil
	}
	return s.wrongArity()
}

// Keys returns the arguments that are keys. args must have passed [Spec.CheckArity]. The result aliases args if the
// keys are adjacent; otherwise it is allocated.
func (s *Spec) Keys(args [][]byte) [][]byte {
	if !s.HasKeys() || len(args) <= s.FirstKey {
		return nil
	}
	if s.CommandAt > 0 {
		inner, err := Resolve(args[s.CommandAt:])
		if err != nil {
			return nil
		}
		return inner.Keys(args[s.CommandAt:])
	}
	p := s.keyPositions(args)
	if p.separate == 0 && p.step == 1 {
		return args[p.first : p.first+p.n]
	}
	var keys [][]byte
	for i := range p.count() {
		keys = append(keys, args[p.at(i)])
	}
	return keys
}

// NameArgs returns how many arguments the name takes: 2 for a subcommand, otherwise 1.
func (s *Spec) NameArgs() int {
	if s.parent != nil {
		return 2
	}
	return 1
}

// RunsOnShards reports whether shards execute the command, or its inner command.
func (s *Spec) RunsOnShards() bool { return s.Exec != nil || s.parseInner != nil }

// HoldsCommands reports whether the arguments are several whole commands, which are executed together.
func (s *Spec) HoldsCommands() bool { return s.parseInner != nil && s.CommandAt == 0 }

func (s *Spec) wrongArity() *katakv.Error {
	return katakv.Errorf(katakv.CodeInvalid, "wrong number of arguments for '%s' command", s.FullName())
}

func (s *Spec) refused() *katakv.Error {
	if s.Refusal == "" {
		return nil
	}
	name := strings.ReplaceAll(strings.ToUpper(s.FullName()), "|", " ")
	return katakv.Errorf(katakv.CodeUnsupported, "%s is not supported: %s", name, s.Refusal)
}

// maxEchoBytes limits how much of a client's arguments an error repeats, as in Redis.
const maxEchoBytes = 128

// unknownCommand returns the error for a command that does not exist, in Redis's words because clients match on them.
func unknownCommand(args [][]byte) *katakv.Error {
	if why, known := unsupportedReason(args[0]); known {
		return invalidf("unknown command '%s': %s", printable(args[0]), why)
	}
	var rest strings.Builder
	for _, arg := range args[1:] {
		if rest.Len() >= maxEchoBytes {
			break
		}
		fmt.Fprintf(&rest, "'%s' ", printable(arg[:min(len(arg), maxEchoBytes-rest.Len())]))
	}
	return katakv.Errorf(katakv.CodeInvalid, "unknown command '%s', with args beginning with: %s",
		printable(args[0]), rest.String())
}

// printable shortens an argument for use in an error, and replaces characters that must not be in an error reply.
func printable(word []byte) string {
	word = word[:min(len(word), maxEchoBytes)]
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(string(word), "?"))
}

// lower appends word to dst, with ASCII letters in lower case.
func lower(dst, word []byte) []byte {
	for _, c := range word {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}

// equalFold reports whether word equals name, ignoring the case of ASCII letters. name must be in lower case.
func equalFold(word []byte, name string) bool {
	if len(word) != len(name) {
		return false
	}
	for i, c := range word {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != name[i] {
			return false
		}
	}
	return true
}
