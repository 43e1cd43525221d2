package list

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv/internal/store/collection"
)

// position orders the elements of a list with subkeys. Elements that are pushed get positions that are stride apart,
// which leaves gaps for insertions. When no position is free between two elements, rebalance moves those around them.
// An element's key in the tree is its position, big endian, without trailing zeros.
type position uint64

const (
	origin position = 1 << 63 // of the first element
	// strideBits leave 2^47 pushes at each end, enough for 40 years at 100,000 a second.
	strideBits = 16
	stride     = 1 << strideBits
)

func (p position) key() []byte { return p.appendKey(nil) }

// appendKey is key in the memory of an empty buffer.
func (p position) appendKey(empty []byte) []byte {
	return bytes.TrimRight(binary.BigEndian.AppendUint64(empty, uint64(p)), "\x00")
}

func positionOf(key []byte) position {
	var buffer [8]byte
	copy(buffer[:], key)
	return position(binary.BigEndian.Uint64(buffer[:]))
}

// append appends a short encoding of the position: the number of strides from the origin, and the remainder.
func (p position) append(dst []byte) []byte {
	dst = binary.AppendVarint(dst, int64(p-origin)>>strideBits)
	return binary.AppendUvarint(dst, uint64(p%stride))
}

func readPosition(head []byte) (position, []byte) {
	strides, n := binary.Varint(head)
	rest, m := binary.Uvarint(head[max(n, 0):])
	return origin + position(strides<<strideBits) + position(rest), head[max(n, 0)+max(m, 0):]
}

// unpack converts a list that has outgrown its head into one with a subkey for each element. The positions are stride
// apart, which leaves gaps for later insertions.
func (l *List) unpack() {
	elements := l.packed
	l.packed, l.tree = nil, collection.NewCounted(l.store, listTreePrefix, nil)
	l.tree.Fill(len(elements), func(i int) (key, value []byte) {
		return (origin + position(i)*stride).key(), elements[i]
	})
	l.size, l.first, l.last = len(elements), origin, origin+position(len(elements)-1)*stride
}

// pushToTree adds elements one by one at an end of a list with subkeys.
func (l *List) pushToTree(at End, elements ...[]byte) {
	l.tree.InsertAll(len(elements), func(i int) (key, value []byte) { return l.extend(at).key(), elements[i] })
}

// extend moves an end outward for a new element, and returns its position. That is the next multiple of stride, which
// leaves a gap for insertions and keeps the key short, since keys omit trailing zero bytes.
func (l *List) extend(at End) position {
	l.size++
	switch {
	case l.size == 1:
		l.first, l.last = origin, origin
	case at == Left:
		l.first = (l.first - 1) &^ (stride - 1)
		return l.first
	default:
		l.last = (l.last + stride) &^ (stride - 1)
	}
	return l.last
}

func (l *List) setEnd(at End, p position) {
	if at == Left {
		l.first = p
	} else {
		l.last = p
	}
}

// findEnds sets first and last to the positions of the outermost elements, after a rebalancing may have moved them. The
// old values must enclose all elements, because they bound the scans.
func (l *List) findEnds() {
	var ends [2]position
	for i, at := range []End{Left, Right} {
		l.visitFrom(at, func(key, _ []byte) bool {
			ends[i] = positionOf(key)
			return false
		})
	}
	l.first, l.last = ends[0], ends[1]
}

// FirstKey is the lower bound of the keys, for [collection.Counted].
func (l *List) FirstKey() []byte { return l.first.key() }

// AfterLastKey is the exclusive upper bound of the keys.
func (l *List) AfterLastKey() []byte { return collection.Successor(l.last.key()) }

// visitFrom visits the elements of a list with subkeys from an end on until take returns false. It scans only between
// the positions first and last: tombstones of recently popped elements may lie beyond, and the engine skips those
// slowly.
func (l *List) visitFrom(from End, take func(key, element []byte) bool) {
	first, afterLast := l.FirstKey(), l.AfterLastKey()
	if from == Left {
		l.tree.Ascend(first, afterLast, take)
	} else {
		l.tree.Descend(first, afterLast, take)
	}
}

// nearEnd is how many elements at an end are found by visiting them, which takes less time than a search in the tree.
const nearEnd = 16

// keyAt returns the key of the element at an index.
func (l *List) keyAt(index int) []byte {
	key, _ := l.treeElementAt(index)
	return key
}

// treeElementAt returns the element at an index of a list with subkeys, and its key in the tree. Near an end it scans
// from that end, which is faster than a search by rank. If the element is missing, it reports corruption, and key is
// nil.
func (l *List) treeElementAt(index int) (key, element []byte) {
	from, steps := Left, index
	if index > l.size/2 {
		from, steps = Right, l.size-1-index
	}
	if steps >= nearEnd {
		key, element, _ = l.tree.At(index)
	} else {
		l.visitFrom(from, func(k, e []byte) bool {
			if steps == 0 {
				key, element = slices.Clone(k), slices.Clone(e)
			}
			steps--
			return key == nil
		})
	}
	if key == nil {
		l.tree.ReportMissing()
	}
	return key, element
}

// insertIntoTree inserts an element before the one at an index, which is not the first, in a list with subkeys. The new
// element gets the position halfway between its neighbors, so that no other subkey is rewritten.
func (l *List) insertIntoTree(index int, element []byte) {
	key := l.keyAt(index)
	if key == nil { // damage was reported, so the command is refused
		return
	}
	next, before := positionOf(key), l.positionBefore(key)
	// No position is free between the neighbors. Rebalancing moves them, so they must be looked up again.
	if next-before < 2 {
		l.rebalance(before)
		key = l.keyAt(index)
		next, before = positionOf(key), l.positionBefore(key)
	}
	l.tree.Insert((before + (next-before)/2).key(), element)
	l.size++
}

// positionBefore returns the position of the element before a key.
func (l *List) positionBefore(key []byte) (p position) {
	l.tree.Descend(l.FirstKey(), key, func(key, _ []byte) bool {
		p = positionOf(key)
		return false
	})
	return p
}

// rebalance opens a gap after a position, when an insertion into a list with subkeys finds no free position there. It
// spreads the elements evenly in the smallest aligned range around the position that is not too full. The larger the
// range, the less full it may be. So an insertion moves few elements on average: about the logarithm of their number.
func (l *List) rebalance(around position) {
	for bits := 3; ; bits++ {
		size := position(1) << bits
		// A range of size positions may hold about size^(5/8)/2 elements.
		from, limit := around&^(size-1), 1<<(bits-bits*3/8)/2
		var keys, elements [][]byte
		l.tree.Ascend(from.key(), (from + size).key(), func(key, element []byte) bool {
			keys, elements = append(keys, slices.Clone(key)), append(elements, slices.Clone(element))
			return len(keys) <= limit
		})
		if len(keys) > limit {
			continue
		}
		for i, key := range keys {
			l.tree.Remove(key, elements[i])
		}
		distance := size / position(len(keys)+1)
		for i, element := range elements {
			l.tree.Insert((from + position(i)*distance).key(), element)
		}
		// The first or last element may have moved anywhere in the range, and findEnds scans only within these bounds.
		l.first, l.last = min(l.first, from), max(l.last, from+size-1)
		l.findEnds()
		return
	}
}
