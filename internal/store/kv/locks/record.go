package locks

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// What a shard stores of transactions over several slots lies under 't' keys: first the slot, then the kind of record.
//
//	't' slot(u16) 1 node(u64) number(u64)    the decision that this transaction is committed; see Decision
//	't' slot(u16) 2 node(u64) number(u64)    a participant that is neither applied nor dropped yet; see Prepared
//
// That a transaction was aborted, or that its participant is refused, is kept like a remembered request: see AbortedID.
// [layout.Meta.Transactions] counts prepared participants and decisions.
const (
	SubDecision = 1
	SubPrepared = 2

	transactionKeyBytes = layout.SlotKeyBytes + 1 + 16
)

// TransactionKey returns the key of a transaction's prepared participant or decision in a slot.
func TransactionKey(sub byte, s katakv.Slot, id txn.ID) []byte {
	key := layout.AppendSlotKey(make([]byte, 0, transactionKeyBytes), layout.PrefixTransaction, 0, s)
	return appendTransactionID(append(key, sub), id)
}

// SplitTransactionKey decodes the result of TransactionKey.
func SplitTransactionKey(key []byte) (katakv.Slot, txn.ID) {
	id := key[layout.SlotKeyBytes+1:]
	return layout.SlotOf(key), txn.ID{
		Node: katakv.NodeID(binary.BigEndian.Uint64(id)), Number: binary.BigEndian.Uint64(id[8:]),
	}
}

// IsPreparedKey reports whether an engine key is that of a prepared participant.
func IsPreparedKey(k []byte) bool {
	return IsTransactionKey(k) && k[layout.SlotKeyBytes] == SubPrepared
}

func appendTransactionID(dst []byte, id txn.ID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(id.Node)), id.Number)
}

// Trial holds the inputs of a participant's trial run, in which its commands are executed for their replies and then
// rolled back. After the commit they are executed again with the same inputs, so the writes match the replies,
// including the revisions in them.
type Trial struct {
	Index    katakv.Index
	Position int // of the first write in the entry
	Time     int64
	Random   uint64 // state of the generator
	MaxValue int    // the limit for the size of values
	Bloom    placement.BloomDefaults
	// Levels are the feature levels at which the trial may have run. Levels change the results of some commands.
	Levels Levels
	// Receivers has the number of subscribers for each message that a script has published, in order.
	Receivers []int
}

// Levels is a range of feature levels. A trial has one level, but releases up to 0.9.0 did not store which.
type Levels struct{ Oldest, Newest katakv.FeatureLevel }

// These levels bound that of a trial whose stored record does not name it.
const (
	// trialMarkLevel and bloomMarkLevel are the levels from which records have trialLevelMark and bloomMark.
	trialMarkLevel, bloomMarkLevel katakv.FeatureLevel = 12, 16
	// lastUnstoredLevel is the highest feature level of the releases that did not store the level of a trial.
	lastUnstoredLevel katakv.FeatureLevel = 16
)

// UpTo returns the range without the levels above a leader's present one. It keeps at least the oldest, which the
// cluster has reached even if that leader does not know it yet.
func (l Levels) UpTo(present katakv.FeatureLevel) Levels {
	return Levels{Oldest: l.Oldest, Newest: max(l.Oldest, min(l.Newest, present))}
}

// levelsOf decodes the levels of a trial from its stored count of changes.
func levelsOf(changes uint64) Levels {
	level := katakv.FeatureLevel(uint8(changes >> levelShift))
	switch {
	case level != 0:
		return Levels{level, level}
	case changes&bloomMark != 0:
		return Levels{bloomMarkLevel, lastUnstoredLevel}
	case changes&trialLevelMark != 0:
		return Levels{trialMarkLevel, lastUnstoredLevel}
	}
	return Levels{layout.LevelTransactions, trialMarkLevel - 1}
}

// Prepared is the stored record of a prepared participant:
//
//	version(1 B, 1)
//	index, position, time, random, max value, primary, changes, repeats, first slot, last slot, databases (uvarints)
//	number of locked keys (uvarint), the hash of each (u32)
//	with bloomMark: the bits of the error rate, the initial size, and the expansion plus 1 (uvarints)
//	with receiversMark: the number of messages, and the receivers of each (uvarints)
//	operation, see package command
//
// The high bits of changes hold trialLevelMark, bloomMark, receiversMark and the feature level of the trial.
type Prepared struct {
	Trial
	Primary katakv.Slot
	// Changes counts the writes and events of the trial. A participant without any need not be executed again.
	Changes int
	Lock    *Lock
	// operation is the encoded operation of the participant.
	operation []byte
	// decoded and participant are set by the first call of [Prepared.Participant].
	decoded     *command.Operation
	participant *txn.Participant
}

const (
	preparedVersion = 1
	// trialLevelMark is the bit of a nonzero stored count of changes which says that the trial had reached
	// trialMarkLevel. No count reaches it.
	trialLevelMark = 1 << 34
	// bloomMark is the bit of that count which says that [Trial.Bloom] is stored. It is left out if it is zero.
	bloomMark = 1 << 35
	// levelShift is the position of the byte in a nonzero count that holds the feature level of the trial.
	levelShift = 36
	// receiversMark is the bit above that byte which says that [Trial.Receivers] is stored.
	receiversMark = 1 << 44
)

// Encode returns the record that a shard stores when it prepares its participant of a cross-shard transaction. The
// record has the inputs of the trial run, the lock, and the prepare operation op with the commands. From it, any later
// leader can restore the lock, and execute the commands with the same results after the commit.
func (p *Prepared) Encode(op *command.Operation) []byte {
	l, changes := p.Lock, uint64(p.Changes)
	// The level is in high bits of the count, which keeps the format readable for older programs. They only compare the
	// count with zero, so zero must stay zero.
	if changes > 0 && p.Levels.Oldest >= trialMarkLevel {
		changes |= trialLevelMark
	}
	if changes > 0 && p.Levels.Oldest == p.Levels.Newest {
		changes |= uint64(p.Levels.Oldest) << levelShift
	}
	if p.Bloom != (placement.BloomDefaults{}) {
		changes |= bloomMark
	}
	if changes > 0 && len(p.Receivers) > 0 {
		changes |= receiversMark
	}
	data := append(make([]byte, 0, 64+4*len(l.keys)+op.Bytes()), preparedVersion)
	data = layout.AppendUvarints(data,
		uint64(p.Index), uint64(p.Position), uint64(p.Time), p.Random, uint64(p.MaxValue), uint64(p.Primary),
		changes, l.Repeats, uint64(l.Slots.First), uint64(l.Slots.Last), uint64(l.databases),
		uint64(len(l.keys)))
	for _, hash := range l.keys {
		data = binary.BigEndian.AppendUint32(data, hash)
	}
	if changes&bloomMark != 0 {
		data = layout.AppendUvarints(data,
			math.Float64bits(float64(p.Bloom.ErrorRate)), uint64(p.Bloom.InitialSize), uint64(p.Bloom.Expansion+1))
	}
	if changes&receiversMark != 0 {
		data = binary.AppendUvarint(data, uint64(len(p.Receivers)))
		for _, n := range p.Receivers {
			data = binary.AppendUvarint(data, uint64(n))
		}
	}
	return command.AppendOperation(data, op)
}

var errPreparedFormat = errors.New("unknown format of a prepared transaction: upgrade this node")

// DecodePrepared decodes the stored record of a prepared participant of a cross-shard transaction, including its lock.
// key is the record's engine key, which holds the slot and the transaction id. The operation stays encoded until
// [Prepared.Participant] is called. Only the operation aliases data, so the lock may be kept.
func DecodePrepared(key, data []byte) (p Prepared, err error) {
	if !IsPreparedKey(key) || len(data) == 0 || data[0] != preparedVersion {
		return p, errPreparedFormat
	}
	const any64, lastSlot = 1<<64 - 1, katakv.SlotCount - 1
	r := codec.Decoder{Data: data[1:]}
	p.Index, p.Position = katakv.Index(r.Uvarint(any64)), int(r.Uvarint(layout.MaxPosition))
	p.Time, p.Random = int64(r.Uvarint(layout.MaxStamp)), r.Uvarint(any64)
	p.MaxValue, p.Primary = int(r.Uvarint(katakv.MaxValueBytes)), katakv.Slot(r.Uvarint(lastSlot))
	changes := r.Uvarint(1 << 62)
	p.Changes, p.Levels = int(changes&(trialLevelMark-1)), levelsOf(changes)
	l := &Lock{Index: p.Index, Repeats: r.Uvarint(any64)}
	l.Home, l.Holder = SplitTransactionKey(key)
	l.Slots = slot.Range{First: katakv.Slot(r.Uvarint(lastSlot)), Last: katakv.Slot(r.Uvarint(lastSlot))}
	l.databases = uint32(r.Uvarint(1<<32 - 1))
	hashes := r.Take(4 * r.Uvarint(uint64(len(data))))
	if changes&bloomMark != 0 {
		p.Bloom.ErrorRate = placement.BloomErrorRate(math.Float64frombits(r.Uvarint(any64)))
		p.Bloom.InitialSize = placement.BloomInitialSize(r.Uvarint(math.MaxInt32))
		p.Bloom.Expansion = placement.BloomExpansion(r.Uvarint(math.MaxInt32)) - 1
	}
	if changes&receiversMark != 0 {
		p.Receivers = make([]int, r.Uvarint(uint64(len(data))))
		for i := range p.Receivers {
			p.Receivers[i] = int(r.Uvarint(math.MaxInt))
		}
	}
	if r.Failed {
		return p, errPreparedFormat
	}
	l.keys = make([]uint32, len(hashes)/4)
	for i := range l.keys {
		l.keys[i] = binary.BigEndian.Uint32(hashes[4*i:])
	}
	p.Lock, p.operation = l, r.Data
	return p, nil
}

// Participant decodes the stored prepare operation, and parses it into the participant with its commands. The shard
// needs those to execute the participant once the transaction has committed.
func (p *Prepared) Participant() (*command.Operation, *txn.Participant, error) {
	if p.participant != nil {
		return p.decoded, p.participant, nil
	}
	op, participant, err := txn.DecodePrepare(p.operation)
	if err != nil {
		return nil, nil, errors.Join(errPreparedFormat, err)
	}
	p.decoded, p.participant = op, participant
	return op, participant, nil
}

// Decision is the value under the key of a decision: when it was made, by the shard's clock, and all slots of the
// transaction. A participant that is applied without waiting for the primary participant's decision stores an applied
// record: a Decision that lists only the primary's slot.
//
//	clock(u64) { slot(u16) }
type Decision struct {
	Clock int64
	Slots []katakv.Slot
}

// Primary returns the slot of the transaction's primary participant. stored is the slot in which d is stored. An
// applied record lists only the primary's slot. A decision is stored by the primary itself; if it lists only one slot,
// that is the primary's too.
func (d *Decision) Primary(stored katakv.Slot) katakv.Slot {
	if len(d.Slots) == 1 {
		return d.Slots[0]
	}
	return stored
}

// Encode returns the stored form.
func (d *Decision) Encode() []byte {
	data := binary.BigEndian.AppendUint64(nil, uint64(d.Clock))
	for _, s := range d.Slots {
		data = binary.BigEndian.AppendUint16(data, uint16(s))
	}
	return data
}

// DecodeDecision decodes the result of [Decision.Encode].
func DecodeDecision(data []byte) (d Decision, err error) {
	if len(data) < 8 || len(data)%2 != 0 {
		return d, fmt.Errorf("malformed transaction decision of %d bytes", len(data))
	}
	d.Clock = int64(binary.BigEndian.Uint64(data))
	for data = data[8:]; len(data) > 0; data = data[2:] {
		d.Slots = append(d.Slots, katakv.Slot(binary.BigEndian.Uint16(data)))
	}
	return d, nil
}

// AbortedID returns the request id under which a slot remembers that a transaction was aborted, or that its participant
// is refused.
func AbortedID(s katakv.Slot, id txn.ID) layout.RequestID {
	return layout.RequestID{Slot: s, ID: appendTransactionID([]byte("\x00aborted"), id)}
}

// TransactionsIn returns how many prepared participants and commit decisions the engine holds for some slots. Splits
// and recovery use it to recompute [layout.Meta.Transactions].
func TransactionsIn(r engine.Reader, slots slot.Range) (n int64, err error) {
	err = r.Scan(layout.SlotSpan(layout.PrefixTransaction, slots), func(_, _ []byte) bool {
		n++
		return true
	})
	if err != nil {
		return 0, fmt.Errorf("count the transactions of slots %v: %w", slots, err)
	}
	return n, nil
}
