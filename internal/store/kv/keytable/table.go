package keytable

import (
	"bytes"
	"hash/maphash"
	"math/bits"
)

const (
	minSlots = 64
	// A table is rebuilt when half of its slots are used, and then has at least slotsPerEntry for each entry.
	slotsPerEntry = 3
	// maxSlotsPerEntry is the ratio above which Clear frees the memory instead of zeroing it.
	maxSlotsPerEntry = 64
	// maxKeptEntries bounds the memory that an empty table keeps. Few log entries have more writes.
	maxKeptEntries = 1 << 12
)

// seed differs between processes. No result depends on it.
var seed = maphash.MakeSeed()

// Table maps keys to the value that was added last. The zero value is empty.
type Table[V any] struct {
	// entries are in the order of Add. The first dropped ones no longer count.
	entries []entry[V]
	dropped int
	// slots is a hash table with linear probing; its length is a power of two. A slot that refers to a dropped entry
	// stays occupied until the next rebuild, because the probes for other keys pass through it.
	slots []slot
}

type entry[V any] struct {
	key   []byte
	hash  uint32
	value V
}

// slot is free if number is zero. Otherwise it refers to entries[number-1].
type slot struct{ hash, number uint32 }

func hashOf(key []byte) uint32 { return uint32(maphash.Bytes(seed, key)) }

// Get returns the value that was added last for a key, such as its latest unapplied write. Dropped entries are not
// found.
func (t *Table[V]) Get(key []byte) (value V, found bool) {
	if t.dropped == len(t.entries) {
		return value, false
	}
	if s := t.probe(key, hashOf(key)); s.number != 0 {
		return t.entries[s.number-1].value, true
	}
	return value, false
}

// Add adds a value for a key, which must not change while it is in the table.
func (t *Table[V]) Add(key []byte, value V) {
	if 2*len(t.entries) >= len(t.slots) {
		t.rebuild()
	}
	t.entries = append(t.entries, entry[V]{key, hashOf(key), value})
	t.link(len(t.entries) - 1)
}

// DropWhile drops the oldest entries for as long as obsolete returns true, such as writes that have been applied. It
// only advances a counter and releases their memory. Their hash slots stay occupied until the next rebuild, so dropping
// needs no lookups.
func (t *Table[V]) DropWhile(obsolete func(V) bool) {
	from := t.dropped
	for t.dropped < len(t.entries) && obsolete(t.entries[t.dropped].value) {
		t.dropped++
	}
	if t.dropped == len(t.entries) {
		t.Clear()
		return
	}
	clear(t.entries[from:t.dropped])
}

// Clear drops all entries. It keeps the memory for reuse, unless the table is large, or has far more slots than
// entries. Zeroing all those slots would make every small batch of writes pay for one earlier large batch.
func (t *Table[V]) Clear() {
	switch {
	case len(t.entries) == 0:
	case len(t.slots) > max(maxSlotsPerEntry*len(t.entries), minSlots), len(t.entries) > maxKeptEntries:
		*t = Table[V]{}
	default:
		clear(t.entries)
		clear(t.slots)
		t.entries, t.dropped = t.entries[:0], 0
	}
}

// probe searches the hash table by linear probing. It returns the slot of the key's live entry, or else the free slot
// where the key belongs. Slots of dropped entries are skipped but do not end the search, because other keys may lie
// beyond them. The loop ends because at most half of the slots are used.
func (t *Table[V]) probe(key []byte, hash uint32) *slot {
	mask := uint32(len(t.slots) - 1)
	for i := hash & mask; ; i = (i + 1) & mask {
		s := &t.slots[i]
		if s.number == 0 || s.hash == hash && int(s.number) > t.dropped && bytes.Equal(t.entries[s.number-1].key, key) {
			return s
		}
	}
}

// link makes an entry the latest of its key.
func (t *Table[V]) link(at int) {
	e := &t.entries[at]
	*t.probe(e.key, e.hash) = slot{e.hash, uint32(at + 1)}
}

// rebuild removes the dropped entries, and rehashes the others into at least slotsPerEntry slots for each. It links
// them in the order in which they were added, so that each key's slot ends up with its latest value.
func (t *Table[V]) rebuild() {
	live := copy(t.entries, t.entries[t.dropped:])
	clear(t.entries[live:])
	t.entries, t.dropped = t.entries[:live], 0
	if size := max(1<<bits.Len(uint(slotsPerEntry*live)), minSlots); size == len(t.slots) {
		clear(t.slots)
	} else {
		t.slots = make([]slot, size)
	}
	for at := range t.entries {
		t.link(at)
	}
}
