package collection

import (
	"bytes"
	"slices"
	"sort"
)

// Ascend visits the elements whose keys lie in [from, to), in order, until visit returns false. It reads leaf by leaf
// from the store's cache, and scans the rest of the range directly from the first leaf that is not cached. A nil to
// means no upper bound. key and value are valid during the call of visit, which must not change the sequence.
func (c *Counted) Ascend(from, to []byte, visit func(key, value []byte) bool) {
	for to == nil || bytes.Compare(from, to) < 0 {
		leaf, elements := c.cachedLeaf(goal{by: atKey, key: from}, from, to)
		if elements == nil {
			c.ascend(0, from, to, visit)
			return
		}
		for i, end := elements.between(from, to); i < end; i++ {
			if !c.visitCached(elements, i, visit) {
				return
			}
		}
		if from = leaf.to; from == nil {
			return
		}
	}
}

// Descend visits the elements whose keys lie in [from, to), in reverse order, until visit returns false. It reads leaf
// by leaf from the store's cache, and scans the rest of the range directly from the first leaf that is not cached. The
// arguments are as for [Counted.Ascend].
func (c *Counted) Descend(from, to []byte, visit func(key, value []byte) bool) {
	for to == nil || bytes.Compare(from, to) < 0 {
		leaf, elements := c.cachedLeaf(goal{by: beforeKey, key: to}, from, to)
		if elements == nil {
			c.descend(0, from, to, visit)
			return
		}
		for first, i := elements.between(from, to); i > first; i-- {
			if !c.visitCached(elements, i-1, visit) {
				return
			}
		}
		// Only the first leaf has the empty key.
		if to = leaf.from; len(to) == 0 {
			return
		}
	}
}

// Rank returns how many elements have smaller keys. The counts in the B-tree's nodes give the number before the key's
// leaf, so only the elements of that leaf are searched.
func (c *Counted) Rank(key []byte) int {
	if len(key) == 0 {
		return 0
	}
	leaf, elements := c.findLeaf(goal{by: atKey, key: key})
	if elements != nil {
		return leaf.before + elements.below(key)
	}
	rank := leaf.before
	c.ascend(0, leaf.from, key, func(_, _ []byte) bool {
		rank++
		return true
	})
	return rank
}

// At returns the element with a rank, counted from 0, if it exists. The caller owns both slices.
func (c *Counted) At(rank int) (key, value []byte, found bool) {
	var at struct { // one allocation instead of three
		key, value []byte
		found      bool
	}
	c.AscendAt(rank, func(key, value []byte) bool {
		at.key, at.value, at.found = slices.Clone(key), slices.Clone(value), true
		return false
	})
	return at.key, at.value, at.found
}

// AscendAt visits the elements in order, starting at a rank (counted from 0), until visit returns false. The counts in
// the B-tree's nodes lead to the leaf with that rank, so only elements of that leaf are skipped one by one.
func (c *Counted) AscendAt(rank int, visit func(key, value []byte) bool) {
	if rank < 0 {
		return
	}
	leaf, elements := c.findLeaf(goal{by: atRank, rank: rank})
	if elements == nil {
		skip := rank - leaf.before
		c.ascend(0, leaf.from, nil, func(key, value []byte) bool {
			skip--
			return skip >= 0 || visit(key, value)
		})
		return
	}
	for i := rank - leaf.before; i < elements.len(); i++ {
		if !c.visitCached(elements, i, visit) {
			return
		}
	}
	if leaf.to != nil {
		c.Ascend(leaf.to, nil, visit)
	}
}

// visitCached charges the i-th element of a cached group to the read limit, visits it, and reports whether to continue.
func (c *Counted) visitCached(elements packedGroup, i int, visit func(key, value []byte) bool) bool {
	key, value := elements.child(i)
	return c.store.MayRead(len(key)+len(value)) && visit(key, value)
}

// goal is the place in the sequence that a search looks for.
type goal struct {
	by   goalKind
	key  []byte
	rank int
}

type goalKind uint8

const (
	atRank goalKind = iota
	atKey
	beforeKey // just before it; a nil key is the end of the sequence
)

// precedes reports whether the position that a B-tree search looks for lies before the node with this key. before is
// the rank of the node's first element. The search descends into the last child for which the result is false.
func (g goal) precedes(key []byte, before int) bool {
	switch g.by {
	case atRank:
		return g.rank < before
	case atKey:
		return bytes.Compare(g.key, key) < 0
	default:
		return g.key != nil && bytes.Compare(g.key, key) <= 0
	}
}

// cover is the range of keys [from, to) that a node covers; a nil to means no upper bound. before is the number of
// elements with smaller keys. The zero value is the root's.
type cover struct {
	from, to []byte
	before   int
}

// findLeaf descends from the root to the leaf that covers a goal. It also returns the leaf's elements if the store
// caches them.
func (c *Counted) findLeaf(g goal) (at cover, elements packedGroup) {
	for level := c.levels; level > 0; level-- {
		child, ok := c.cachedChild(level, at, g, rankReads)
		if !ok {
			child = c.scanChild(level, at, g)
		}
		at = child
	}
	return at, c.cachedElements(at, rankReads)
}

// cachedLeaf is findLeaf for a read of the keys in [from, to), using only cached groups. If one is not cached, elements
// is nil, and the caller scans the elements directly.
func (c *Counted) cachedLeaf(g goal, from, to []byte) (at cover, elements packedGroup) {
	for level := c.levels; level > 0; level-- {
		var ok bool
		if at, ok = c.cachedChild(level, at, g, rangeReads); !ok {
			return at, nil
		}
	}
	// Beyond the ends of a queue lie many tombstones, which the engine skips slowly. Without Ends, loading the first or
	// last leaf into the cache would scan them, so that is only done for a read that would scan them anyway.
	if c.Ends == nil && (len(at.from) == 0 && len(from) > 0 || at.to == nil && to != nil) {
		return at, nil
	}
	return at, c.cachedElements(at, rangeReads)
}

// cachedElements returns the elements of a leaf, or nil if the store does not cache them. reads is [Group.Reads].
func (c *Counted) cachedElements(at cover, reads int) packedGroup {
	if c.Ends != nil && len(at.from) == 0 {
		at.from = c.Ends.FirstKey()
	}
	if c.Ends != nil && at.to == nil {
		at.to = c.Ends.AfterLastKey()
	}
	return c.store.CachedGroup(Group{First: c.firstByte, From: at.from, To: at.to, Reads: reads, Pack: packElements})
}

// cachedChild returns the child of parent that covers a goal, by binary search in the cached group of its children.
// level is that of the children. ok is false if they are not cached.
func (c *Counted) cachedChild(level int, parent cover, g goal, reads int) (child cover, ok bool) {
	nodes := packedGroup(c.store.CachedGroup(Group{
		First: c.firstByte + byte(level), From: parent.from, To: parent.to, Reads: reads, Pack: packNodes,
	}))
	if nodes == nil {
		return child, false
	}
	next := sort.Search(nodes.len(), func(i int) bool {
		key, before := nodes.node(i)
		return g.precedes(key, parent.before+before)
	})
	if next == 0 { // the first child is missing
		return child, false
	}
	from, before := nodes.node(next - 1)
	child = cover{from: from, to: parent.to, before: parent.before + before}
	if next < nodes.len() {
		child.to, _ = nodes.node(next)
	}
	return child, true
}

// scanChild returns the key range and first rank of the child of parent that covers a goal, for one step of a descent
// through the B-tree. It scans the children, which are on the given level, in the store and adds up their element
// counts. It is the fallback of cachedChild.
func (c *Counted) scanChild(level int, parent cover, g goal) cover {
	child, before := parent, parent.before
	child.from = slices.Clone(parent.from)
	c.ascend(level, parent.from, parent.to, func(key, value []byte) bool {
		if g.precedes(key, before) {
			child.to = slices.Clone(key)
			return false
		}
		child.from, child.before = append(child.from[:0], key...), before
		before += c.readNode(value).elements
		return true
	})
	return child
}
