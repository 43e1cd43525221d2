package txn

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// Retention is how long a shard keeps in mind that a transaction was aborted, or that its part was refused,
// by the shard's clock.
const Retention = 2 * command.NodeRetention

// AnswerTime is for how long a coordinator may answer its client without a logged decision, counted from when it sent
// the first part: the shard's clock may run twice as fast.
const AnswerTime = Retention * 2 / 5

// Step is what a shard is asked to do with a transaction of which it may have a part. Every step may be repeated.
type Step uint8

const (
	// StepAsk asks what the shard has. If it has nothing, it logs that its part is refused from now on, and answers
	// Aborted. Who finishes a transaction asks the anchor first, then the shards that this has listed.
	StepAsk Step = iota + 1
	// StepCommit is for the anchor only. It logs the decision to commit, and applies its own part. If there is another
	// decision already, that counts, and is the answer.
	StepCommit
	// StepAbort is StepCommit for the decision to abort: the anchor drops its part, or refuses it from now on.
	StepAbort
	// StepApply is for the other shards, once the anchor has answered that the transaction is committed. It applies the
	// part if it is there, and unlocks its keys.
	StepApply
	// StepDrop drops the part if it is there, once the anchor has answered that the transaction is aborted.
	StepDrop
	// StepForget deletes the decision at the anchor, or an applied record. Only the coordinator may send it, when all
	// shards have applied their parts, and when it will not ask again.
	StepForget
	// StepForgetOld is StepForget for others who have finished the transaction. The decision stays until it is older
	// than Retention, because the coordinator may still ask.
	StepForgetOld
	// StepApplyEarly is StepApply for a coordinator that has seen all parts logged within AnswerTime, and does not wait
	// for the anchor. The shard keeps an applied record, and answers StepAsk with Committed, until another step implies
	// that the anchor has decided. It needs feature level 12.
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

// ParseStep parses the arguments of [StepOf].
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
	// Logged means that the shard has its part, and no decision.
	Logged
	// Committed is the decision to commit.
	Committed
	// Aborted is the decision to abort. From a shard other than the anchor it means that its part is
	// refused.
	Aborted
)

// State is a leader's answer to a step.
type State struct {
	Outcome Outcome
	// Slots are the first slots of all shards of the transaction, if the anchor answers, and has the part or the
	// decision to commit.
	Slots []katakv.Slot
}

// Reply returns the state as a reply.
func (s *State) Reply() command.Reply {
	var slots []byte
	for _, n := range s.Slots {
		slots = binary.BigEndian.AppendUint16(slots, uint16(n))
	}
	return command.Reply{
		Kind: command.ReplyArray, Array: []command.Reply{command.IntReply(int64(s.Outcome)), command.BulkReply(slots)},
	}
}

// DecodeState decodes the reply to a step. Any other reply is an error that wraps [command.ErrMalformed].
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
	FeatureLevel: feature.CrossShardTransactions,
	Options: func(args [][]byte) *katakv.Error {
		_, _, _, err := ParseStep(args)
		return err
	},
	Exec: func(tx command.Tx, args [][]byte) command.Reply {
		id, s, step, err := ParseStep(args)
		if err != nil {
			return command.ErrorReply(err)
		}
		return tx.(Shard).StepTransaction(id, s, step)
	},
}

var _ = Commands.AddInternal(stepSpec)
