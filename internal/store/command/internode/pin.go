package internode

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// A pin is a state of a shard that its leader keeps for later reads. The pins of several shards form the snapshot of a
// listing: see package pinning. Searches use only the hold of this protocol: see package gather.

const (
	// PinLife is how long a leader keeps a pin that is neither read nor confirmed.
	PinLife = 30 * time.Second
	// MaxPinHold bounds [PinStep.Hold]. A write that waits this long is still proposed within its deadline.
	MaxPinHold = time.Second
)

// ErrPinLost answers a read whose pin the leader does not have.
var ErrPinLost = katakv.Errorf(katakv.CodeTryAgain, "the listing has lost its snapshot, as after a failover: retry")

// IsPinLost reports whether err, which may be nil or come from another node, is [ErrPinLost].
func IsPinLost(err *katakv.Error) bool { return err != nil && err.Message == ErrPinLost.Message }

// PinAction is what a [PinStep] asks of a leader.
type PinAction uint8

// The actions, in the order of their use.
const (
	// TakePin pins the applied state, unless a participant is prepared there. [DecodePinned] decodes the reply.
	TakePin PinAction = iota + 1
	// ConfirmPin ends the hold, and renews the pin. The reply is a [PinVerdict].
	ConfirmPin
	// ReadPin executes the read of [PinStep.Reading] on the pinned state.
	ReadPin
	// ReleasePin ends the hold, and drops the pin.
	ReleasePin

	// HoldParticipants refuses participants, and replies like TakePin once none is prepared. It pins nothing, and
	// delays no other write.
	HoldParticipants
	// LeaveHold says that a search has taken its view. The last one ends the hold.
	LeaveHold
	// AwaitHold replies once the hold has ended.
	AwaitHold
)

// PinVerdict says whether a shard still has its pinned state.
type PinVerdict int64

// The verdicts.
const (
	PinOutdated PinVerdict = iota
	PinCurrent
	// PinCurrentByHold says that the state is current, and that the hold has delayed other requests.
	PinCurrentByHold
)

// PinStep is a request about a pin. It is a strong read.
type PinStep struct {
	Action PinAction
	// Slot names the shard. ID names the pin there.
	Slot katakv.Slot
	ID   uint64
	// Hold makes TakePin delay writes and refuse participants until ConfirmPin, but at most for this long.
	Hold time.Duration
	// Searches is the number of LeaveHold steps that end a HoldParticipants before Hold has passed.
	Searches uint32
	// Counted has a bit for each database whose keys will be counted, for TakePin.
	Counted uint32
	// Index is that of the pinned state, and Time the time by which ReadPin treats keys as expired.
	Index katakv.Index
	Time  int64
}

// pinHeadArgs is the number of arguments before the read of a ReadPin: the name, the slot and the binary head.
const pinHeadArgs = 3

var pinSpec = &command.Spec{
	Name: "pinstep", Arity: -pinHeadArgs, Flags: command.SpecReadOnly | command.SpecCountsKeys,
	Target: command.TargetSlot, Options: syntax.CheckSlot(1),
	Exec: func(command.Tx, [][]byte) command.Reply { return command.ErrorReply(errMalformedPinStep) },
}

var _ = Commands.AddInternal(pinSpec)

var (
	pinName             = []byte(pinSpec.Name)
	errMalformedPinStep = katakv.Errorf(katakv.CodeInternal, "a request for a pinned state is malformed")
)

// Operation encodes the step. It must be the only operation of its batch for the shard.
func (s PinStep) Operation() command.Operation {
	var head []byte
	for _, n := range [...]uint64{
		uint64(s.Action), s.ID, uint64(s.Hold), uint64(s.Searches), uint64(s.Counted), uint64(s.Index), uint64(s.Time),
	} {
		head = binary.AppendUvarint(head, n)
	}
	return command.Operation{Spec: pinSpec, Args: [][]byte{pinName, syntax.Number(s.Slot), head}}
}

// Reading encodes a ReadPin of an operation that counts or lists keys. The reads of a batch must use the same pin.
func (s PinStep) Reading(read command.Operation) command.Operation {
	s.Action = ReadPin
	op := s.Operation()
	op.DB, op.Args = read.DB, slices.Concat(op.Args, read.Args)
	return op
}

// IsPinStep reports whether a [PinStep] has made the operation.
func IsPinStep(op *command.Operation) bool { return op.Spec == pinSpec }

// PinStepOf decodes a step. It returns false for a malformed one, and for other operations.
func PinStepOf(op *command.Operation) (s PinStep, ok bool) {
	if !IsPinStep(op) {
		return s, false
	}
	d := codec.Decoder{Data: op.Args[2]}
	s.Slot = op.Slot()
	s.Action = PinAction(d.Uvarint(uint64(AwaitHold)))
	s.ID = d.Uint64()
	s.Hold = time.Duration(d.Uvarint(uint64(MaxPinHold)))
	s.Searches = uint32(d.Uvarint(math.MaxUint32))
	s.Counted = uint32(d.Uvarint(math.MaxUint32))
	s.Index = katakv.Index(d.Uint64())
	s.Time = int64(d.Uvarint(math.MaxInt64))
	return s, !d.Failed && s.Action != 0
}

// PinnedRead returns the read inside the result of [PinStep.Reading]. It returns false unless that is a valid read of
// a range of slots.
func PinnedRead(op *command.Operation) (read command.Operation, ok bool) {
	if !IsPinStep(op) || len(op.Args) == pinHeadArgs {
		return read, false
	}
	args := op.Args[pinHeadArgs:]
	spec, err := command.ResolveInternal(args)
	if err != nil {
		return read, false
	}
	read = command.Operation{Spec: spec, DB: op.DB, Args: args}
	return read, spec.Target == command.TargetSlot && !read.Writes() && read.CheckOptions() == nil
}

// Pinned is the reply to TakePin.
type Pinned struct {
	Slots slot.Range
	// Index is that of the pinned state, or zero if nothing was pinned. Time is the shard's time at that moment.
	Index katakv.Index
	Time  int64
}

// Reply encodes p.
func (p Pinned) Reply() command.Reply {
	return command.Reply{Kind: command.ReplyArray, Array: []command.Reply{
		command.SlotRangeReply(&p.Slots), command.IntReply(int64(p.Index)), command.IntReply(p.Time),
	}}
}

// DecodePinned decodes the reply to TakePin, or returns its error.
func DecodePinned(r *command.Reply) (Pinned, *katakv.Error) {
	if r.Err != nil {
		return Pinned{}, r.Err
	}
	if len(r.Array) != 3 {
		return Pinned{}, errMalformedPinStep
	}
	slots, err := r.Array[0].SlotRange()
	if err != nil {
		return Pinned{}, errMalformedPinStep
	}
	return Pinned{Slots: slots, Index: katakv.Index(r.Array[1].Int), Time: r.Array[2].Int}, nil
}
