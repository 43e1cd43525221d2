package txn

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A transaction over several slots has one participant for each shard. Its coordinator, a node's router, sends each
// shard's leader a prepare (see [Participant.Operation]) and then the steps that end the transaction (see step.go).
// Both name the shard by its first slot, which it keeps when it is split. docs/decisions/0046 has the protocol.

// ID identifies one attempt of a cross-shard transaction. Each retry has a new id.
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
	// Repeats is the priority in lock conflicts: of two transactions, the one with the higher number goes first. Its
	// lowest byte is how often the transaction has been retried after conflicts.
	Repeats uint64
	// Primary is the Slot of the primary participant, which logs the decision. It is usually the one with the
	// transaction's first key. Only the primary has Slots, which lists the Slot of every participant, including itself.
	Primary katakv.Slot
	Slots   []katakv.Slot
	// Writers is the number of participants with write commands. Each of them carries it if change feeds are to link
	// their changes; otherwise it is zero.
	Writers int
	// Idempotent is the request id of the whole transaction, or nil. With a request id, the keys of each command are in
	// one slot, which stores that command's reply for retries.
	Idempotent *command.Idempotent
	// Digest is the [Digest] of the whole transaction if that has a request id, and otherwise zero.
	Digest uint64
	// ScriptRules are those of [command.Operation.ScriptRules].
	ScriptRules []byte
	// Watched are keys whose revisions must be the given ones.
	Watched []WatchedIn
	// Commands are executed in order. Each has a key or is a [keyspace.FlushRange]. The shard answers
	// ParticipantConflict if it lacks a slot of one. Only the fields Spec, DB, Args, AllowOOM and Ordinal count.
	Commands []command.Operation
}

// WatchedIn is a watched key in a database.
type WatchedIn struct {
	DB uint8
	Watched
	// AllKeys watches and locks a whole database other than 0. Key is then empty, and Revision is the digest of all the
	// database's keys; see [AddToDigest].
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

// ordinalStep times the ordinal of a command or watched key is added to the number of its database.
const ordinalStep = 1000

// A prepare has these arguments:
//
//	name  slot  header  number of watched keys  { database  key  state }
//	{ database  number of arguments  argument... }
//
// The header is binary, all numbers are uvarints:
//
//	node  number  repeats  primary  retention in ms  length and bytes of the request id
//	{ slot }  [digest]  [16384 + writers]
//
// Without a request id, its length is zero. For watched keys, see also allKeysMark.
const prepareHeader = 2 // position of the header

// Operation encodes the participant as a prepare, the request of the first phase of two-phase commit. The coordinator
// sends it to the leader of p.Slot, and decodes the reply with [DecodeParticipantAnswer]. The flags AllKeys and
// AllowOOM, and ordinals, have no arguments of their own: each is encoded as an offset on the database number.
func (p *Participant) Operation() command.Operation {
	args := make([][]byte, 0, p.arguments())
	args = append(args, []byte(prepareSpec.Name), syntax.Number(p.Slot), p.appendHeader(nil),
		syntax.Number(uint64(len(p.Watched))))
	for _, w := range p.Watched {
		database := uint64(w.DB) + ordinalStep*uint64(w.Ordinal)
		if w.AllKeys {
			database += allKeysMark
		}
		args = append(args, syntax.Number(database), w.Key, w.stateArgument())
	}
	for i := range p.Commands {
		c := &p.Commands[i]
		database := uint64(c.DB) + ordinalStep*uint64(c.Ordinal)
		if c.AllowOOM {
			database += allowOOMMark
		}
		args = append(append(args, syntax.Number(database), syntax.Number(uint64(len(c.Args)))), c.Args...)
	}
	return command.Operation{Spec: prepareSpec, Args: args, ScriptRules: p.ScriptRules}
}

// Readdress is Operation for the arguments of a prepare that has the same watched keys and commands. It changes them.
func (p *Participant) Readdress(args [][]byte) command.Operation {
	args[1], args[prepareHeader] = syntax.Number(p.Slot), p.appendHeader(nil)
	return command.Operation{Spec: prepareSpec, Args: args, ScriptRules: p.ScriptRules}
}

// Fits reports whether the participant's prepare stays within the number of arguments that nodes can decode.
func (p *Participant) Fits() bool { return p.arguments() <= katakv.MaxCommandArgs }

func (p *Participant) arguments() int {
	n := prepareHeader + 2 + 3*len(p.Watched)
	for i := range p.Commands {
		n += 2 + len(p.Commands[i].Args)
	}
	return n
}

// appendHeader appends the binary header of a prepare: transaction id, priority in lock conflicts (Repeats), primary
// participant, request id, and the slots of all participants. Writers, the number of participants that write, is only
// set if change feeds are to link their changes. [Participant.decodeHeader] decodes it.
func (p *Participant) appendHeader(dst []byte) []byte {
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
	if p.Digest != 0 {
		dst = binary.AppendUvarint(dst, p.Digest)
	}
	// The optional number of writers ends the list of slots. Adding SlotCount distinguishes it from a slot.
	if p.Writers > 0 {
		dst = binary.AppendUvarint(dst, uint64(katakv.SlotCount+p.Writers))
	}
	return dst
}

// decodeHeader decodes the binary header of a prepare into p, and reports whether it is valid. The result depends on
// p.Slot: only the primary participant lists the slots of all participants, and that list must include its own.
func (p *Participant) decodeHeader(data []byte) bool {
	// The five numbers are: node, transaction number, priority, primary slot, and retention in milliseconds.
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
	// The rest is a list of slots. A number with digestMark is the digest. Any other above SlotCount is SlotCount plus
	// the number of writers, and must be last.
	for len(data) > 0 {
		var s uint64
		s, data, ok = command.TakeUvarint(data)
		switch {
		case !ok || p.Writers > 0:
			return false
		case s < katakv.SlotCount:
			p.Slots = append(p.Slots, katakv.Slot(s))
		case s&digestMark != 0:
			p.Digest = s
		case s > katakv.SlotCount && s <= 2*katakv.SlotCount:
			p.Writers = int(s - katakv.SlotCount)
		default:
			return false
		}
	}
	return p.Slot != p.Primary && len(p.Slots) == 0 || p.Slot == p.Primary && slices.Contains(p.Slots, p.Primary)
}

var errMalformedPrepare = syntax.Invalidf("malformed transaction part")

// ParseParticipant decodes and validates the arguments of a prepare (see [Participant.Operation]), which may come from
// another node. The result aliases args. Its ScriptRules are not set, because they are not among the arguments.
func ParseParticipant(args [][]byte) (*Participant, *katakv.Error) {
	s, _ := syntax.ParseInt(args[1])
	p := &Participant{Slot: katakv.Slot(s)}
	// Each watched key takes three arguments: database, key and state.
	watched, rest, ok := syntax.TakeNumber(args[prepareHeader+1:])
	if !ok || watched > len(rest)/3 || !p.decodeHeader(args[prepareHeader]) {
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

// DecodePrepare decodes an encoded prepare and its participant, which alias data. Unlike [command.DecodeOperation]
// and then [ParseParticipant], it parses the commands only once.
func DecodePrepare(data []byte) (*command.Operation, *Participant, error) {
	op, rest, err := command.DecodeUnresolved(data)
	if err != nil {
		return nil, nil, err
	}
	op.Spec, _ = command.ResolveInternal(op.Args)
	if !IsPrepare(&op) || len(rest) > 0 || syntax.CheckSlot(1)(op.Args) != nil {
		return nil, nil, errMalformedPrepare
	}
	p, refusal := ParseParticipant(op.Args)
	if refusal != nil {
		return nil, nil, refusal
	}
	return &op, p, nil
}

// parseWatched decodes the three arguments of a watched key in a prepare. A database number above allKeysMark means
// that the whole database is watched.
func parseWatched(database, key, state []byte) (w WatchedIn, ok bool) {
	n, ordinal, ok := parseOrdinal(database)
	if w.AllKeys = n > allKeysMark; w.AllKeys {
		n -= allKeysMark
	}
	seen, valid := parseState(key, state)
	valid = valid && (seen.Predicate == "" || ordinal > 0)
	w.DB, w.Watched = uint8(n), seen
	w.Ordinal = ordinal
	return w, ok && n <= slot.Single && valid && len(key) <= katakv.MaxKeyBytes
}

// parseOrdinal decodes a database argument in a prepare. It returns the number without the offset of the ordinal.
func parseOrdinal(arg []byte) (n int64, ordinal uint32, ok bool) {
	n, ok = syntax.ParseInt(arg)
	return n % ordinalStep, uint32(n / ordinalStep), ok && n >= 0 && n/ordinalStep <= math.MaxUint32
}

// takeDatabase decodes the database argument of a command in a prepare. An offset of allowOOMMark encodes the flag
// [command.Operation.AllowOOM].
func takeDatabase(arg []byte) (database uint8, ordinal uint32, allowOOM, ok bool) {
	n, ordinal, ok := parseOrdinal(arg)
	if allowOOM = n >= allowOOMMark; allowOOM {
		n -= allowOOMMark
	}
	return uint8(n), ordinal, allowOOM, ok && n <= slot.Single
}

// countPrepareCommands returns the number of commands in the arguments of a prepare, up to the first malformed one, so
// that the caller can allocate its slice once. Each command is a database, an argument count, and the arguments.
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

// takePrepareCommand decodes the first command in the remaining arguments of a prepare, and returns the arguments after
// it. It accepts a [keyspace.FlushRange], or a valid command that has keys and is allowed in a transaction. The keys
// may be in several slots only if the command can be divided by key, as MSET can.
func takePrepareCommand(args [][]byte) (c command.Operation, rest [][]byte, err *katakv.Error) {
	database, ordinal, allowOOM, ok := takeDatabase(args[0])
	n, rest, valid := syntax.TakeNumber(args[1:])
	if !ok || !valid || n == 0 || n > len(rest) {
		return c, nil, errMalformedPrepare
	}
	spec, err := command.ResolveInternal(rest[:n])
	if err != nil {
		return c, nil, err
	}
	c = command.Operation{Spec: spec, DB: database, Args: rest[:n:n], AllowOOM: allowOOM, Ordinal: ordinal}
	// A flush has no keys, so the checks below would reject it.
	if _, _, flushes := keyspace.FlushRangeOf(&c); flushes && c.CheckOptions() == nil {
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
	// ParticipantRefused means that the prepare came too late: the transaction has already been aborted, by its
	// coordinator or by a node that took it over.
	ParticipantRefused
	// ParticipantTooLarge means that the replies exceed what [command.Operation.LimitsReplies] allows.
	ParticipantTooLarge
)

// FlushRank is a bit of [Participant.Repeats] that puts a transaction ahead of all without it. Flushes have it.
const FlushRank = 1 << 62

// ParticipantAnswer is a leader's answer to a prepare. Only after ParticipantLogged does the shard hold locks for the
// transaction.
type ParticipantAnswer struct {
	Outcome ParticipantOutcome
	Replies []command.Reply
	// DB and Key name the locked key of a ParticipantConflict, if there is one.
	DB  uint8
	Key []byte
	// Priority is the [Participant.Repeats] of the transaction that has locked the key. A conflict that has a priority
	// ends soon, so it is no reason to give up.
	Priority    uint64
	HasPriority bool
	// ReplyBytes is the size of the replies for ParticipantTooLarge.
	ReplyBytes int
}

// Reply encodes the answer for the coordinator, as an array that begins with the outcome. The replies of the commands
// follow or, for a lock conflict, the database, the locked key and optionally the lock holder's priority. Replies
// that are too large are replaced by their size. [DecodeParticipantAnswer] is the inverse.
func (a *ParticipantAnswer) Reply() command.Reply {
	rest := a.Replies
	if a.Outcome == ParticipantTooLarge {
		rest = []command.Reply{command.IntReply(int64(a.ReplyBytes))}
	}
	if a.Outcome == ParticipantConflict && (len(a.Key) > 0 || a.HasPriority) {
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
// [command.ErrMalformed]. If the leader could not execute the prepare, for example because it is too large, or has
// rolled it back, the reply is a [command.ReplyError]: check for that first.
func DecodeParticipantAnswer(r *command.Reply) (ParticipantAnswer, error) {
	if r.Kind != command.ReplyArray || len(r.Array) == 0 || r.Array[0].Kind != command.ReplyInt ||
		r.Array[0].Int < int64(ParticipantLogged) || r.Array[0].Int > int64(ParticipantTooLarge) {
		return ParticipantAnswer{}, command.Malformed("reply of kind %d is no answer to a prepare", r.Kind)
	}
	outcome, rest := ParticipantOutcome(r.Array[0].Int), r.Array[1:]
	if outcome == ParticipantTooLarge && len(rest) == 1 {
		return ParticipantAnswer{Outcome: outcome, ReplyBytes: int(rest[0].Int)}, nil
	}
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
	HasCommands: true,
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
		return tx.Internode().(Shard).PrepareParticipant(p)
	},
}

var _ = Commands.AddInternal(prepareSpec)

// IsPrepare reports whether the operation prepares a participant of a cross-shard transaction.
func IsPrepare(op *command.Operation) bool { return op.Spec == prepareSpec }
