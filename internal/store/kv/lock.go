package kv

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

// lock describes the keys that one logged part of a transaction has locked. It is stored in the part's record, and
// every replica keeps it in memory, so locking a key writes no record, and looking for a lock reads none. A lock never
// changes once its part is logged.
type lock struct {
	holder txn.ID
	home   katakv.Slot  // where the part's record is
	index  katakv.Index // of the entry with the part
	// repeats is the priority of the transaction; see mayBeAwaitedBy.
	repeats uint64
	// slots is the smallest range with all locked keys.
	slots slot.Range
	// keys are the hashes of the locked keys, ascending. Another key with the same hash waits needlessly.
	keys []uint32
	// databases has a bit for each database of which all keys are locked, also the absent ones.
	databases uint32
}

func lockHash(database uint8, key []byte) uint32 {
	return crc32.Update(uint32(database), layout.Castagnoli, key)
}

// add adds a key during the trial of a part. Call seal after the last one.
func (l *lock) add(s katakv.Slot, database uint8, key []byte) {
	l.addSlot(s)
	l.keys = append(l.keys, lockHash(database, key))
}

// addDatabase adds all keys of a database other than 0.
func (l *lock) addDatabase(database uint8) {
	l.addSlot(slot.In(database, nil))
	l.databases |= 1 << database
}

// addFlush adds all keys of a database in some slots, or those of all databases.
func (l *lock) addFlush(slots slot.Range, database uint8, all bool) {
	l.addSlot(slots.First)
	l.databases |= 1 << database
	if all {
		l.databases |= 1<<layout.Databases - 1
	}
	l.addSlot(slots.Last)
}

func (l *lock) addSlot(s katakv.Slot) {
	if len(l.keys) == 0 && l.databases == 0 {
		l.slots = slot.Range{First: s, Last: s}
	}
	l.slots = slot.Range{First: min(l.slots.First, s), Last: max(l.slots.Last, s)}
}

func (l *lock) seal() {
	slices.Sort(l.keys)
	l.keys = slices.Compact(l.keys)
}

// mayBeAwaitedBy reports whether a transaction may wait until the holder of the lock has finished. Otherwise it has to
// release its own locks: so no two transactions wait for each other.
func (l *lock) mayBeAwaitedBy(id txn.ID, repeats uint64) bool {
	switch {
	case repeats != l.repeats:
		return repeats > l.repeats
	case id.Node != l.holder.Node:
		return id.Node < l.holder.Node
	}
	return id.Number < l.holder.Number
}

// lockTable are those of all parts that a shard has logged and not ended. A list never changes: with and without return
// new ones. So savepoints, proposed entries and readers on other goroutines can each keep the list of their moment.
type lockTable []*lock

func (all lockTable) with(l *lock) lockTable { return append(all[:len(all):len(all)], l) }

func (all lockTable) without(home katakv.Slot, id txn.ID) lockTable {
	at := all.position(home, id)
	if at < 0 {
		return all
	}
	return slices.Concat(all[:at], all[at+1:])
}

// position returns where the lock of a part is, or -1.
func (all lockTable) position(home katakv.Slot, id txn.ID) int {
	return slices.IndexFunc(all, func(l *lock) bool { return l.home == home && l.holder == id })
}

// ofKey returns the lock of a key, or nil. It goes through all parts: there is one for each transaction under way.
func (all lockTable) ofKey(database uint8, key []byte) *lock {
	hash := lockHash(database, key)
	for _, l := range all {
		if _, found := slices.BinarySearch(l.keys, hash); found || l.databases>>database&1 != 0 {
			return l
		}
	}
	return nil
}

// inSlots returns a lock that may have keys in some slots, or nil.
func (all lockTable) inSlots(slots slot.Range) *lock {
	for _, l := range all {
		if l.slots.First <= slots.Last && slots.First <= l.slots.Last {
			return l
		}
	}
	return nil
}

// from reports whether keys are locked in a slot or a higher one.
func (all lockTable) from(s katakv.Slot) bool {
	return all.inSlots(slot.Range{First: s, Last: katakv.SlotCount - 1}) != nil
}

// readLocks reads the locks of all parts that the engine holds for some slots.
func readLocks(r engine.Reader, slots slot.Range) (all lockTable, err error) {
	err = layout.ScanAll(r, layout.SlotSpan(layout.PrefixTransaction, slots), func(key, value []byte) error {
		if key[layout.SlotKeyBytes] != subPart {
			return nil
		}
		p, err := decodeLoggedPart(key, value)
		all = append(all, p.lock)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the locks of slots %v: %w", slots, err)
	}
	return all, nil
}
