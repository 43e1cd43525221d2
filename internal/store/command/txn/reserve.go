package txn

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/base/subcode"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

const (
	// LongReservation is the priority of an executor that copies much data. No transaction can override it.
	LongReservation = 255
	// WholeDatabase is the key whose reservation covers all keys of a database other than 0.
	WholeDatabase = command.StagingPrefix + "*"
	// shardPrefix begins a [ShardKey].
	shardPrefix = command.StagingPrefix + "shard"
)

// ShardKey returns a key of database 0 whose reservation or watch covers all keys of the shard with some slots, in
// all databases.
func ShardKey(slots slot.Range) string { return slots.Key(shardPrefix) }

// IsShardKey reports whether key is a [ShardKey].
func IsShardKey(key []byte) bool { return bytes.HasPrefix(key, []byte(shardPrefix)) }

// ErrReserved refuses a write that has waited for a reserved key until its deadline. The router sends it again.
var ErrReserved = &katakv.Error{Code: subcode.Reserved, Message: subcode.ReservedText}

// Reservation is an advisory lock on a key, held in the memory of the shard's leader. It delays the writes of other
// clients while a cross-shard executor reads the key and computes its changes. Correctness never depends on it: the
// executor still validates the key's revision when it commits.
type Reservation struct {
	// Holder identifies one attempt of a group of commands.
	Holder ID
	// Priority grows with each attempt. With zero, the reservation takes no key from another one.
	Priority uint64
}

// Reserve returns the operation that reserves a key, or renews the reservation. It waits while a transaction has locked
// the key, or a reservation with precedence holds it. Decode its reply with [DecodeReserved].
func Reserve(database uint8, key []byte, r Reservation) command.Operation {
	op := command.New(reserveName, key, syntax.Number(r.Holder.Node), syntax.Number(r.Holder.Number),
		syntax.Number(r.Priority))
	op.DB, op.Internal = database, true
	return op
}

// DecodeReserved decodes the reply to [Reserve]: the revision of the key and the time of its shard. ok is false for an
// error.
func DecodeReserved(r *command.Reply) (revision katakv.Revision, now int64, ok bool) {
	if r.Kind != command.ReplyArray || len(r.Array) != 2 {
		return 0, 0, false
	}
	return katakv.Revision(r.Array[0].Int), r.Array[1].Int, true
}

// Unreserve returns the operation that releases a reservation.
func Unreserve(database uint8, key []byte, holder ID) command.Operation {
	op := command.New(unreserveName, key, syntax.Number(holder.Node), syntax.Number(holder.Number))
	op.DB, op.Internal = database, true
	return op
}

// IsReservation reports whether the operation is a [Reserve] or an [Unreserve], which store nothing.
func IsReservation(op *command.Operation) bool {
	return op.Spec.Name == reserveName || op.Spec.Name == unreserveName
}

// BypassesReservation reports whether the write op may use a key although a cross-shard executor holds the advisory
// lock r on it. Two kinds of transaction may: the holder's own commit, which contains an [Unreserve] for r, and a
// [Participant] that has been retried more often than the reservation's priority. So may a [Reserve], whose precedence
// the shard checks itself.
func BypassesReservation(op *command.Operation, r Reservation) bool {
	if !op.Spec.HasCommands {
		return op.Spec.Name == reserveName // the shard has compared the two reservations
	}
	if op.Spec == prepareSpec {
		var p Participant // the lowest byte of Repeats counts the attempts that it has lost
		if p.decodeHeader(op.Args[prepareHeader]); uint64(uint8(p.Repeats)) > r.Priority {
			return true
		}
	}
	// Search the flat argument list for the holder's Unreserve instead of parsing the transaction. A false match is
	// harmless, because correctness never depends on a reservation.
	for args := op.Args; len(args) >= unreserveArity; args = args[1:] {
		if string(args[0]) == unreserveName {
			if own, ok := parseReservation(args[:unreserveArity]); ok && own.Holder == r.Holder {
				return true
			}
		}
	}
	return false
}

const (
	reserveName, unreserveName = "reservekey", "unreservekey"
	unreserveArity             = 4
)

// parseReservation parses the arguments of [Reserve] or [Unreserve] after the key: the holder's node, its number, and
// the priority, which only Reserve has.
func parseReservation(args [][]byte) (r Reservation, ok bool) {
	var n [3]int64
	for i, arg := range args[2:] {
		if n[i], ok = syntax.ParseInt(arg); !ok || n[i] < 0 {
			return r, false
		}
	}
	holder := ID{Node: katakv.NodeID(n[0]), Number: uint64(n[1])}
	return Reservation{Holder: holder, Priority: uint64(n[2])}, true
}

func checkReservation(args [][]byte) *katakv.Error {
	if _, ok := parseReservation(args); !ok {
		return syntax.ErrSyntax
	}
	return nil
}

var _ = Commands.AddInternal(&command.Spec{
	Name: reserveName, Arity: 5, Flags: command.SpecWrite, FirstKey: 1, LastKey: 1, Step: 1,
	Options: checkReservation,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		r, _ := parseReservation(args)
		revision := tx.Internode().(Shard).Reserve(args[1], r)
		return command.Reply{
			Kind:  command.ReplyArray,
			Array: []command.Reply{command.IntReply(int64(revision)), command.IntReply(tx.Now())},
		}
	},
}, &command.Spec{
	Name: unreserveName, Bookkeeping: true, Arity: unreserveArity, Flags: command.SpecWrite, FirstKey: 1, LastKey: 1,
	Step: 1, Options: checkReservation,
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		r, _ := parseReservation(args)
		tx.Internode().(Shard).Unreserve(args[1], r.Holder)
		return command.OKReply()
	},
})
