package stream

import (
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv/internal/base/codec"
)

// pendingList holds pending entries in the order of their ids, several to a subkey. Delivering many entries then writes
// few subkeys, and acknowledging them leaves few tombstones for later scans to skip. A subkey's name is the prefix and
// an id. It holds the entries from that id up to, but not including, the id of the next subkey.
type pendingList struct {
	stream *Stream
	prefix []byte
	// index is the prefix of the list's index in claim order, or nil. indexed is the name of the open subkey's entry in
	// that index.
	index, indexed []byte

	// entries are those of the subkey that was used last, if opened is set. from is the id in its name, and all ids up
	// to upTo are known to belong there.
	opened, changed bool
	from, upTo      ID
	entries         []owned
}

// maxListed bounds the entries of a subkey, each of which takes about 8 bytes. Changes write half of a subkey on
// average.
const maxListed = 32

// owned is a pending entry as it is stored.
type owned struct {
	id         ID
	owner      uint64 // number of the consumer
	at         int64
	deliveries uint64
}

// appendOwned appends entries that are ordered by id:
//
//	+----------------+------------------+------------------+------------------+------------+
//	| uvarint ms     | uvarint seq      | uvarint number   | varint delivered | uvarint    |
//	| since the      | since it if      | of the consumer  | at, since ms     | deliveries |
//	| previous id    | ms is equal      |                  |                  |            |
//	+----------------+------------------+------------------+------------------+------------+
func appendOwned(dst []byte, entries []owned) []byte {
	var last ID
	for i := range entries {
		o := &entries[i]
		since := ID{o.id.Ms - last.Ms, o.id.Seq}
		if since.Ms == 0 {
			since.Seq -= last.Seq
		}
		last = o.id
		dst = binary.AppendUvarint(binary.AppendUvarint(dst, since.Ms), since.Seq)
		dst = binary.AppendVarint(binary.AppendUvarint(dst, o.owner), o.at-int64(o.id.Ms))
		dst = binary.AppendUvarint(dst, o.deliveries)
	}
	return dst
}

// readOwned decodes one pending entry. Its id is stored as a delta from last, the id of the previous entry, and its
// delivery time relative to the time in its id. Ids must ascend; otherwise the decoder is marked as failed.
func readOwned(r *codec.Decoder, last ID) owned {
	ms, seq := r.Uint64(), r.Uint64()
	if ms == 0 {
		seq += last.Seq
	}
	id := ID{last.Ms + ms, seq}
	if !last.Less(id) {
		r.Fail()
	}
	return owned{id: id, owner: r.Uint64(), at: int64(id.Ms) + r.Int64(), deliveries: r.Uint64()}
}

// findOwned returns where an entry is, or would be.
func findOwned(entries []owned, id ID) (at int, found bool) {
	return slices.BinarySearchFunc(entries, id, func(o owned, id ID) int { return o.id.Compare(id) })
}

func (l *pendingList) subkeyName(id ID) []byte { return id.Append(slices.Clone(l.prefix)) }

// read decodes one subkey of the pending list: the lower bound of its ids from the name, and its entries from the
// value. A subkey that is empty, overfull or has an entry below its bound is corrupt, which fails the command.
func (l *pendingList) read(name, value []byte) (from ID, entries []owned) {
	from, ok := ReadID(name[len(l.prefix):])
	r := &codec.Decoder{Data: value}
	var last ID
	for len(r.Data) > 0 && len(entries) <= maxListed {
		o := readOwned(r, last)
		entries, last = append(entries, o), o.id
	}
	if !ok || r.Failed || len(r.Data) > 0 || len(entries) == 0 || entries[0].id.Less(from) {
		l.stream.damaged("corrupt pending list: malformed record")
		return from, nil
	}
	return from, entries
}

// openSubkey makes the subkey to which an id belongs the list's cached one, and first saves the one that was cached.
// Subkeys are named after the lower bound of their ids, so the right one is the last whose name is not above id. If
// there is none, an empty one begins at id.
func (l *pendingList) openSubkey(id ID) {
	if l.opened && !id.Less(l.from) {
		// upTo is only how far the cached subkey is known to reach. Its true end costs a read, so it is found lazily.
		if l.upTo.Less(id) {
			l.upTo = l.last()
		}
		if !l.upTo.Less(id) {
			return
		}
	}
	l.save()
	defer l.stream.store.Pass(l.stream.store.Pass(true))
	l.opened, l.from, l.upTo, l.entries = true, id, id, nil
	l.stream.store.Descend(l.prefix, append(l.subkeyName(id), 0), func(name, value []byte) bool {
		l.from, l.entries = l.read(name, value)
		return false
	})
	l.indexed = l.indexName(l.entries)
	if n := len(l.entries); n > 0 && id.Less(l.entries[n-1].id) {
		l.upTo = l.entries[n-1].id
	}
}

// last returns the highest id that belongs to the cached subkey of the pending list. Subkeys are named after the
// lower bound of their ids, so that is the id just before the next subkey's name, or MaxID if none follows.
func (l *pendingList) last() ID {
	last := MaxID
	l.stream.store.Ascend(append(l.subkeyName(l.upTo), 0), prefixEnd(l.prefix), func(name, _ []byte) bool {
		if next, ok := ReadID(name[len(l.prefix):]); ok {
			last, _ = next.Prev()
		}
		return false
	})
	return last
}

// save writes the cached subkey of the pending list if it has changed, or deletes it if it has become empty. It also
// updates the subkey's record in the claim index, which orders subkeys by their oldest delivery.
func (l *pendingList) save() {
	if !l.changed {
		return
	}
	l.changed = false
	l.updateIndex()
	if len(l.entries) == 0 {
		l.stream.store.DeleteSubkey(l.subkeyName(l.from))
		return
	}
	l.stream.store.SetSubkey(l.subkeyName(l.from), appendOwned(make([]byte, 0, 10*len(l.entries)), l.entries))
}

// get returns the pending entry (delivered, but not acknowledged) with an id. The list stores several entries to a
// subkey, so get first makes the subkey to which the id belongs the cached one.
func (l *pendingList) get(id ID) (o owned, found bool) {
	l.openSubkey(id)
	at, found := findOwned(l.entries, id)
	if !found {
		return owned{}, false
	}
	return l.entries[at], true
}

// set adds a pending entry to the list, or replaces the one with its id. The change stays in the cached subkey until
// that is saved. A full subkey is split: the lower part is saved, and the upper part becomes the cached one.
func (l *pendingList) set(o owned) {
	l.openSubkey(o.id)
	at, found := findOwned(l.entries, o.id)
	if found {
		l.entries[at], l.changed = o, true
		return
	}
	if len(l.entries) < maxListed {
		l.entries, l.changed = slices.Insert(l.entries, at, o), true
		return
	}
	// The subkey is full, so split it in the middle. If the new entry is the last, it starts the next subkey alone: ids
	// mostly ascend, and this keeps the subkeys full.
	rest := slices.Insert(slices.Clone(l.entries), at, o)
	middle := len(rest) / 2
	if at == len(l.entries) {
		middle = at
	}
	l.changed = l.changed || middle < len(l.entries)
	l.entries = rest[:middle:middle]
	l.save()
	l.from, l.entries, l.changed, l.indexed = rest[middle].id, rest[middle:], true, nil
}

func (l *pendingList) delete(id ID) {
	l.openSubkey(id)
	if at, found := findOwned(l.entries, id); found {
		l.entries, l.changed = slices.Delete(l.entries, at, at+1), true
	}
}

// ascend visits the pending entries with ids at or after from, until visit returns false. The scan starts at the
// subkey that holds from, which may also have lower ids. It reads the store, so cached changes are saved first. visit
// must not change anything.
func (l *pendingList) ascend(from ID, visit func(*owned) bool) {
	defer l.stream.store.Pass(l.stream.store.Pass(true))
	l.openSubkey(from)
	l.save()
	l.stream.store.Ascend(l.subkeyName(l.from), prefixEnd(l.prefix), func(name, value []byte) bool {
		_, entries := l.read(name, value)
		for i := range entries {
			if !entries[i].id.Less(from) && !visit(&entries[i]) {
				return false
			}
		}
		return len(entries) > 0
	})
}

// highest returns the highest id in the pending list; 0-0 if it is empty. It reads the last subkey from the store, so
// cached changes are saved first.
func (l *pendingList) highest() (id ID) {
	l.save()
	l.stream.store.Descend(l.prefix, prefixEnd(l.prefix), func(name, value []byte) bool {
		if _, entries := l.read(name, value); len(entries) > 0 {
			id = entries[len(entries)-1].id
		}
		return false
	})
	return id
}
