package collection

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// Insert adds an element, whose key must not exist, to the B-tree. It updates the counts of the nodes above the
// element, and splits those whose weight (the cost of scanning their children) exceeds the limit.
func (c *Counted) Insert(key, value []byte) {
	c.findPath(key)
	c.store.SetSubkey(c.scratchName(0, key), value)
	// Update the path from the leaf up. Every node gains an element. Weight counts only direct children, so above the
	// leaf a node gains weight only if its child was split. split reads a node's children from the store, so the
	// element and each lower level must be written before the next level is handled.
	child, weight, divided := key, weightOf(key, value), false
	for i := range c.path {
		n := &c.path[i]
		n.elements++
		n.weight += weight
		weight = 0
		if n.weight > c.maxWeight {
			if from, ok := c.split(i+1, n, child); ok {
				child, weight = from, 1
				divided = true
			}
		}
		c.setNode(i+1, n)
	}
	c.weight += weight
	if c.weight > c.maxWeight {
		c.addLevel(child)
		divided = true
	}
	if divided { // the key may now belong to a new node, so the cached path is invalid
		c.path = c.path[:0]
	}
}

// InsertAll is Insert for count elements, which are faster to add if they are neighbors. It calls element once for
// each, in order.
func (c *Counted) InsertAll(count int, element func(i int) (key, value []byte)) {
	c.changeAll(count, 1, element, c.Insert, c.store.SetSubkey)
}

// changeAll adds or removes elements, as sign says. As long as they only change the counts of the cached path, it calls
// write for their subkeys, and stores the nodes once afterwards. It calls change for the others, and for the last
// one, after which the tree may need fewer levels.
func (c *Counted) changeAll(count, sign int, element func(i int) (key, value []byte), change, write func(_, _ []byte)) {
	isStored := true
	for i := range count {
		key, value := element(i)
		if i < count-1 && c.addToCachedPath(key, sign*weightOf(key, value), sign) {
			write(c.scratchName(0, key), value)
			isStored = false
			continue
		}
		for level := 0; !isStored && level < len(c.path); level++ {
			c.setNode(level+1, &c.path[level])
		}
		isStored = true
		change(key, value)
	}
}

// addToCachedPath changes the counts of the cached path, if that covers a key and its leaf becomes neither full nor
// empty. It stores nothing.
func (c *Counted) addToCachedPath(key []byte, weight, elements int) bool {
	isCovered := c.levels > 0 && len(c.path) == c.levels && c.covers(key)
	if !isCovered || c.path[0].weight+weight > c.maxWeight || c.path[0].elements+elements <= 0 {
		return false
	}
	c.path[0].weight += weight
	for i := range c.path {
		c.path[i].elements += elements
	}
	return true
}

// Replace changes the value of an existing element from old to value. A long value weighs more, so the weight of the
// element's leaf may change too. Replace never splits: a leaf that becomes too heavy is split by the next Insert into
// it.
func (c *Counted) Replace(key, old, value []byte) {
	c.store.SetSubkey(c.scratchName(0, key), value)
	growth := weightOf(key, value) - weightOf(key, old)
	switch {
	case growth == 0:
	case c.levels == 0:
		c.weight += growth
	default:
		c.findPath(key)
		c.path[0].weight += growth
		c.setNode(1, &c.path[0])
	}
}

// Remove removes an existing element from the B-tree, lowers the counts of the nodes above it, and removes those that
// become empty. value must be the element's stored value, which determines how much weight its leaf loses.
func (c *Counted) Remove(key, value []byte) {
	c.store.DeleteSubkey(c.scratchName(0, key))
	if c.levels == 0 {
		c.weight -= weightOf(key, value)
		return
	}
	c.findPath(key)
	c.path[0].weight -= weightOf(key, value)
	empty := 0 // the highest level at which the node has become empty
	for i := range c.path {
		c.path[i].elements--
		if c.path[i].elements == 0 {
			empty = i + 1
		}
	}
	if empty > 0 {
		c.removeEmptyNodes(empty)
	}
	for i := empty; i < len(c.path); i++ {
		c.setNode(i+1, &c.path[i])
	}
	// If nodes were removed, the cached path names them and is invalid.
	if c.shrink(); empty > 0 {
		c.path = c.path[:0]
	}
}

// findPath sets c.path to the nodes that cover a key, one for each level. Commands often change neighbouring elements,
// so it keeps the previous path if that is known to cover the key.
func (c *Counted) findPath(key []byte) {
	if len(c.path) != c.levels || c.levels > 0 && !c.covers(key) {
		c.searchPath(key)
	}
}

// covers reports whether the cached path of B-tree nodes is known to cover a key, so that a search can be skipped.
// Finding where the leaf ends costs a seek of its own, so it returns false until two consecutive searches have found
// the same leaf (c.repeated).
func (c *Counted) covers(key []byte) bool {
	// Only the leaf's range is checked. That of each ancestor includes it, because every key of a level is also a key
	// on the level below.
	if !c.repeated || bytes.Compare(key, c.path[0].from) < 0 {
		return false
	}
	if !c.endKnown {
		c.end, c.endKnown = nil, true
		c.store.Names(c.subkeyName(1, Successor(c.path[0].from)), c.upperBound(1, nil), func(name []byte) bool {
			c.end = slices.Clone(name[1:])
			return false
		})
	}
	return c.end == nil || bytes.Compare(key, c.end) < 0
}

// searchPath reads the nodes that cover a key into path. On each level that is the last node whose key is not greater,
// so one reverse seek finds it, without a descent from the root. There always is one: the first has the empty key.
func (c *Counted) searchPath(key []byte) {
	known := len(c.path) == c.levels
	c.repeated, c.endKnown = false, false
	c.path = slices.Grow(c.path[:0], c.levels)[:c.levels]
	c.name = append(c.scratchName(0, key), 0) // the successor of key
	for i := range c.path {
		c.name[0] = c.firstByte + byte(i+1)
		name, value, found := c.store.Last(c.name[:1], c.name)
		if !found {
			c.path[i] = node{}
			c.ReportMissing()
			continue
		}
		// A node that the previous search found too keeps its copy of the key. If it is the leaf, covers may use the
		// cached path from now on.
		from := c.path[i].from
		if same := known && bytes.Equal(name[1:], from); !same {
			from = c.stableCopy(name[1:])
		} else if i == 0 {
			c.repeated = true
		}
		c.path[i] = c.readNode(value)
		c.path[i].from = from
	}
}

func (c *Counted) setNode(level int, n *node) {
	var buffer [2 * binary.MaxVarintLen64]byte
	value := binary.AppendUvarint(binary.AppendUvarint(buffer[:0], uint64(n.weight)), uint64(n.elements))
	c.store.SetSubkey(c.scratchName(level, n.from), c.stableCopy(value))
}

// removeEmptyNodes removes the nodes of the path on levels 1 to level, which have all become empty, and lowers the
// weight of their parent. The caller stores the parent.
func (c *Counted) removeEmptyNodes(level int) {
	// Each of these nodes is the only child of the one above it, so they all have the same key.
	from, parent := c.path[0].from, &node{weight: c.weight}
	if level < c.levels {
		parent = &c.path[level]
	}
	parent.weight--
	removed := from
	// A first child shares its key with its parent. If it were deleted, the keys up to its next sibling would fall to a
	// node under another parent, or to none. So the sibling and its first descendants move to this key, and their old
	// subkeys are deleted instead. Their counts stay right, because no element lies between the two keys.
	if bytes.Equal(from, parent.from) && parent.weight > 0 {
		c.ascend(level, Successor(from), nil, func(name, _ []byte) bool {
			removed = slices.Clone(name)
			return false
		})
		for l := 1; l <= level; l++ {
			value, _ := c.store.Subkey(c.subkeyName(l, removed))
			c.store.SetSubkey(c.subkeyName(l, from), slices.Clone(value))
		}
	}
	for l := 1; l <= level; l++ {
		c.store.DeleteSubkey(c.subkeyName(l, removed))
	}
	if level == c.levels {
		c.weight = parent.weight
	}
}

// shrink lowers the B-tree after a removal: while the root has at most one child, it deletes the top level, and the
// root takes over that child's children. It keeps a child that is more than half full, because the level would soon
// have to be added again.
func (c *Counted) shrink() {
	for c.levels > 0 && c.weight <= 1 {
		top := node{}
		if c.weight == 1 {
			value, _ := c.store.Subkey(c.subkeyName(c.levels, nil))
			top = c.readNode(value)
		}
		if top.weight > c.maxWeight/2 {
			return
		}
		c.store.DeleteSubkey(c.subkeyName(c.levels, nil))
		c.weight = top.weight
		c.levels--
	}
}
