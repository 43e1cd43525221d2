package internode

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/syntax"
)

// StandbyStepKind says what a [StandbyStep] does.
type StandbyStepKind uint8

// The kinds of steps. Clusters send these numbers to each other.
const (
	// StandbyPatch applies the encoded [patch.Patch] in Data.
	StandbyPatch StandbyStepKind = iota + 1
	// StandbyBeginCopy starts a base copy of Slots: the keys that are there count as stale until they are written.
	StandbyBeginCopy
	// StandbyEndCopy deletes the keys in Slots that are still stale. Data is the highest database that was copied,
	// besides [slot.Indexes].
	StandbyEndCopy
)

// standbyJoined is added to the kind of a step that is Joined.
const standbyJoined = 0x80

// StandbyStep is one change that a primary cluster sends to its standby. A batch is a sequence of encoded steps:
//
//	kind (1 B, plus 0x80 if joined), first slot (u16), last slot (u16), length of data (uvarint), data
type StandbyStep struct {
	Kind StandbyStepKind
	// Joined is set if the step comes from the same log entry as the one before it.
	Joined bool
	// Slots are those that the step may change. Every shard with one of them applies its share.
	Slots slot.Range
	Data  []byte
}

// Append encodes a step, one change that a primary cluster sends to its standby, at the end of a batch. The high bit of
// the kind marks a step that comes from the same log entry as the one before it.
func (s *StandbyStep) Append(batch []byte) []byte {
	kind := byte(s.Kind)
	if s.Joined {
		kind |= standbyJoined
	}
	batch = binary.BigEndian.AppendUint16(append(batch, kind), uint16(s.Slots.First))
	return command.AppendBytes(binary.BigEndian.AppendUint16(batch, uint16(s.Slots.Last)), s.Data)
}

// TakeStandbyStep decodes the first step of a batch of changes that a primary cluster has sent to its standby, and
// returns the rest. The step aliases the batch. The data of a StandbyEndCopy must be one byte, a database number.
// Errors wrap [command.ErrMalformed].
func TakeStandbyStep(batch []byte) (s StandbyStep, rest []byte, err error) {
	const headBytes = 5
	if len(batch) < headBytes {
		return s, nil, command.Malformed("replication step in %d bytes", len(batch))
	}
	s.Kind, s.Joined = StandbyStepKind(batch[0]&^standbyJoined), batch[0]&standbyJoined != 0
	s.Slots.First = katakv.Slot(binary.BigEndian.Uint16(batch[1:]))
	s.Slots.Last = katakv.Slot(binary.BigEndian.Uint16(batch[3:]))
	var whole bool
	s.Data, rest, whole = command.TakeBytes(batch[headBytes:], len(batch))
	if !whole || !s.Slots.Valid() || s.Kind < StandbyPatch || s.Kind > StandbyEndCopy ||
		s.Kind == StandbyEndCopy && len(s.Data) != 1 {
		return s, nil, command.Malformed("replication step of kind %d for slots %v", s.Kind, s.Slots)
	}
	return s, rest, nil
}

// StandbyPosition is the last step that a shard of a standby has applied. Batches are numbered from 1 and never reuse a
// number. Steps are numbered from 1 within their batch.
type StandbyPosition struct{ Batch, Step uint64 }

// Before reports whether p is earlier than q.
func (p StandbyPosition) Before(q StandbyPosition) bool {
	return p.Batch < q.Batch || p.Batch == q.Batch && p.Step < q.Step
}

// StandbyApply asks a shard to apply its share of a batch. The shard skips steps at or before its position, and stores
// the new position in the same log entry, so a request may be repeated or arrive late. It may stop early.
//
// A shard whose slots are not exactly Slots changes nothing. Neither does a request for batch 0.
type StandbyApply struct {
	Slots slot.Range
	Batch uint64
	// Promote ends replication in the shard: it deletes expired keys again.
	Promote bool
	// Steps holds, for each step, its number in the batch (uvarint) and the encoded step. See [StandbyApply.Add].
	Steps []byte
}

// Add appends a step with its number in the batch. Numbers must ascend.
func (a *StandbyApply) Add(number uint64, step *StandbyStep) {
	a.Steps = step.Append(binary.AppendUvarint(a.Steps, number))
}

// Take removes the first step, a change from the primary cluster, from a request to a standby's shard. It also returns
// the step's number in its batch, by which the shard skips steps that it has applied. Errors wrap
// [command.ErrMalformed].
func (a *StandbyApply) Take() (number uint64, step StandbyStep, err error) {
	number, rest, ok := command.TakeUvarint(a.Steps)
	if !ok {
		return 0, step, command.Malformed("replication step without a number")
	}
	step, a.Steps, err = TakeStandbyStep(rest)
	return number, step, err
}

// Operation encodes a primary cluster's changes as an operation for the standby's shard with the first slot. Its reply
// is a [StandbyApplied]. Promote ends replication in the shard. The operation is marked as Internal, so that it is
// accepted while clients' writes are refused.
func (a *StandbyApply) Operation() command.Operation {
	promote := uint64(0)
	if a.Promote {
		promote = 1
	}
	args := [][]byte{
		syntax.Number(a.Slots.First), syntax.Number(a.Slots.Last), syntax.Number(a.Batch), syntax.Number(promote),
	}
	// The patch of the largest value is longer than one argument may be.
	op := command.New("standbyapply", slices.AppendSeq(args, slices.Chunk(a.Steps, katakv.MaxValueBytes))...)
	op.Internal = true
	return op
}

// StandbyApplied is a shard's answer to a [StandbyApply].
type StandbyApplied struct {
	Slots    slot.Range
	Position StandbyPosition
}

// Reply returns the answer as a reply.
func (a StandbyApplied) Reply() command.Reply {
	r := command.SlotRangeReply(&a.Slots)
	r.Array = append(r.Array, command.IntReply(int64(a.Position.Batch)), command.IntReply(int64(a.Position.Step)))
	return r
}

// DecodeStandbyApplied decodes the reply to a [StandbyApply]. The error is the reply's own, or wraps
// [command.ErrMalformed].
func DecodeStandbyApplied(r *command.Reply) (StandbyApplied, error) {
	if r.Kind == command.ReplyError {
		return StandbyApplied{}, r.Err
	}
	if r.Kind != command.ReplyArray || len(r.Array) != 4 {
		return StandbyApplied{}, command.Malformed("reply of kind %d has no replication position", r.Kind)
	}
	head := command.Reply{Kind: command.ReplyArray, Array: r.Array[:2]}
	slots, err := head.SlotRange()
	return StandbyApplied{slots, StandbyPosition{uint64(r.Array[2].Int), uint64(r.Array[3].Int)}}, err
}

// StandbyShard is a [command.Tx.Internode] that can apply the changes of a primary cluster.
type StandbyShard interface {
	ApplyStandby(a StandbyApply) command.Reply
}

// checkStandbyApply validates the arguments of a [StandbyApply.Operation]: the first and last slot, the batch number
// and the promote flag. The encoded steps that follow are decoded only when they are applied.
func checkStandbyApply(args [][]byte) *katakv.Error {
	for _, arg := range args[3:5] {
		if n, ok := syntax.ParseInt(arg); !ok || n < 0 {
			return syntax.ErrNotInteger
		}
	}
	if err := syntax.CheckSlot(1)(args); err != nil {
		return err
	}
	return syntax.CheckSlot(2)(args)
}

// standbyApply decodes a [StandbyApply.Operation], and lets the standby's shard apply the primary cluster's changes in
// it. The steps may be longer than one argument may be, so they arrive in chunks and are joined again.
func standbyApply(tx command.Tx, args [][]byte) command.Reply {
	shard, ok := tx.Internode().(StandbyShard)
	if !ok {
		return command.ErrorReply(syntax.ErrSyntax)
	}
	var n [5]int64
	for i := 1; i < len(n); i++ {
		n[i], _ = syntax.ParseInt(args[i])
	}
	return shard.ApplyStandby(StandbyApply{
		Slots: slot.Range{First: katakv.Slot(n[1]), Last: katakv.Slot(n[2])}, Batch: uint64(n[3]), Promote: n[4] != 0,
		Steps: bytes.Join(args[len(n):], nil),
	})
}

// StandbyRecord is a string in the database [slot.Followed]. An empty Value deletes it.
type StandbyRecord struct{ Key, Value []byte }

// StandbyStore returns the compare-and-swap with which a standby cluster saves its replication state, in the internal
// database [slot.Followed]. It writes records if the record guard.Key still has guard.Value. Its reply is 1, or 0 if
// nothing was written. It is marked as Internal, so that it is accepted while clients' writes are refused. Values may
// exceed the cluster's limit for those of clients.
func StandbyStore(guard StandbyRecord, records []StandbyRecord) command.Operation {
	args := [][]byte{guard.Key, guard.Value}
	for _, r := range records {
		args = append(args, r.Key, r.Value)
	}
	op := command.New("standbystore", args...)
	op.DB, op.Internal = slot.Followed, true
	return op
}

// standbyStore executes [StandbyStore], the compare-and-swap with which a standby cluster saves its replication state.
// If the key args[1] holds args[2], it writes the remaining pairs of key and value and returns 1. Otherwise another
// writer was first, and it returns 0. An empty value means an absent key, both in the comparison and in the writes.
func standbyStore(tx command.Tx, args [][]byte) command.Reply {
	var guard []byte
	if info := tx.Find(args[1]); info.Found() {
		guard = tx.Read(args[1], 0, info.Size)
	}
	if !bytes.Equal(guard, args[2]) {
		return command.IntReply(0)
	}
	for record := range slices.Chunk(args[3:], 2) {
		if len(record[1]) > 0 {
			tx.Set(record[0], record[1], 0)
		} else if tx.Exists(record[0]) {
			tx.Delete(record[0])
		}
	}
	return command.IntReply(1)
}

var _ = Commands.AddInternal(&command.Spec{
	Name: "standbyapply", Arity: -5, Flags: command.SpecWrite, Target: command.TargetSlot,
	Options: checkStandbyApply, Exec: standbyApply,
}, &command.Spec{
	Name: "standbystore", Arity: -3, Flags: command.SpecWrite, Target: command.TargetDatabase,
	Options: func(args [][]byte) *katakv.Error {
		if len(args)%2 == 0 {
			return syntax.ErrSyntax
		}
		return nil
	},
	Exec: standbyStore,
})
