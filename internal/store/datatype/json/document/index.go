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

// storedIndex returns the index for a root page that was just read, or nil if it has none.
func (d *Document) storedIndex(root *page) *index {
	if root.kind != value.Object || root.height == 0 {
		return nil
	}
	return &index{
		doc: d, root: root.id, members: root.count, stored: bucketsFor(root.count),
		changed: map[int][]byte{}, read: map[int][]byte{},
	}
}

// buildIndex indexes an object that consists of one scanned leaf.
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

// bucketOf returns the bucket for a hash: as many of its low bits as the last bucket's number has. If that bucket does
// not exist yet, its slots are still in its parent. The result depends on x.members.
func (x *index) bucketOf(hash uint32) int {
	buckets := bucketsFor(x.members)
	b := int(hash & (1<<bits.Len(uint(buckets-1)) - 1))
	if b >= buckets {
		return parentBucket(b)
	}
	return b
}

// slots returns the content of a bucket, a hash and a position for each member. The caller must not change it.
func (x *index) slots(b int) []byte {
	slots, known := x.changed[b]
	if !known {
		slots, known = x.read[b]
	}
	if !known {
		data := x.doc.read(subkeyName{x.root, 1 + b})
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

// candidates yields the positions of the members whose names have the same hash as name.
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

// add indexes a new last member.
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
	// If the lower count implies one bucket less, undo the split that add made: bucketOf will look for the last
	// bucket's slots in its parent. stage deletes the stored copy of the last bucket.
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

// unlink removes the slot that maps a name to a position. Names may share a hash, so the position must match too.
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

// stage stages the changes of the index.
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
