package locks

import (
	"bytes"
	"maps"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Transaction names a transaction over several slots of which a shard has a prepared participant or the decision.
type Transaction struct {
	ID      txn.ID
	Primary katakv.Slot // the slot that decides it
	// Slots are those of the shard that have a prepared participant, an applied record or the decision.
	Slots []katakv.Slot
	// Locks is set if it locks keys here. After the decision, the primary participant's keys are free again.
	Locks bool
}

// recordKey is the result of [TransactionKey].
type recordKey [transactionKeyBytes]byte

// Unfinished holds the keys of a shard's transaction records, each with the slot of its primary participant. A scan for
// them would pass the tombstones of all recent transactions. The zero value is empty.
type Unfinished struct {
	primaries map[recordKey]katakv.Slot
}

// IsTransactionKey reports whether an engine key is that of a prepared participant or a decision.
func IsTransactionKey(k []byte) bool {
	return k[0] == layout.PrefixTransaction && len(k) == transactionKeyBytes
}

// Put adds the record under a transaction key. It returns the lock if that is a prepared participant, and else nil.
func (u *Unfinished) Put(key, value []byte) (*Lock, error) {
	if u.primaries == nil {
		u.primaries = map[recordKey]katakv.Slot{}
	}
	if IsPreparedKey(key) {
		p, err := DecodePrepared(key, value)
		u.primaries[recordKey(key)] = p.Primary
		return p.Lock, err
	}
	d, err := DecodeDecision(value)
	u.primaries[recordKey(key)] = d.Primary(layout.SlotOf(key))
	return nil, err
}

// Delete removes the record under a transaction key.
func (u *Unfinished) Delete(key []byte) { delete(u.primaries, recordKey(key)) }

// Keep removes the records outside some slots.
func (u *Unfinished) Keep(slots slot.Range) {
	isOutside := func(key recordKey, _ katakv.Slot) bool { return !slots.Contains(layout.SlotOf(key[:])) }
	maps.DeleteFunc(u.primaries, isOutside)
}

// Transactions lists the transactions in the order of their records. The records of one transaction in several slots
// are merged into one element.
func (u *Unfinished) Transactions() (all []Transaction) {
	known := make(map[txn.ID]int)
	byKey := func(a, b recordKey) int { return bytes.Compare(a[:], b[:]) }
	for _, key := range slices.SortedFunc(maps.Keys(u.primaries), byKey) {
		s, id := SplitTransactionKey(key[:])
		at, found := known[id]
		if !found {
			at = len(all)
			known[id] = at
			all = append(all, Transaction{ID: id, Primary: u.primaries[key]})
		}
		all[at].Slots = append(all[at].Slots, s)
		all[at].Locks = all[at].Locks || IsPreparedKey(key[:])
	}
	return all
}
