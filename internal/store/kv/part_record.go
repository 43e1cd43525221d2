package kv

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// What a shard stores of transactions over several slots lies under 't' keys: first the slot, then the kind of record.
//
//	't' slot(u16) 1 node(u64) number(u64)    the decision that this transaction is committed, at its anchor
//	't' slot(u16) 2 node(u64) number(u64)    a part that was logged and is neither applied nor dropped
//
// That a transaction was aborted, or that its part is refused, is kept like a remembered request: see abortedID.
// [Meta.Transactions] counts parts and decisions.
const (
	subDecision = 1
	subPart     = 2

	transactionKeyBytes = layout.SlotKeyBytes + 1 + 16
)

// transactionKey returns the key of a transaction's part or decision in a slot.
func transactionKey(sub byte, s katakv.Slot, id txn.ID) []byte {
	key := layout.AppendSlotKey(make([]byte, 0, transactionKeyBytes), layout.PrefixTransaction, 0, s)
	return appendTransactionID(append(key, sub), id)
}

// splitTransactionKey decodes the result of transactionKey.
func splitTransactionKey(key []byte) (katakv.Slot, txn.ID) {
	id := key[layout.SlotKeyBytes+1:]
	return layout.SlotOf(key), txn.ID{
		Node: katakv.NodeID(binary.BigEndian.Uint64(id)), Number: binary.BigEndian.Uint64(id[8:]),
	}
}

// isPreparedKey reports whether an engine key is that of a transaction's part.
func isPreparedKey(key []byte) bool {
	return key[0] == layout.PrefixTransaction && len(key) == transactionKeyBytes && key[layout.SlotKeyBytes] == subPart
}

func appendTransactionID(dst []byte, id txn.ID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(id.Node)), id.Number)
}

// trial is the moment at which a part was executed on trial. When the part is applied, it is executed again as if it
// were that moment: so the replies are the same, and so are the revisions in them.
type trial struct {
	index    katakv.Index
	position int // of the first write in the entry
	time     int64
	random   uint64 // state of the generator
	maxValue int    // the limit for the size of values
	// level12 is set if the leader was at feature level 12, which changes the results of some commands.
	level12 bool
}

// featureLevel returns the level at which a leader with the given one repeats the trial.
func (t *trial) featureLevel(present katakv.FeatureLevel) katakv.FeatureLevel {
	if t.level12 {
		return max(present, feature.Level12)
	}
	return min(present, feature.Level12-1)
}

// loggedPart is the value under the key of a part:
//
//	version(1 B, 1)
//	index, position, time, random, max value, anchor, changes, repeats, first slot, last slot, databases (uvarints)
//	number of locked keys (uvarint), the hash of each (u32)
//	operation, see package command
type loggedPart struct {
	trial
	anchor katakv.Slot
	// changes counts the writes and events of the trial. A part without any need not be executed again.
	changes int
	lock    *lock
	// operation is the encoded operation of the part.
	operation []byte
}

const (
	partVersion = 1
	// level12Mark is the bit of a nonzero stored count of changes that holds [trial.level12]. No count reaches it, and
	// older programs only compare the count with zero.
	level12Mark = 1 << 34
)

// encode returns the value of the part with an operation.
func (p *loggedPart) encode(op *command.Operation) []byte {
	l, changes := p.lock, uint64(p.changes)
	if p.level12 && changes > 0 {
		changes |= level12Mark
	}
	data := append(make([]byte, 0, 64+4*len(l.keys)+op.Bytes()), partVersion)
	data = layout.AppendUvarints(data,
		uint64(p.index), uint64(p.position), uint64(p.time), p.random, uint64(p.maxValue), uint64(p.anchor),
		changes, l.repeats, uint64(l.slots.First), uint64(l.slots.Last), uint64(l.databases),
		uint64(len(l.keys)))
	for _, hash := range l.keys {
		data = binary.BigEndian.AppendUint32(data, hash)
	}
	return command.AppendOperation(data, op)
}

var errNoLoggedPart = errors.New("logged part of a transaction that cannot be understood: a newer version wrote it")

// decodeLoggedPart decodes the record of a part. Only the operation aliases data.
func decodeLoggedPart(key, data []byte) (p loggedPart, err error) {
	if !isPreparedKey(key) || len(data) == 0 || data[0] != partVersion {
		return p, errNoLoggedPart
	}
	const any64, lastSlot = 1<<64 - 1, katakv.SlotCount - 1
	r := layout.Decoder{Data: data[1:]}
	p.index, p.position = katakv.Index(r.Uvarint(any64)), int(r.Uvarint(layout.MaxPosition))
	p.time, p.random = int64(r.Uvarint(layout.MaxStamp)), r.Uvarint(any64)
	p.maxValue, p.anchor = int(r.Uvarint(katakv.MaxValueBytes)), katakv.Slot(r.Uvarint(lastSlot))
	changes := r.Uvarint(1 << 62)
	p.changes, p.level12 = int(changes&^level12Mark), changes&level12Mark != 0
	l := &lock{index: p.index, repeats: r.Uvarint(any64)}
	l.home, l.holder = splitTransactionKey(key)
	l.slots = slot.Range{First: katakv.Slot(r.Uvarint(lastSlot)), Last: katakv.Slot(r.Uvarint(lastSlot))}
	l.databases = uint32(r.Uvarint(1<<32 - 1))
	hashes := r.Take(4 * r.Uvarint(uint64(len(data))))
	if r.Failed {
		return p, errNoLoggedPart
	}
	l.keys = make([]uint32, len(hashes)/4)
	for i := range l.keys {
		l.keys[i] = binary.BigEndian.Uint32(hashes[4*i:])
	}
	p.lock, p.operation = l, r.Data
	return p, nil
}

// part decodes the part's operation.
func (p *loggedPart) part() (*command.Operation, *txn.Part, error) {
	op, rest, err := command.DecodeOperation(p.operation)
	if err != nil || len(rest) > 0 {
		return nil, nil, errors.Join(errNoLoggedPart, err)
	}
	part, refusal := txn.ParsePart(op.Args)
	if refusal != nil {
		return nil, nil, refusal
	}
	return &op, part, nil
}

// decision is the value under the key of a decision: when it was made, by the shard's clock, and all slots of the
// transaction.
//
//	clock(u64) { slot(u16) }
type decision struct {
	clock int64
	slots []katakv.Slot
}

func (d *decision) encode() []byte {
	data := binary.BigEndian.AppendUint64(nil, uint64(d.clock))
	for _, s := range d.slots {
		data = binary.BigEndian.AppendUint16(data, uint16(s))
	}
	return data
}

func decodeDecision(data []byte) (d decision, err error) {
	if len(data) < 8 || len(data)%2 != 0 {
		return d, fmt.Errorf("decision of a transaction in %d bytes", len(data))
	}
	d.clock = int64(binary.BigEndian.Uint64(data))
	for data = data[8:]; len(data) > 0; data = data[2:] {
		d.slots = append(d.slots, katakv.Slot(binary.BigEndian.Uint16(data)))
	}
	return d, nil
}

// abortedID returns the request id under which a slot remembers that a transaction was aborted, or that its part is
// refused.
func abortedID(s katakv.Slot, id txn.ID) layout.RequestID {
	return layout.RequestID{Slot: s, Id: appendTransactionID([]byte("\x00aborted"), id)}
}

// transactionsIn returns how many parts and decisions the engine holds for some slots.
func transactionsIn(r engine.Reader, slots slot.Range) (n int64, err error) {
	err = r.Scan(layout.SlotSpan(layout.PrefixTransaction, slots), func(_, _ []byte) bool {
		n++
		return true
	})
	if err != nil {
		return 0, fmt.Errorf("count the transactions of slots %v: %w", slots, err)
	}
	return n, nil
}
