package txn

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Retention is how long, by its own clock, a shard remembers that a transaction was aborted or that it must refuse the
// transaction's prepare.
const Retention = 2 * command.NodeRetention

// AnswerTime is for how long after sending the prepares a coordinator may answer its client without a logged decision.
// Later, a shard may have forgotten a refusal and logged the delayed prepare of an aborted transaction. It is less than
// half of Retention because the shard's clock may run twice as fast.
const AnswerTime = Retention * 2 / 5

// Step is what a shard is asked to do with a transaction after the prepares. Every step may be repeated.
type Step uint8

const (
	// StepAsk asks for the shard's state of the transaction. A shard that has none logs that it refuses the prepare
	// from now on, and answers Aborted. A node that takes over a transaction asks the primary participant first, and
	// then the participants that the primary lists.
	StepAsk Step = iota + 1
	// StepCommit is for the primary only. It logs the decision to commit, and applies its own writes. If it has logged
	// a decision before, that one stands, and is the answer.
	StepCommit
	// StepAbort is StepCommit for the decision to abort: the primary unlocks its keys, and refuses a late prepare.
	StepAbort
	// StepApply is for the other participants, once the primary has answered that the transaction is committed. A
	// participant that is still prepared applies its writes and unlocks its keys.
	StepApply
	// StepDrop discards a prepared participant and unlocks its keys, once the transaction can no longer commit.
	StepDrop
	// StepForget deletes the primary's decision, or an applied record. Only the coordinator may send it, when all
	// participants have applied their writes and it will not ask again.
	StepForget
	// StepForgetOld is StepForget for others who have finished the transaction. The decision stays until it is older
	// than Retention, because the coordinator may still ask.
	StepForgetOld
	// StepApplyEarly is StepApply for a coordinator that has seen all participants logged within AnswerTime, and does
	// not wait for the primary. The shard keeps an applied record, and answers StepAsk with Committed, until another
	// step implies that the primary has decided.
	StepApplyEarly

	lastStep = StepApplyEarly
)

// StepOf returns the operation that asks a shard for a step. Its reply is that of [DecodeState].
func StepOf(id ID, s katakv.Slot, step Step) command.Operation {
	return command.New(stepSpec.Name, syntax.Number(s), syntax.Number(id.Node), syntax.Number(id.Number),
		syntax.Number(uint64(step)))
}

// IsStep reports whether the operation is a step of a transaction.
func IsStep(op *command.Operation) bool { return op.Spec == stepSpec }

// ParseStep decodes and validates the arguments of [StepOf]: slot, coordinator node, transaction number and step. A
// step is a request to a shard after the prepares of a cross-shard transaction, such as commit or abort.
func ParseStep(args [][]byte) (id ID, s katakv.Slot, step Step, err *katakv.Error) {
	var n [4]int64
	for i := range n {
		var ok bool
		if n[i], ok = syntax.ParseInt(args[1+i]); !ok || n[i] < 0 {
			return id, 0, 0, errNoStep
		}
	}
	if n[0] >= katakv.SlotCount || n[3] < int64(StepAsk) || n[3] > int64(lastStep) {
		return id, 0, 0, errNoStep
	}
	return ID{Node: katakv.NodeID(n[1]), Number: uint64(n[2])}, katakv.Slot(n[0]), Step(n[3]), nil
}

var errNoStep = syntax.Invalidf("malformed transaction step")

// Outcome says what a shard knows of a transaction after a step.
type Outcome uint8

const (
	// Unknown means that the shard has nothing of it: it has been finished, and was forgotten.
	Unknown Outcome = iota
	// Logged means that the participant is prepared, and has no decision.
	Logged
	// Committed is the decision to commit.
	Committed
	// Aborted is the decision to abort. From a participant other than the primary it means that it refuses the prepare.
	Aborted
)

// State is a leader's answer to a step.
type State struct {
	Outcome Outcome
	// Slots are the first slots of all participants. The primary lists them while it is prepared or has the decision to
	// commit.
	Slots []katakv.Slot
}

// Reply encodes a shard's answer to a transaction step: an array of the outcome and a string with the participants'
// slots, two bytes each. [DecodeState] is the inverse.
func (s *State) Reply() command.Reply {
	var slots []byte
	for _, n := range s.Slots {
		slots = binary.BigEndian.AppendUint16(slots, uint16(n))
	}
	return command.Reply{
		Kind: command.ReplyArray, Array: []command.Reply{command.IntReply(int64(s.Outcome)), command.BulkReply(slots)},
	}
}

// DecodeState decodes a shard's reply to a step of a cross-shard transaction, such as commit or abort; see
// [State.Reply]. Any other reply is an error that wraps [command.ErrMalformed].
func DecodeState(r *command.Reply) (s State, err error) {
	a := r.Array
	if r.Kind != command.ReplyArray || len(a) != 2 || a[0].Kind != command.ReplyInt || a[0].Int < 0 ||
		a[0].Int > int64(Aborted) || len(a[1].Bulk)%2 != 0 {
		return s, command.Malformed("reply of kind %d is no state of a transaction", r.Kind)
	}
	s.Outcome = Outcome(a[0].Int)
	for b := a[1].Bulk; len(b) > 0; b = b[2:] {
		n := katakv.Slot(binary.BigEndian.Uint16(b))
		if n >= katakv.SlotCount {
			return State{}, command.Malformed("slot %d of a transaction", n)
		}
		s.Slots = append(s.Slots, n)
	}
	return s, nil
}

var stepSpec = &command.Spec{
	Name: "transactionstep", Bookkeeping: true, Arity: 5, Flags: command.SpecWrite, Target: command.TargetSlot,
	Options: func(args [][]byte) *katakv.Error {
		_, _, _, err := ParseStep(args)
		return err
	},
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		id, s, step, err := ParseStep(args)
		if err != nil {
			return command.ErrorReply(err)
		}
		return tx.Internode().(Shard).StepTransaction(id, s, step)
	},
}

var _ = Commands.AddInternal(stepSpec)
