package document

import (
	"encoding/binary"
	"iter"
	"math/bits"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/katakv/katakv/internal/store/datatype/json/value"
)

const (
	// bucketMembers is the average size of a bucket. It is part of the stored format.
	bucketMembers = 96
	slotBytes     = 8
	// maxUnindexed is up to how many members a single leaf is searched. One that has grown further during a command
	// gets a temporary index.
	maxUnindexed = 512
)

// index maps the names of an object's members to their positions, by linear hashing: the number of buckets follows from
// the number of members, and changes by splitting or merging one bucket. It is stored for every object with more than
// one leaf.
type index struct {
	doc     *Document
	root    pageID
	members int
	// stored is the number of buckets in the store. changed has the slots of those that differ from it.
	stored  int
	changed map[int][]byte
	// read caches the slots of the other buckets.
	read map[int][]byte
}

func bucketsFor(members int) int { return 1 + members/bucketMembers }

func hashOf(name []byte) uint32 { return uint32(xxh3.Hash(name)) }

func appendSlot(dst []byte, hash uint32, position int) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(dst, hash), uint32(position))
}

// storedIndex returns a handle on the stored name index of a JSON object whose root page was just read. Buckets are
// read on demand. It returns nil for other values, and for an object with a single leaf, which has no stored index.
func (d *Document) storedIndex(root *page) *index {
	if root.kind != value.Object || root.height == 0 {
		return nil
	}
	return &index{
		doc: d, root: root.id, members: root.count, stored: bucketsFor(root.count),
		changed: map[int][]byte{}, read: map[int][]byte{},
	}
}

// buildIndex builds, in memory, the hash index from member names to positions for a JSON object that consists of one
// scanned leaf. All buckets count as changed, so that [index.stage] would write them.
func (d *Document) buildIndex(leaf *page) *index {
	x := &index{doc: d, root: leaf.id, members: len(leaf.entries), changed: map[int][]byte{}}
	buckets := make([][]byte, bucketsFor(x.members))
	for i := range leaf.entries {
		name, _ := leaf.splitEntry(i)
		hash := hashOf(name)
		b := x.bucketOf(hash)
		buckets[b] = appendSlot(buckets[b], hash, i)
	}
	for b, slots := range buckets {
		x.changed[b] = slots
	}
	return x
}

// parentBucket returns the bucket from which bucket b is split off: b without its highest bit.
func parentBucket(b int) int { return b &^ (1 << (bits.Len(uint(b)) - 1)) }

// bucketOf returns the bucket of a JSON object's name index for a hash, by linear hashing. It takes as many low bits of
// the hash as the last bucket's number has. If that bucket does not exist yet, its entries are still in the bucket from
// which it will be split. The result depends on x.members.
func (x *index) bucketOf(hash uint32) int {
	buckets := bucketsFor(x.members)
	b := int(hash & (1<<bits.Len(uint(buckets-1)) - 1))
	if b >= buckets {
		return parentBucket(b)
	}
	return b
}

// slots returns the entries in bucket b of a JSON object's name index: a name hash and a position for each member. It
// prefers this command's changed copy, and reads a stored bucket only once. The caller must not change the result.
func (x *index) slots(b int) []byte {
	slots, known := x.changed[b]
	if !known {
		slots, known = x.read[b]
	}
	if !known {
		data := x.doc.read(subkeyName{x.root, 1 + b})
		// A stored bucket is the byte bucketMark followed by whole entries.
		if len(data)%slotBytes != 1 {
			x.doc.damaged("corrupt member index: truncated bucket")
			return nil
		}
		slots, x.read[b] = data[1:], data[1:]
	}
	x.doc.Spend(len(slots) / slotBytes)
	return slots
}

// edit returns the slots of a bucket for changing.
func (x *index) edit(b int) []byte {
	if _, known := x.changed[b]; !known {
		x.changed[b] = slices.Clone(x.slots(b))
	}
	return x.changed[b]
}

// candidates yields the positions of the JSON object's members whose names have the same hash as name. Hashes may
// collide, so the caller must compare the names.
func (x *index) candidates(name []byte) iter.Seq[int] {
	return func(yield func(int) bool) {
		hash := hashOf(name)
		for slots := x.slots(x.bucketOf(hash)); len(slots) > 0; slots = slots[slotBytes:] {
			if binary.BigEndian.Uint32(slots) != hash {
				continue
			}
			position := int(binary.BigEndian.Uint32(slots[4:]))
			if position >= x.members {
				x.doc.damaged("corrupt member index: position out of range")
			}
			if !x.doc.Spend(entryWork+len(name)) || !yield(position) {
				return
			}
		}
	}
}

// add adds a member that was appended to a JSON object to the object's name index. By linear hashing, the index gains
// one bucket for every bucketMembers members.
func (x *index) add(name []byte) {
	x.link(name, x.members)
	if x.members++; x.members%bucketMembers != 0 {
		return
	}
	last := bucketsFor(x.members) - 1
	// The new count implies one more bucket. Only the slots of its parent can map to it, so only they are rehashed.
	slots := x.slots(parentBucket(last))
	x.changed[last], x.changed[parentBucket(last)] = nil, nil
	for slot := range slices.Chunk(slots, slotBytes) {
		b := x.bucketOf(binary.BigEndian.Uint32(slot))
		x.changed[b] = append(x.changed[b], slot...)
	}
}

// remove updates the index for the removal of the member name at a position. The object fills the gap with its last
// member, lastName, so that no other position changes.
func (x *index) remove(name []byte, position int, lastName []byte) {
	// bucketOf depends on x.members, so the slots must be edited before the count drops. If the removed member is the
	// last one itself, nothing moves.
	if x.unlink(name, position); position < x.members-1 {
		x.unlink(lastName, x.members-1)
		x.link(lastName, position)
	}
	// In linear hashing the member count determines the number of buckets. If the lower count implies one bucket less,
	// undo the split that add made: bucketOf will look for the last bucket's slots in its parent. stage deletes the
	// stored copy of the last bucket.
	if x.members%bucketMembers == 0 {
		last := bucketsFor(x.members) - 1
		x.changed[parentBucket(last)] = append(x.edit(parentBucket(last)), x.slots(last)...)
		delete(x.changed, last)
	}
	x.members--
}

// link adds the slot that maps a name to a position.
func (x *index) link(name []byte, position int) {
	hash := hashOf(name)
	b := x.bucketOf(hash)
	x.changed[b] = appendSlot(x.edit(b), hash, position)
}

// unlink removes the entry that maps a member name to a position from a JSON object's name index. Names may share a
// hash, so the position must match too. A missing entry is reported as corruption.
func (x *index) unlink(name []byte, position int) {
	hash := hashOf(name)
	b := x.bucketOf(hash)
	slots := x.edit(b)
	x.doc.Spend(len(name) + len(slots)/slotBytes)
	for at := 0; at < len(slots); at += slotBytes {
		if binary.BigEndian.Uint64(slots[at:]) == uint64(hash)<<32|uint64(position) {
			x.changed[b] = slices.Delete(slots, at, at+slotBytes)
			return
		}
	}
	x.doc.damaged("corrupt member index: missing entry")
}

// stage buffers the writes of a JSON object's name index for Commit: the changed buckets, and the deletion of those
// that the object no longer needs.
func (x *index) stage() {
	for b, slots := range x.changed {
		x.doc.stage(subkeyName{x.root, 1 + b}, nil, append([]byte{bucketMark}, slots...))
	}
	x.deleteFrom(bucketsFor(x.members))
}

// deleteFrom stages the deletion of the stored buckets from a number on.
func (x *index) deleteFrom(first int) {
	for b := first; b < x.stored; b++ {
		x.doc.stage(subkeyName{x.root, 1 + b}, nil, nil)
	}
}
