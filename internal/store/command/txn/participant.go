package txn

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A transaction over several slots has one participant for each shard. Its coordinator, a node's router, sends each
// shard's leader a prepare (see [Participant.Operation]) and then the steps that end the transaction (see step.go).
// Both name the shard by its first slot, which it keeps when it is split. docs/decisions/0046 has the protocol.

// ID names one attempt of a transaction over slots. A repetition has another id.
type ID struct {
	Node   katakv.NodeID // the coordinator
	Number uint64        // a node uses each number once, also after a restart; below 2^63
}

// String returns the id for messages, such as "n3-17".
func (id ID) String() string { return fmt.Sprintf("%v-%d", id.Node, id.Number) }

// Participant is one shard's share of a cross-shard transaction.
//
// The leader prepares it: it executes the commands on trial to get their replies, logs the participant, and locks its
// keys until the decision. Send each prepare only once. If the answer is lost, ask the primary participant to abort the
// transaction.
type Participant struct {
	Transaction ID
	// Slot is where the participant is logged: the first slot of the shard.
	Slot katakv.Slot
	// Repeats is the priority: of two transactions, the one with the higher number goes first. Its lowest byte is how
	// often the transaction has been repeated after conflicts.
	Repeats uint64
	// Primary is the Slot of the primary participant, which logs the decision. It is usually the one with the
	// transaction's first key. Only the primary has Slots, which lists the Slot of every participant, including itself.
	Primary katakv.Slot
	Slots   []katakv.Slot
	// Writers is the number of participants with write commands. Each of them carries it if change feeds are to link
	// their changes; otherwise it is zero. It needs feature level 11.
	Writers int
	// Idempotent is the request id of the whole transaction; nil: it has none. With one, the keys of each command are
	// in one slot, which remembers its reply.
	Idempotent *command.Idempotent
	// ScriptRules are those of [command.Operation.ScriptRules].
	ScriptRules []byte
	// Watched are keys whose revisions must be the given ones.
	Watched []WatchedIn
	// Commands are executed in order. Each has a key or is a [keyspace.FlushRange]. The shard answers
	// ParticipantConflict if it lacks a slot of one. Only the fields Spec, DB, Args and AllowOOM count.
	Commands []command.Operation
}

// WatchedIn is a watched key in a database.
type WatchedIn struct {
	DB uint8
	Watched
	// AllKeys watches a whole database other than 0, and locks it. Then there is no key, and the revision is the sum of
	// all that [AddToDigest] makes.
	AllKeys bool
}

// AddToDigest adds a key to the digest of a database's keys and revisions, which begins with zero. The order of the
// keys makes no difference.
func AddToDigest(digest katakv.Revision, key []byte, revision katakv.Revision) katakv.Revision {
	return katakv.Revision((uint64(digest) + xxh3.HashSeed(key, uint64(revision))) & math.MaxInt64)
}

// allKeysMark is added to the number of a database of which all keys are watched.
const allKeysMark = 100

// allowOOMMark is added to the number of the database of a command with [command.Operation.AllowOOM].
const allowOOMMark = 200

// A prepare has these arguments:
//
//	name  slot  head  number of watched keys  { database  key  state }
//	{ database  number of arguments  argument... }
//
// The head is binary, all numbers are uvarints:
//
//	node  number  repeats  primary  retention in ms  length and bytes of the request id  { slot }  [16384 + writers]
//
// Without a request id, its length is zero. For watched keys, see also allKeysMark.
const prepareHead = 2 // position of the head

// Operation returns the prepare, which a coordinator sends to the leader of the slot. Its reply is that of
// [DecodeParticipantAnswer].
func (p *Participant) Operation() command.Operation {
	args := make([][]byte, 0, p.arguments())
	args = append(args, []byte(prepareSpec.Name), syntax.Number(p.Slot), p.appendHead(nil),
		syntax.Number(uint64(len(p.Watched))))
	for _, w := range p.Watched {
		database := uint64(w.DB)
		if w.AllKeys {
			database += allKeysMark
		}
		args = append(args, syntax.Number(database), w.Key, w.stateArgument())
	}
	for i := range p.Commands {
		c := &p.Commands[i]
		database := uint64(c.DB)
		if c.AllowOOM {
			database += allowOOMMark
		}
		args = append(append(args, syntax.Number(database), syntax.Number(uint64(len(c.Args)))), c.Args...)
	}
	return command.Operation{Spec: prepareSpec, Args: args, ScriptRules: p.ScriptRules}
}

// Fits reports whether the participant's prepare has so few arguments that nodes can decode it.
func (p *Participant) Fits() bool { return p.arguments() <= katakv.MaxCommandArgs }

func (p *Participant) arguments() int {
	n := prepareHead + 2 + 3*len(p.Watched)
	for i := range p.Commands {
		n += 2 + len(p.Commands[i].Args)
	}
	return n
}

func (p *Participant) appendHead(dst []byte) []byte {
	idempotent := command.Idempotent{}
	if p.Idempotent != nil {
		idempotent = *p.Idempotent
	}
	for _, n := range [...]uint64{
		uint64(p.Transaction.Node), p.Transaction.Number, p.Repeats, uint64(p.Primary),
		uint64(idempotent.Retention.Milliseconds()),
	} {
		dst = binary.AppendUvarint(dst, n)
	}
	dst = command.AppendBytes(dst, idempotent.ID)
	for _, s := range p.Slots {
		dst = binary.AppendUvarint(dst, uint64(s))
	}
	if p.Writers > 0 {
		dst = binary.AppendUvarint(dst, uint64(katakv.SlotCount+p.Writers))
	}
	return dst
}

// takeHead decodes the head, and reports whether it is valid.
func (p *Participant) takeHead(data []byte) bool {
	var n [5]uint64
	for i := range n {
		var ok bool
		if n[i], data, ok = command.TakeUvarint(data); !ok {
			return false
		}
	}
	id, data, ok := command.TakeBytes(data, katakv.MaxRequestIDBytes)
	if !ok || n[3] >= katakv.SlotCount || n[4] > uint64(katakv.MaxRequestRetention.Milliseconds()) {
		return false
	}
	p.Transaction = ID{Node: katakv.NodeID(n[0]), Number: n[1]}
	p.Repeats, p.Primary = n[2], katakv.Slot(n[3])
	if len(id) > 0 {
		p.Idempotent = &command.Idempotent{ID: id, Retention: time.Duration(n[4]) * time.Millisecond}
	}
	for len(data) > 0 {
		var s uint64
		if s, data, ok = command.TakeUvarint(data); !ok || s == katakv.SlotCount || s > 2*katakv.SlotCount ||
			p.Writers > 0 {
			return false
		}
		if s < katakv.SlotCount {
			p.Slots = append(p.Slots, katakv.Slot(s))
		} else {
			p.Writers = int(s - katakv.SlotCount)
		}
	}
	return p.Slot != p.Primary && len(p.Slots) == 0 || p.Slot == p.Primary && slices.Contains(p.Slots, p.Primary)
}

var errMalformedPrepare = syntax.Invalidf("malformed transaction part")

// ParseParticipant parses the arguments of [Participant.Operation]. The result aliases args, and lacks the rules for
// scripts.
func ParseParticipant(args [][]byte) (*Participant, *katakv.Error) {
	s, _ := syntax.ParseInt(args[1])
	p := &Participant{Slot: katakv.Slot(s)}
	watched, rest, ok := syntax.TakeNumber(args[prepareHead+1:])
	if !ok || watched > len(rest)/3 || !p.takeHead(args[prepareHead]) {
		return nil, errMalformedPrepare
	}
	p.Watched = slices.Grow(p.Watched, watched)
	for ; watched > 0; watched-- {
		w, ok := parseWatched(rest[0], rest[1], rest[2])
		if !ok {
			return nil, errMalformedPrepare
		}
		p.Watched = append(p.Watched, w)
		rest = rest[3:]
	}
	p.Commands = slices.Grow(p.Commands, countPrepareCommands(rest))
	for len(rest) > 0 {
		var c command.Operation
		var err *katakv.Error
		if c, rest, err = takePrepareCommand(rest); err != nil {
			return nil, err
		}
		p.Commands = append(p.Commands, c)
	}
	return p, nil
}

func parseWatched(database, key, state []byte) (w WatchedIn, ok bool) {
	n, ok := syntax.ParseInt(database)
	if w.AllKeys = n > allKeysMark; w.AllKeys {
		n -= allKeysMark
	}
	seen, valid := parseState(key, state)
	w.DB, w.Watched = uint8(n), seen
	return w, ok && n >= 0 && n <= slot.Single && valid && len(key) <= katakv.MaxKeyBytes
}

func takeDatabase(arg []byte) (database uint8, allowOOM, ok bool) {
	n, ok := syntax.ParseInt(arg)
	if allowOOM = n >= allowOOMMark; allowOOM {
		n -= allowOOMMark
	}
	return uint8(n), allowOOM, ok && n >= 0 && n <= slot.Single
}

// countPrepareCommands returns the number of commands in args, up to the first malformed one.
func countPrepareCommands(args [][]byte) (commands int) {
	for ; len(args) > 0; commands++ {
		n, rest, ok := syntax.TakeNumber(args[1:])
		if !ok || n > len(rest) {
			break
		}
		args = rest[n:]
	}
	return commands
}

// takePrepareCommand parses one command.
func takePrepareCommand(args [][]byte) (c command.Operation, rest [][]byte, err *katakv.Error) {
	database, allowOOM, ok := takeDatabase(args[0])
	n, rest, valid := syntax.TakeNumber(args[1:])
	if !ok || !valid || n == 0 || n > len(rest) {
		return c, nil, errMalformedPrepare
	}
	spec, err := command.ResolveInternal(rest[:n])
	if err != nil {
		return c, nil, err
	}
	c = command.Operation{Spec: spec, DB: database, Args: rest[:n:n], AllowOOM: allowOOM}
	if _, _, flushes := keyspace.Flushes(&c); flushes && c.CheckOptions() == nil {
		return c, rest[n:], nil
	}
	if !spec.AllowedInTransaction() || c.NumKeys() == 0 || c.Check() != nil ||
		spec.Join == command.JoinNone && !c.OneSlot() {
		return c, nil, errMalformedPrepare
	}
	return c, rest[n:], nil
}

// ParticipantOutcome says what a shard's leader did with a prepare.
type ParticipantOutcome uint8

const (
	// ParticipantLogged means that the participant is prepared: it is in the log, and its keys are locked. Replies has
	// the reply that the client gets for each command if the transaction commits.
	ParticipantLogged ParticipantOutcome = iota + 1
	// ParticipantRecalled means that an earlier attempt with the same request id was committed. Replies are its
	// replies. This attempt has locked nothing here.
	ParticipantRecalled
	// ParticipantConflict means that another transaction has locked a key and goes first, or that the shard is being
	// split or emptied. Abort, and repeat the transaction with one more repetition.
	ParticipantConflict
	// ParticipantChanged means that a watched key has another revision. With a request id, no attempt is executed any
	// more.
	ParticipantChanged
	// ParticipantRefused means that the prepare came too late: somebody has aborted the transaction.
	ParticipantRefused
)

// ParticipantAnswer is a leader's answer to a prepare. Only after ParticipantLogged does the shard hold locks for the
// transaction.
type ParticipantAnswer struct {
	Outcome ParticipantOutcome
	Replies []command.Reply
	// DB and Key name the locked key of a ParticipantConflict, if there is one.
	DB  uint8
	Key []byte
	// Priority is the [Participant.Repeats] of the transaction that has locked the key, from feature level 11 on.
	Priority    uint64
	HasPriority bool
}

// Reply returns the answer as a reply.
func (a *ParticipantAnswer) Reply() command.Reply {
	rest := a.Replies
	if a.Outcome == ParticipantConflict && len(a.Key) > 0 {
		rest = []command.Reply{command.IntReply(int64(a.DB)), command.BulkReply(a.Key)}
		if a.HasPriority {
			rest = append(rest, command.IntReply(int64(a.Priority)))
		}
	}
	return command.Reply{
		Kind: command.ReplyArray, Array: append([]command.Reply{command.IntReply(int64(a.Outcome))}, rest...),
	}
}

// DecodeParticipantAnswer decodes the reply to a prepare. Any other reply is an error that wraps
// [command.ErrMalformed]. If the leader could not execute the prepare, for example because it is too large, the reply
// is a [command.ReplyError]: check for that first.
func DecodeParticipantAnswer(r *command.Reply) (ParticipantAnswer, error) {
	if r.Kind != command.ReplyArray || len(r.Array) == 0 || r.Array[0].Kind != command.ReplyInt ||
		r.Array[0].Int < int64(ParticipantLogged) || r.Array[0].Int > int64(ParticipantRefused) {
		return ParticipantAnswer{}, command.Malformed("reply of kind %d is no answer to a prepare", r.Kind)
	}
	outcome, rest := ParticipantOutcome(r.Array[0].Int), r.Array[1:]
	if outcome == ParticipantConflict && len(rest) >= 2 {
		answer := ParticipantAnswer{Outcome: outcome, DB: uint8(rest[0].Int), Key: rest[1].Bulk}
		if len(rest) > 2 {
			answer.Priority, answer.HasPriority = uint64(rest[2].Int), true
		}
		return answer, nil
	}
	return ParticipantAnswer{Outcome: outcome, Replies: rest}, nil
}

var prepareSpec = &command.Spec{
	Name: "transactionpart", Arity: -4, Flags: command.SpecWrite, Target: command.TargetSlot,
	FeatureLevel: feature.CrossShardTransactions, HasCommands: true,
	Options: func(args [][]byte) *katakv.Error {
		if err := syntax.CheckSlot(1)(args); err != nil {
			return err
		}
		_, err := ParseParticipant(args)
		return err
	},
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		p, err := ParseParticipant(args)
		if err != nil {
			return command.ErrorReply(err)
		}
		return tx.(Shard).PrepareParticipant(p)
	},
}

var _ = Commands.AddInternal(prepareSpec)

// IsPrepare reports whether the operation prepares a participant of a cross-shard transaction.
func IsPrepare(op *command.Operation) bool { return op.Spec == prepareSpec }
