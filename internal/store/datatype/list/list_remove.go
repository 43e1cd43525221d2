package list

import (
	"bytes"

	"github.com/katakv/katakv/internal/store/collection"
)

// popFromTree removes and returns n elements from an end of a large list, which has a subkey for each element. It
// deletes the subkeys one by one if that fits the removal budget, which bounds the writes of one log entry, and
// otherwise as a range. If the elements do not fit into a reply, it returns nil and the store refuses the command.
func (l *List) popFromTree(at End, n int) [][]byte {
	size := 0
	popped, next, ok := l.readEnd(at, n, func(b *collection.Batch, element []byte) bool {
		size += len(element)
		return l.store.CanReturn(b.Len(), size)
	})
	if !ok {
		return nil
	}
	if popped.Cost() <= l.store.Budget().Available() {
		l.deleteEachAtEnd(at, popped, next)
	} else {
		l.deleteRangeAtEnd(at, n, next)
	}
	return popped.Values()
}

// trimTree keeps n elements from an index on in a large list, which has a subkey for each element, and removes the
// others. It either rewrites the kept elements or removes both ends. The removal budget bounds how many subkeys it
// writes or deletes one by one.
func (l *List) trimTree(index, n int) {
	budget, right := l.store.Budget(), l.size-index-n
	if n == 0 {
		l.replaceAll(nil)
		return
	}
	// If fewer elements stay than go, it is cheaper to drop all subkeys and write the remaining elements again.
	if n < index+right && n*collection.SubkeyCost <= budget.Available() {
		var kept collection.Batch
		if l.tree.Collect(&kept, l.skimKeyAt(index), collection.Successor(l.skimKeyAt(index+n-1)),
			budget.Available()) {
			budget.Spend(kept.Cost())
			l.replaceAll(kept.Values())
			return
		}
	}
	l.trimEnd(Left, index)
	l.trimEnd(Right, right)
}

// trimEnd removes n elements at an end of a list with subkeys, for LTRIM. At least one must remain. It deletes them one
// by one if that fits the removal budget, because range tombstones slow down the engine's reads.
func (l *List) trimEnd(at End, n int) {
	if n == 0 {
		return
	}
	recordPopped(l.journal, at, n)
	if limit := l.store.Budget().Available(); n*collection.SubkeyCost <= limit {
		if removed, next, ok := l.readEnd(at, n,
			func(b *collection.Batch, _ []byte) bool { return b.Cost() <= limit }); ok {
			l.deleteEachAtEnd(at, removed, next)
			return
		}
	}
	// Deleting one by one would exceed the budget. A range deletion needs only the position of the new end.
	next := n
	if at == Right {
		next = l.size - 1 - n
	}
	l.deleteRangeAtEnd(at, n, positionOf(l.skimKeyAt(next)))
}

// skimKeyAt is keyAt for a list whose elements may be so large that a few of them exceed the read limit.
func (l *List) skimKeyAt(index int) (key []byte) {
	l.store.Skim(func() { key = l.keyAt(index) })
	return key
}

// readEnd reads the n elements at an end of a list with subkeys, in order to remove them. It also returns the position
// of the next element, if any, which becomes the new end. It calls fits after each element, and fails as soon as that
// returns false; so fits, rather than the usual read limit, bounds its memory. A missing element is reported as
// corruption.
func (l *List) readEnd(
	at End, n int, fits func(b *collection.Batch, element []byte) bool,
) (_ *collection.Batch, next position, ok bool) {
	var read struct { // one allocation instead of three
		collection.Batch
		next     position
		tooLarge bool
	}
	l.store.Skim(func() {
		l.visitFrom(at, func(key, element []byte) bool {
			if read.Len() == n {
				read.next = positionOf(key)
				return false
			}
			read.Add(key, element)
			read.tooLarge = !fits(&read.Batch, element)
			return !read.tooLarge
		})
	})
	if !read.tooLarge && read.Len() < n {
		l.tree.ReportMissing()
	}
	return &read.Batch, read.next, !read.tooLarge && read.Len() == n
}

// deleteEachAtEnd deletes the subkeys of the elements that [List.readEnd] has returned, one by one. next is the
// position of the new end.
func (l *List) deleteEachAtEnd(at End, removed *collection.Batch, next position) {
	l.store.Budget().Spend(removed.Cost())
	l.tree.RemoveAll(removed.Len(), at == Right, removed.At)
	l.size -= removed.Len()
	l.setEnd(at, next)
}

// deleteRangeAtEnd removes n elements at an end of a list with one range deletion, for removals that are too large to
// delete subkey by subkey. next is the position of the element that becomes the new end.
func (l *List) deleteRangeAtEnd(at End, n int, next position) {
	switch {
	case n == l.size:
		l.replaceAll(nil)
		return
	case at == Left:
		l.tree.RemoveRange(l.FirstKey(), next.key())
	default:
		l.tree.RemoveRange(collection.Successor(next.key()), l.AfterLastKey())
	}
	l.size -= n
	l.setEnd(at, next)
}

// replaceAll deletes all subkeys, and makes elements the whole list. Save unpacks it again if it is large.
func (l *List) replaceAll(elements [][]byte) {
	l.store.ClearSubkeys()
	l.packed, l.tree, l.size = elements, nil, 0
}

// matchBytes is the memory of a position in a slice that grows by doubling.
const matchBytes = 16

// matches is the result of searching a list for equal elements.
type matches struct {
	positions []position
	// first and last are the outermost positions of the other elements that the search has passed; zero if none.
	first, last position
	// complete is set if the search has reached the opposite end.
	complete bool
	// otherBytes is the size of those other elements.
	otherBytes int
}

// search finds up to n elements that equal element in a list with subkeys, starting at an end, for LREM. It also
// records the outermost positions and total size of the other elements that it passes. The caller needs those to update
// the list's ends, and to decide whether rewriting the list is cheaper.
func (l *List) search(from End, element []byte, n int) (m matches) {
	m.complete = true
	l.store.Skim(func() {
		l.visitFrom(from, func(key, other []byte) bool {
			p := positionOf(key)
			// After the n-th match, one more element is visited and counted as kept, because it may become the new end.
			if m.complete = len(m.positions) < n; m.complete && bytes.Equal(other, element) {
				m.positions = append(collection.Doubled(m.positions, 1), p)
				return l.store.Hold(matchBytes)
			}
			if m.first == 0 || p < m.first {
				m.first = p
			}
			m.last, m.otherBytes = max(m.last, p), m.otherBytes+len(other)
			return m.complete
		})
	})
	return m
}

// removeFromTree removes up to n elements that equal element from a list with subkeys, for LREM, and returns how many
// it removed. The matches are scattered, so no range deletion can remove them. It deletes each one, or rewrites the
// remaining elements if the deletions exceed the removal budget and rewriting makes a smaller log entry.
func (l *List) removeFromTree(from End, element []byte, n int) int {
	m := l.search(from, element, n)
	// CanRead(0) is false if the search has exceeded the read limit, so that the command is refused.
	if n = len(m.positions); n == 0 || !l.store.CanRead(0) {
		return 0
	}
	if m.complete && n*collection.SubkeyCost > l.store.Budget().Available() &&
		collection.CheaperToRewrite(l.size-n, m.otherBytes, n, 0) {
		l.keepOthers(element, &m)
		return n
	}
	var key []byte
	l.store.Budget().Spend(n * collection.SubkeyCost)
	l.tree.RemoveAll(n, from == Right, func(i int) (_, _ []byte) {
		key = m.positions[i].appendKey(key[:0])
		return key, element
	})
	// The search began at one end, so it has seen the new outermost element there. It has seen the one at the other end
	// only if it was complete; otherwise that end has not changed.
	if l.size -= n; m.complete || from == Left {
		l.first = m.first
	}
	if m.complete || from == Right {
		l.last = m.last
	}
	return n
}

// keepOthers rewrites a list without the elements that equal element, for an LREM that removes so many that deleting
// them one by one would cost more. m must come from a search of the whole list, so that it spans all remaining
// elements.
func (l *List) keepOthers(element []byte, m *matches) {
	var kept collection.Batch
	l.store.Skim(func() {
		l.tree.Ascend(m.first.key(), collection.Successor(m.last.key()), func(_, other []byte) bool {
			if !bytes.Equal(other, element) {
				kept.Add(nil, other)
			}
			return true
		})
	})
	l.replaceAll(kept.Values())
}
