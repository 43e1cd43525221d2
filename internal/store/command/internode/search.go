package internode

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Search asks the shard that has a slot for its fragment of a search. It passes the read barrier like any long read,
// and is then answered from the node's indexes.
type Search struct {
	Slot    katakv.Slot
	Index   uint64 // the ID of the definition
	Timeout time.Duration
	// Clocked says that the shard's time has been advanced for this search: see [SearchBarrier].
	Clocked bool
	// Atomic makes the shard answer only if it has applied no cross-shard transaction to the index's documents after
	// the entry at Settled. Hold, unless zero, is the ID of the [HoldParticipants] that waits for this search. These
	// need [feature.SnapshotReads].
	Atomic  bool
	Settled katakv.Index
	Hold    uint64
	// Message is empty if only Settled is to be checked.
	Message []byte
}

var searchSpec = &command.Spec{
	Name: "searchindex", Arity: 4, Flags: command.SpecReadOnly | command.SpecCountsKeys, Target: command.TargetSlot,
	Options: syntax.CheckSlot(1),
	Exec: func(command.Tx, [][]byte) command.Reply {
		return command.ErrorReply(katakv.Errorf(katakv.CodeInternal, "a search cannot be batched with other commands"))
	},
}

var barrierSpec = &command.Spec{
	Name: "searchbarrier", Arity: -2, Flags: command.SpecReadOnly | command.SpecFast, Target: command.TargetSlot,
	Options: syntax.CheckSlot(1),
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		for _, arg := range args[2:] {
			at, _ := syntax.ParseInt(arg)
			// Called for its side effect: a time that has passed is recorded in the Raft log.
			tx.TimeReached(at)
		}
		return command.IntReply(tx.Now())
	},
}

var _ = Commands.AddInternal(searchSpec, barrierSpec)

var searchName, barrierName = []byte(searchSpec.Name), []byte(barrierSpec.Name)

// Operation encodes the search as an internal command for the shard that owns s.Slot; see [SearchOf]. It may share a
// batch only with other searches, because the node's indexes answer it, not the shard's state machine. The binary head
// has Clocked, which says that the shard has already logged its time for this search, the id of the index definition,
// and the timeout. With Atomic, Settled and Hold follow.
func (s Search) Operation() command.Operation {
	head := make([]byte, 1, 1+4*binary.MaxVarintLen64)
	if s.Clocked {
		head[0] = 1
	}
	head = binary.AppendUvarint(binary.AppendUvarint(head, s.Index), uint64(max(s.Timeout, 0)))
	if s.Atomic {
		head = binary.AppendUvarint(binary.AppendUvarint(head, uint64(s.Settled)), s.Hold)
	}
	return command.Operation{Spec: searchSpec, Args: [][]byte{searchName, syntax.Number(s.Slot), head, s.Message}}
}

// IsSearch reports whether [Search.Operation] has made an operation.
func IsSearch(op *command.Operation) bool { return op.Spec == searchSpec }

// SearchOf decodes a shard's fragment of a search from a [Search.Operation], so that the node's indexes can answer it.
// Clocked says that the shard has already logged its time for this search, so that expired documents can be left out.
// It returns false for a malformed operation, or another command.
func SearchOf(op *command.Operation) (Search, bool) {
	if !IsSearch(op) {
		return Search{}, false
	}
	d := codec.Decoder{Data: op.Args[2]}
	s := Search{Slot: op.Slot(), Clocked: d.Uvarint(1) == 1, Message: op.Args[3]}
	s.Index, s.Timeout = d.Uint64(), time.Duration(d.Uvarint(math.MaxInt64))
	s.Atomic = len(d.Data) > 0
	if s.Atomic {
		s.Settled, s.Hold = katakv.Index(d.Uint64()), d.Uint64()
	}
	return s, !d.Failed
}

// SearchBarrier returns a strong read of no key. Afterwards the leader's engine has every write of the slot's shard
// that was acknowledged before, including cross-shard transactions. The reply is the highest time that the shard's
// clock may have reached. If any of the expiry times has passed since the last log entry, a new entry records that.
func SearchBarrier(s katakv.Slot, expiries ...int64) command.Operation {
	args := [][]byte{barrierName, syntax.Number(s)}
	for _, at := range expiries {
		args = append(args, syntax.Number(uint64(at)))
	}
	return command.Operation{Spec: barrierSpec, Args: args}
}
