package list

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv/internal/store/collection"
)

// List is a list of elements in a [collection.Store]. Changes are stored by Save.
//
// A small list is packed into the head. A larger one has a subkey for each element, and stays so until it is empty or a
// large removal rewrites it. The subkeys form the tree, a [collection.Counted] whose keys are positions.
//
//	head, packed    0  { length(uvarint) element }
//	head            1  position of the first element, and of the last one  root of the tree
type List struct {
	store collection.Store
	// packed has the elements of a list without subkeys.
	packed [][]byte
	tree   *collection.Counted // nil if the list is packed
	// size is the number of elements, and first and last are their outermost positions, in a list with subkeys.
	size        int
	first, last position
	// journal records edits as Redis commands, for CDC and copies of the key. It is nil for a list that was packed,
	// whose head has all elements.
	journal *collection.Journal
}

// End is one of the two ends of a list.
type End bool

// The ends. The first element is on the left.
const (
	Left  End = false
	Right End = true
)

const (
	listPacked = 0
	listTree   = 1
	// listTreePrefix is the first byte of the subkey names of elements.
	listTreePrefix = 0
	// usualHeadBytes is enough for the head of a list with subkeys, unless elements were inserted in its middle.
	usualHeadBytes = 32

	// maxPackedElements bounds a packed list, besides [collection.MaxPackedBytes]. Each push to one logs all elements,
	// where a push to a list with subkeys logs some 50 bytes besides the element. But subkeys must be read with an
	// iterator, and each subkey is a write to the engine.
	maxPackedElements = 128
)

// Open decodes the head of a list; an absent key gives an empty list. The head of a small list has all elements packed
// into it. That of a large list has the positions of both ends and the root of the tree of subkeys, which are read on
// demand. Malformed packed elements are reported to the store, which refuses the command. A large list gives the tree
// its ends, so that scans avoid the tombstones beyond them, and gets a journal, which records its edits for CDC and
// copies.
func Open(store collection.Store) *List {
	l := &List{store: store}
	head := collection.HeadOf(store)
	if len(head) == 0 {
		return l
	}
	if head[0] == listTree {
		head = head[1:]
		l.first, head = readPosition(head)
		l.last, head = readPosition(head)
		l.size, l.tree = store.Size(), collection.NewCounted(store, listTreePrefix, head)
		l.tree.Ends, l.journal = l, collection.JournalOf(store)
		return l
	}
	size := store.Size()
	l.packed = make([][]byte, 0, min(size, len(head))+1) // with capacity for a push
	ok := head[0] == listPacked
	for at := 1; ok && at < len(head); {
		var element []byte
		if element, at, ok = collection.ReadText(head, at); ok {
			l.packed = append(l.packed, element)
		}
	}
	if !ok || len(l.packed) != size {
		store.Damaged("corrupt head: malformed packed elements or wrong count")
		l.packed = nil
	}
	return l
}

// Save writes the list's head, which completes all changes as one change of the key. A packed list that has outgrown
// the head first moves to subkeys, and an empty list deletes the key. Afterwards only Len may be called.
func (l *List) Save() {
	if l.tree == nil && !l.small() {
		l.unpack()
	}
	if l.Len() == 0 {
		l.store.Set(0, nil)
		return
	}
	if l.tree != nil {
		head := append(make([]byte, 0, usualHeadBytes), listTree)
		l.store.Set(l.size, l.tree.AppendState(l.last.append(l.first.append(head))))
		return
	}
	head := append(make([]byte, 0, 1+l.packedBytes()+8), listPacked) // a few lengths may take two bytes
	for _, element := range l.packed {
		head = append(binary.AppendUvarint(head, uint64(len(element))), element...)
	}
	l.store.Set(len(l.packed), head)
}

// small reports whether the list may stay packed.
func (l *List) small() bool {
	return len(l.packed) <= maxPackedElements && l.packedBytes() <= collection.MaxPackedBytes(l.store)
}

// packedBytes returns the size of the packed elements, with one byte for the length of each.
func (l *List) packedBytes() (size int) {
	for _, element := range l.packed {
		size += 1 + len(element)
	}
	return size
}

// Len returns the number of elements.
func (l *List) Len() int {
	if l.tree == nil {
		return len(l.packed)
	}
	return l.size
}

// Push adds elements one by one at an end, so a push at the left reverses their order, as LPUSH does. The list keeps
// the slices, which must not change until the Raft entry is built. A large list also records the push in its journal,
// as a Redis command for CDC and copies.
func (l *List) Push(at End, elements ...[]byte) {
	switch {
	case l.tree != nil:
		recordPushed(l.journal, at, elements)
		l.pushToTree(at, elements...)
	case at == Right:
		l.packed = append(l.packed, elements...)
	default:
		l.packed = slices.Insert(l.packed, 0, elements...)
		slices.Reverse(l.packed[:len(elements)])
	}
}

// Pop removes up to n elements from an end and returns them, the outermost first. A small list has them packed in its
// head. A large one has a tree of subkeys, and records the pop in its journal, as a Redis command for CDC and copies.
func (l *List) Pop(at End, n int) [][]byte {
	if n = min(n, l.Len()); n <= 0 {
		return nil
	}
	if l.tree != nil {
		recordPopped(l.journal, at, n)
		return l.popFromTree(at, n)
	}
	if at == Left {
		popped := l.packed[:n:n]
		l.packed = l.packed[n:]
		return popped
	}
	popped := slices.Clone(l.packed[len(l.packed)-n:])
	slices.Reverse(popped)
	l.packed = l.packed[:len(l.packed)-n]
	return popped
}

// At returns the element at an index, counted from 0, if it exists.
func (l *List) At(index int) (element []byte, found bool) {
	switch {
	case index < 0 || index >= l.Len():
		return nil, false
	case l.tree == nil:
		return l.packed[index], true
	}
	key, element := l.treeElementAt(index)
	return element, key != nil
}

// Set replaces the element at an index, which must exist, for LSET. A large list, which has a tree of subkeys, also
// records the change in its journal, as a Redis command for CDC and copies.
func (l *List) Set(index int, element []byte) {
	if l.tree == nil {
		l.packed[index] = element
		return
	}
	if key, old := l.treeElementAt(index); key != nil {
		recordReplaced(l.journal, index, element)
		l.tree.Replace(key, old, element)
	}
}

// InsertBeside inserts an element before (Left) or after (Right) the first one that equals pivot, for LINSERT. It
// reports whether the pivot was found. The journal records the insertion as a Redis command, for CDC and copies.
func (l *List) InsertBeside(side End, pivot, element []byte) (found bool) {
	defer l.store.Pass(l.store.Pass(true))
	// index counts the elements that will precede the new one, which includes the pivot for Right.
	index := 0
	l.Ascend(0, func(other []byte) bool {
		if found = bytes.Equal(other, pivot); !found || side == Right {
			index++
		}
		return !found
	})
	if found {
		recordInserted(l.journal, side, pivot, element)
		l.Insert(index, element)
	}
	return found
}

// Insert adds an element before the one at an index, or at the end if index is Len.
func (l *List) Insert(index int, element []byte) {
	switch {
	case l.tree == nil:
		l.packed = slices.Insert(l.packed, index, element)
	case index == 0:
		l.pushToTree(Left, element)
	case index == l.size:
		l.pushToTree(Right, element)
	default:
		l.insertIntoTree(index, element)
	}
}

// Ascend visits the elements from an index to the end of the list until visit returns false. element is valid only
// during the call of visit, which must not change the list.
func (l *List) Ascend(index int, visit func(element []byte) bool) {
	if index >= l.Len() {
		return
	}
	if l.tree != nil {
		l.tree.Ascend(l.keyAt(index), l.AfterLastKey(), func(_, element []byte) bool { return visit(element) })
		return
	}
	for _, element := range l.packed[index:] {
		if !visit(element) {
			return
		}
	}
}

// Descend visits the elements from an index back to the start of the list until visit returns false. element is valid
// only during the call of visit, which must not change the list.
func (l *List) Descend(index int, visit func(element []byte) bool) {
	if index < 0 || index >= l.Len() {
		return
	}
	if l.tree != nil {
		l.tree.Descend(l.FirstKey(), collection.Successor(l.keyAt(index)),
			func(_, element []byte) bool { return visit(element) })
		return
	}
	for _, element := range slices.Backward(l.packed[:index+1]) {
		if !visit(element) {
			return
		}
	}
}

// Remove removes up to n elements that equal element, starting at an end, for LREM. It returns how many it removed. A
// large list, which has a tree of subkeys, also records the removal in its journal, for CDC and copies.
func (l *List) Remove(from End, element []byte, n int) int {
	if l.tree != nil {
		n = l.removeFromTree(from, element, n)
		recordRemoved(l.journal, from, element, n)
		return n
	}
	size := len(l.packed)
	equal := func(other []byte) bool {
		if n == 0 || !bytes.Equal(other, element) {
			return false
		}
		n--
		return true
	}
	// DeleteFunc works from the left, so a removal from the right reverses the list before and after.
	l.packed = slices.Clone(l.packed)
	if from == Right {
		slices.Reverse(l.packed)
	}
	l.packed = slices.DeleteFunc(l.packed, equal)
	if from == Right {
		slices.Reverse(l.packed)
	}
	return size - len(l.packed)
}

// Trim keeps n elements from an index on and removes the others.
func (l *List) Trim(index, n int) {
	if l.tree == nil {
		l.packed = l.packed[index : index+n]
		return
	}
	l.trimTree(index, n)
}
