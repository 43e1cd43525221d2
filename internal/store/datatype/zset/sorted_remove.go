package zset

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/collection"
)

// RemoveRange removes the elements of a range, which must not be reversed, and returns how many there were. A small
// range is removed element by element. A large one is removed by rank, which can use a range deletion.
func (s *SortedSet) RemoveRange(r Range) int {
	// Most ranges are small, so first try to collect the whole range: that needs no ranks.
	var few collection.Batch
	s.visitKeys(r, func(p sortKey) bool {
		few.Add(p.key, p.value())
		return few.Cost() <= collection.SmallRemoval
	})
	if few.Cost() <= collection.SmallRemoval {
		s.removeAll(&few, false)
		return few.Len()
	}
	n := s.countIn(r)
	s.removeRanks(s.Rank(r.From)+r.Skip, n)
	return n
}

// Pop removes and returns up to n elements with the lowest scores, or the highest. It deletes them one by one if the
// command's budget for removals allows, and otherwise as a range of ranks. If they exceed what a reply may hold, the
// command fails and Pop removes nothing.
func (s *SortedSet) Pop(highest bool, n int) []Scored {
	var popped collection.Batch
	s.store.Skim(func() {
		s.visitKeys(Range{Reverse: highest, Limit: n}, func(p sortKey) bool {
			popped.Add(p.key, p.value())
			// The reply has two values for each element, and at least the bytes of the members.
			return s.store.CanReturn(2*popped.Len(), len(popped.Data)-scoreBytes*popped.Len())
		})
	})
	switch n = popped.Len(); {
	case !s.store.CanRead(0):
		return nil
	case popped.Cost() <= s.maxBatchCost():
		s.removeAll(&popped, highest)
	case highest:
		s.removeRanks(s.size-n, n)
	default:
		s.removeRanks(0, n)
	}
	return scoredOf(&popped)
}

// maxBatchCost returns the cost of the largest batch that may be written. Each element has two subkeys.
func (s *SortedSet) maxBatchCost() int { return s.store.Budget().Available() / 2 }

// removeRanks removes n consecutive elements, starting at rank first, from a set that is stored in subkeys. It bounds
// the writes of one command. If the budget for removals allows, it rebuilds the set from the remaining elements or
// deletes the removed ones, whichever are fewer. Otherwise it deletes a range of the score-ordered tree only, and
// leaves stale entries in the member index, which later writes sweep.
func (s *SortedSet) removeRanks(first, n int) {
	left, limit := s.size-n, s.maxBatchCost()
	if left <= 0 {
		s.replaceAll(nil)
		return
	}
	from, to := s.boundAt(first), Bound(nil)
	if first+n < s.size {
		to = s.boundAt(first + n)
	}
	// In the first two cases, the number of elements gives a lower bound of the cost. Collect finds the real cost, and
	// fails if it is over the limit. Nothing is written until a case has succeeded.
	var kept, removed collection.Batch
	switch {
	case left < n && left*collection.SubkeyCost <= limit && s.tree.Collect(&kept, nil, from, limit) &&
		(to == nil || s.tree.Collect(&kept, to, nil, limit)):
		s.store.Budget().Spend(2 * kept.Cost())
		s.replaceAll(scoredOf(&kept))
	case n*collection.SubkeyCost <= limit && s.tree.Collect(&removed, from, to, limit):
		s.removeAll(&removed, false)
	default:
		// The removed members stay in the member index, at any hash. Unless the sweep restarts, lookups would treat
		// them as live.
		s.tree.RemoveRange(from, to)
		s.size, s.changed = left, true
		s.stale.restart()
	}
}

// removeAll removes a batch of existing elements, which ascend, or descend if down is set. A small batch is removed
// one by one, and a large one from the tree in bulk. The command's budget for removals is charged twice, because each
// element has two subkeys: one in the score-ordered tree and one in the member index.
func (s *SortedSet) removeAll(b *collection.Batch, down bool) {
	s.store.Budget().Spend(2 * b.Cost())
	if b.Len() <= collection.MaxNodeWeight || s.tree == nil {
		for i := range b.Len() {
			e := scoredAt(b, i)
			s.remove(e.Member, e.Score)
		}
		return
	}
	s.tree.RemoveAll(b.Len(), down, b.At)
	names := make([][]byte, b.Len())
	for i := range names {
		names[i] = collection.SubkeyName(scoredAt(b, i).Member)
	}
	slices.SortFunc(names, bytes.Compare) // once here, instead of in the engine of each replica
	for _, name := range names {
		s.store.DeleteSubkey(name)
	}
	s.size, s.changed = s.size-b.Len(), true
}

// replaceAll deletes all subkeys, and makes elements the whole set.
func (s *SortedSet) replaceAll(elements []Scored) {
	s.store.ClearSubkeys()
	*s = SortedSet{store: s.store, skiplist: s.skiplist, changed: true}
	s.Fill(elements)
}

func scoredAt(b *collection.Batch, i int) Scored {
	key, value := b.At(i)
	return sortKey{key, len(value) > 0}.scored()
}

func scoredOf(b *collection.Batch) []Scored {
	elements := make([]Scored, b.Len())
	for i := range elements {
		elements[i] = scoredAt(b, i)
	}
	return elements
}
