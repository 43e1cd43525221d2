package locks

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Lock describes the keys that one prepared participant of a transaction has locked. It is stored in the participant's
// record, and every replica keeps it in memory, so locking a key writes no record, and looking for a lock reads none. A
// lock never changes once its participant is prepared.
type Lock struct {
	Holder txn.ID
	Home   katakv.Slot  // where the participant's record is
	Index  katakv.Index // of the entry that has prepared the participant
	// Repeats is the priority of the transaction; see MayBeAwaitedBy.
	Repeats uint64
	// Slots is the smallest range with all locked keys.
	Slots slot.Range
	// keys are the hashes of the locked keys, ascending. Another key with the same hash waits needlessly.
	keys []uint32
	// databases has a bit for each database of which all keys are locked, also the absent ones.
	databases uint32
}

func lockHash(database uint8, key []byte) uint32 {
	return crc32.Update(uint32(database), layout.Castagnoli, key)
}

// Add adds a key to the lock while the participant's commands have their [Trial] run. Call Seal after the last key.
func (l *Lock) Add(s katakv.Slot, database uint8, key []byte) {
	l.addSlot(s)
	l.keys = append(l.keys, lockHash(database, key))
}

// AddDatabase adds all keys of a database other than 0.
func (l *Lock) AddDatabase(database uint8) {
	l.addSlot(slot.In(database, nil))
	l.databases |= 1 << database
}

// AddFlush extends a transaction's lock for FLUSHDB: it covers all keys of a database in some slots, including absent
// ones. With all set, as for FLUSHALL, it covers every database.
func (l *Lock) AddFlush(slots slot.Range, database uint8, all bool) {
	// The order matters: addSlot initializes the slot range only while the lock is still empty.
	l.addSlot(slots.First)
	l.databases |= 1 << database
	if all {
		l.databases |= 1<<layout.Databases - 1
	}
	l.addSlot(slots.Last)
}

func (l *Lock) addSlot(s katakv.Slot) {
	if len(l.keys) == 0 && l.databases == 0 {
		l.Slots = slot.Range{First: s, Last: s}
	}
	l.Slots = slot.Range{First: min(l.Slots.First, s), Last: max(l.Slots.Last, s)}
}

// Seal sorts the keys for look-ups.
func (l *Lock) Seal() {
	slices.Sort(l.keys)
	l.keys = slices.Compact(l.keys)
}

// MayBeAwaitedBy reports whether the transaction id, whose priority is repeats, may wait until the holder of the lock
// has finished. Otherwise it must abort and release its own locks. Only the higher priority waits, and ids break ties.
// This total order rules out a cycle of waiting transactions, and so a deadlock (the wait-die scheme).
func (l *Lock) MayBeAwaitedBy(id txn.ID, repeats uint64) bool {
	switch {
	case repeats != l.Repeats:
		return repeats > l.Repeats
	case id.Node != l.Holder.Node:
		return id.Node < l.Holder.Node
	}
	return id.Number < l.Holder.Number
}

// Table holds the locks of all participants that a shard has prepared, and neither applied nor dropped. A list never
// changes: With and Without return new ones. So savepoints, proposed entries and readers on other goroutines can each
// keep the list of their moment.
type Table []*Lock

// With returns a table with one more lock.
func (all Table) With(l *Lock) Table { return append(all[:len(all):len(all)], l) }

// Without returns a table without the lock of a participant.
func (all Table) Without(home katakv.Slot, id txn.ID) Table {
	at := all.Position(home, id)
	if at < 0 {
		return all
	}
	return slices.Concat(all[:at], all[at+1:])
}

// Position returns where the lock of a participant is, or -1.
func (all Table) Position(home katakv.Slot, id txn.ID) int {
	return slices.IndexFunc(all, func(l *Lock) bool { return l.Home == home && l.Holder == id })
}

// OfKey returns the lock that a prepared cross-shard transaction holds on a key or on its whole database, or nil. Locks
// store only hashes, so a collision makes an unrelated key wait needlessly. The search is linear in the shard's
// prepared participants: there is one for each transaction in progress.
func (all Table) OfKey(database uint8, key []byte) *Lock {
	hash := lockHash(database, key)
	for _, l := range all {
		if _, found := slices.BinarySearch(l.keys, hash); found || l.databases>>database&1 != 0 {
			return l
		}
	}
	return nil
}

// InSlots returns a lock that may have keys in some slots, or nil.
func (all Table) InSlots(slots slot.Range) *Lock {
	for _, l := range all {
		if l.Slots.First <= slots.Last && slots.First <= l.Slots.Last {
			return l
		}
	}
	return nil
}

// From reports whether keys are locked in a slot or a higher one.
func (all Table) From(s katakv.Slot) bool {
	return all.InSlots(slot.Range{First: s, Last: katakv.SlotCount - 1}) != nil
}

// Read rebuilds what a replica keeps in memory from the transaction records of some slots, as when it is opened.
func Read(r engine.Reader, slots slot.Range) (held Table, unfinished Unfinished, err error) {
	err = layout.ScanAll(r, layout.SlotSpan(layout.PrefixTransaction, slots), func(key, value []byte) error {
		if !IsTransactionKey(key) {
			return errPreparedFormat
		}
		l, err := unfinished.Put(key, value)
		if l != nil {
			held = append(held, l)
		}
		return err
	})
	if err != nil {
		return nil, Unfinished{}, fmt.Errorf("read the transactions of slots %v: %w", slots, err)
	}
	return held, unfinished, nil
}
