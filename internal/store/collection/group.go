package collection

import (
	"bytes"
	"encoding/binary"
	"iter"
	"sort"
)

// Group identifies the children of one node of a [Counted], or the elements of a [Map]. A [Store] may cache them as one
// packed value while the collection does not change, so that reads need no scan of the engine.
type Group struct {
	// First is the first byte of their names, and the rest lies in [From, To). A nil To means no upper bound. While the
	// collection does not change, First and From determine To and Pack.
	First    byte
	From, To []byte
	// Last, if it is above First, extends a group without To up to the names that begin with this byte.
	Last byte
	// Reads is how often the group must be asked for without a change in between before it is worth packing.
	Reads int
	// Pack encodes the subkeys for the cache, or returns nil if they should not be cached.
	Pack func(subkeys iter.Seq2[[]byte, []byte]) []byte
}

// Bounds returns the range [from, to) in which the whole names lie.
func (g Group) Bounds() (from, to []byte) {
	from = append([]byte{g.First}, g.From...)
	if g.To == nil {
		return from, []byte{max(g.First, g.Last) + 1}
	}
	return from, append([]byte{g.First}, g.To...)
}

const (
	// rankReads is [Group.Reads] for ranks: without the cache, half of the group is read anyway. rangeReads is that for
	// ranges, which mostly read a tenth of it.
	rankReads, rangeReads = 2, 16

	// maxGroupBytes is how large a packed group may be: a little more than a node covers, unless it has one large
	// element.
	maxGroupBytes = 72 << 10
	// usualGroupBytes is enough for short elements.
	usualGroupBytes = 4 << 10

	offsetBytes = 4
)

// packedGroup has the children of a node in the order of their keys. It is never stored on disk.
//
//	{ length of the key(uvarint)  key  value }  { offset of each child(u32) }  offset of the offsets(u32)
//
// The value of a node is how many elements the nodes before it in the group cover (u64).
type packedGroup []byte

// packElements is [Group.Pack] for the elements of one B-tree leaf. It encodes them as a packedGroup, whose table of
// offsets allows a binary search in the cache. It returns nil, so that nothing is cached, if they exceed maxGroupBytes.
func packElements(subkeys iter.Seq2[[]byte, []byte]) []byte {
	packed, offsets := make([]byte, 0, usualGroupBytes), make([]byte, 0, offsetBytes*MaxNodeWeight)
	for name, value := range subkeys {
		if len(packed)+len(name)+len(value) > maxGroupBytes {
			return nil
		}
		// The first byte of a subkey's name is only the level in the tree.
		key := name[1:]
		offsets = binary.LittleEndian.AppendUint32(offsets, uint32(len(packed)))
		packed = append(append(binary.AppendUvarint(packed, uint64(len(key))), key...), value...)
	}
	return binary.LittleEndian.AppendUint32(append(packed, offsets...), uint32(len(packed)))
}

// packNodes is [Group.Pack] for the child nodes of one B-tree node. It replaces each child's counts by the number of
// elements in the children before it, so that a binary search can find a rank. It returns nil if a node is corrupt: the
// caller then scans the store, which reports the corruption.
func packNodes(subkeys iter.Seq2[[]byte, []byte]) []byte {
	sound := true
	packed := packElements(func(yield func(name, value []byte) bool) {
		before, encoded := 0, []byte(nil)
		for name, value := range subkeys {
			var n node
			encoded = binary.LittleEndian.AppendUint64(encoded[:0], uint64(before))
			if n, sound = decodeNode(value); !sound || !yield(name, encoded) {
				return
			}
			before += n.elements
		}
	})
	if !sound {
		return nil
	}
	return packed
}

func (g packedGroup) offsets() []byte { return g[binary.LittleEndian.Uint32(g[len(g)-offsetBytes:]):] }

// len returns the number of children.
func (g packedGroup) len() int { return len(g.offsets())/offsetBytes - 1 }

// child returns the key and the value of a child.
func (g packedGroup) child(i int) (key, value []byte) {
	offsets := g.offsets()[i*offsetBytes:]
	child := g[binary.LittleEndian.Uint32(offsets):binary.LittleEndian.Uint32(offsets[offsetBytes:])]
	length, n := binary.Uvarint(child)
	end := n + int(length)
	return child[n:end:end], child[end:len(child):len(child)]
}

// node returns the key of a child that is a node, and how many elements the children before it cover.
func (g packedGroup) node(i int) (key []byte, before int) {
	key, value := g.child(i)
	return key, int(binary.LittleEndian.Uint64(value))
}

// below returns how many children have smaller keys.
func (g packedGroup) below(key []byte) int {
	return sort.Search(g.len(), func(i int) bool {
		other, _ := g.child(i)
		return bytes.Compare(other, key) >= 0
	})
}

// between returns the index range [first, end) of the children whose keys lie in [from, to). A nil to means no upper
// bound.
func (g packedGroup) between(from, to []byte) (first, end int) {
	if to == nil {
		return g.below(from), g.len()
	}
	return g.below(from), g.below(to)
}
