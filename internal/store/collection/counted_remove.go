package collection

import (
	"bytes"
	"slices"
)

// A large removal does not update the tree for each element. It reads all leaves, the nodes of level 1, subtracts what
// they lose, and builds the higher levels again. There is one leaf for 100 to 250 short elements.

// leaf is a node of level 1, or the root if there are no levels.
type leaf struct {
	node
	changed bool
}

func (l *leaf) subtract(weight, elements int) {
	l.weight, l.elements, l.changed = l.weight-weight, l.elements-elements, true
}

// RemoveAll removes count existing elements. element returns the i-th one, whose key is valid until the next call. The
// keys must ascend, or descend if down is set.
func (c *Counted) RemoveAll(count int, down bool, element func(i int) (key, value []byte)) {
	// The bulk path reads every leaf of the tree, which only pays off if there are more removals than leaves.
	if !c.outnumbersLeaves(count) {
		c.changeAll(count, -1, element, c.Remove, func(name, _ []byte) { c.store.DeleteSubkey(name) })
		return
	}
	ascending := func(i int) (key, value []byte) {
		if down {
			i = count - 1 - i
		}
		return element(i)
	}
	// Leaves and elements are both in key order, so one merge pass finds the leaf of each element.
	leaves, at := c.readLeaves(), 0
	if leaves == nil {
		return
	}
	for i := range count {
		key, value := ascending(i)
		for at+1 < len(leaves) && bytes.Compare(leaves[at+1].from, key) <= 0 {
			at++
		}
		leaves[at].subtract(weightOf(key, value), 1)
	}
	c.writeLeaves(leaves)
	// The elements are deleted last. A store indexes all earlier writes before it serves a read, and writeLeaves reads.
	var name []byte
	for i := range count {
		key, _ := ascending(i)
		name = append(append(name[:0], c.firstByte), key...)
		c.store.DeleteSubkey(name)
	}
}

// outnumbersLeaves reports whether count is more than one leaf can hold, and more than the number of leaves. That
// number is not stored, so it uses an upper bound: the root's children, times maxWeight for each level above the
// leaves.
func (c *Counted) outnumbersLeaves(count int) bool {
	leaves := c.weight
	for level := c.levels; level > 1 && leaves < count; level-- {
		leaves *= c.maxWeight
	}
	return count > max(leaves, c.maxWeight)
}

// RemoveRange removes the elements whose keys lie in [from, to) with one range deletion. It reads all leaves, but the
// elements of at most two. A nil to means no upper bound.
func (c *Counted) RemoveRange(from, to []byte) {
	leaves := c.readLeaves()
	if leaves == nil {
		return
	}
	for i := range leaves {
		l := &leaves[i]
		// Intersect the leaf's range with [from, to). A leaf that lies wholly inside loses all that it counts. Only the
		// two at the edges need a scan of their elements, which must happen before the range deletion hides them.
		start, end, whole := l.from, []byte(nil), true
		if i+1 < len(leaves) {
			end = leaves[i+1].from
		}
		if bytes.Compare(start, from) < 0 {
			start, whole = from, false
		}
		if to != nil && (end == nil || bytes.Compare(to, end) < 0) {
			end, whole = to, false
		}
		if whole {
			l.subtract(l.weight, l.elements)
		} else if end == nil || bytes.Compare(start, end) < 0 {
			c.ascend(0, start, end, func(key, value []byte) bool {
				l.subtract(weightOf(key, value), 1)
				return true
			})
		}
	}
	c.store.DeleteSubkeys(c.subkeyName(0, from), c.upperBound(0, to))
	c.writeLeaves(leaves)
}

// readLeaves returns all leaves of the B-tree in key order, for a bulk removal. A tree without levels has its root as
// the only leaf. It returns nil if the command is refused, because it has read too much or the tree is corrupt.
func (c *Counted) readLeaves() (leaves []leaf) {
	if c.levels == 0 {
		return []leaf{{node: node{weight: c.weight}}}
	}
	c.store.Skim(func() {
		c.ascend(1, nil, nil, func(key, value []byte) bool {
			l := leaf{node: c.readNode(value)}
			l.from = slices.Clone(key)
			leaves = append(leaves, l)
			return true
		})
	})
	if len(leaves) == 0 {
		c.ReportMissing()
	}
	// A refusal ends the scan silently, so the list may be incomplete.
	if !c.store.CanRead(0) {
		return nil
	}
	return leaves
}

// writeLeaves ends a bulk removal from the B-tree: it stores the changed leaves, deletes the empty ones, and rebuilds
// the levels above them. leaves must be all leaves, in key order.
func (c *Counted) writeLeaves(leaves []leaf) {
	if c.levels == 0 {
		c.weight = leaves[0].weight
		return
	}
	// Leaves may disappear and the first one may change its key, which would leave upper nodes whose keys are not on
	// the level below. Those levels are small, so they are deleted and rebuilt instead of repaired.
	var upper [][]byte
	c.store.Names(c.subkeyName(2, nil), c.upperBound(c.levels, nil), func(name []byte) bool {
		upper = append(upper, slices.Clone(name))
		return true
	})
	for _, name := range upper {
		c.store.DeleteSubkey(name)
	}
	var nodes []node
	for i := range leaves {
		l := &leaves[i]
		if l.elements <= 0 {
			c.store.DeleteSubkey(c.subkeyName(1, l.from))
			continue
		}
		if len(nodes) == 0 && len(l.from) > 0 { // the first node of a level has the empty key
			c.store.DeleteSubkey(c.subkeyName(1, l.from))
			l.from, l.changed = nil, true
		}
		if l.changed {
			c.setNode(1, &l.node)
		}
		nodes = append(nodes, node{from: l.from, weight: 1, elements: l.elements})
	}
	// Add levels until the top one fits under the root. shrink then drops level 1 too, if at most one light leaf is
	// left.
	for c.levels = 1; len(nodes) > c.maxWeight; {
		c.levels++
		nodes = c.buildLevel(nodes)
	}
	c.weight, c.path = len(nodes), c.path[:0]
	c.shrink()
}

// Collect copies the elements whose keys lie in [from, to) into a batch, for a removal that will delete or rewrite them
// one by one. It returns false once that would cost more than limit (see [Batch.Cost]), or if the command is refused.
func (c *Counted) Collect(b *Batch, from, to []byte, limit int) bool {
	c.store.Skim(func() {
		c.ascend(0, from, to, func(key, value []byte) bool {
			b.Add(key, value)
			return b.Cost() <= limit
		})
	})
	return b.Cost() <= limit && c.store.CanRead(0)
}
