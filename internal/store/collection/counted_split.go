package collection

import (
	"bytes"
	"slices"
)

// Fill bulk loads count elements into an empty B-tree, which is cheaper than inserting them one by one. element returns
// the i-th one; keys must ascend.
func (c *Counted) Fill(count int, element func(i int) (key, value []byte)) {
	nodes, weight, name := make([]node, count), 0, []byte(nil)
	for i := range nodes {
		key, value := element(i)
		name = append(append(name[:0], c.firstByte), key...)
		c.store.SetSubkey(name, value)
		nodes[i] = node{from: key, weight: weightOf(key, value), elements: 1}
		weight += nodes[i].weight
	}
	// Bulk load from the bottom up, until the top level fits under the root.
	for weight > c.maxWeight {
		c.levels++
		nodes = c.buildLevel(nodes)
		weight = len(nodes)
	}
	c.weight = weight
}

// buildLevel writes the nodes of the uppermost level, whose children are below, and returns them as children of the
// next level. It fills nodes to three quarters, so that elements can be added without a split.
func (c *Counted) buildLevel(below []node) (nodes []node) {
	set := func(n *node) {
		c.setNode(c.levels, n)
		nodes = append(nodes, node{from: n.from, weight: 1, elements: n.elements})
	}
	open := node{}
	for i := range below {
		if open.weight > 0 && open.weight+below[i].weight > c.maxWeight*3/4 {
			set(&open)
			open = node{from: separator(c.levels, below, i)}
		}
		open.weight += below[i].weight
		open.elements += below[i].elements
	}
	set(&open)
	return nodes
}

// addLevel makes the B-tree one level taller when the root has become too heavy: it adds a level between the root and
// its children. child is the key of the child that the last change added.
func (c *Counted) addLevel(child []byte) {
	c.levels++
	// The new level begins as one node with the empty key and all children of the root, and is then split like any
	// other.
	all, _ := c.children(c.levels, &node{weight: c.weight})
	top := node{weight: c.weight}
	for i := range all {
		top.elements += all[i].elements
	}
	c.weight = 1
	if _, ok := c.split(c.levels, &top, child); ok {
		c.weight++
	}
	c.setNode(c.levels, &top)
}

// split moves about half of the children of an overweight B-tree node to a new right sibling, writes the sibling and
// returns its key. The caller writes n. A node with a single child is not split. child is the key of the child that the
// last change added: at either end of the level, it indicates sequential inserts.
func (c *Counted) split(level int, n *node, child []byte) (from []byte, ok bool) {
	all, last := c.children(level, n)
	if len(all) < 2 {
		return nil, false
	}
	at := 0
	switch {
	case last && bytes.Equal(all[len(all)-1].from, child):
		at = len(all) - 1 // appending: leave the old node full, since later appends will not reach it
	case len(n.from) == 0 && (bytes.Equal(all[0].from, child) || bytes.Equal(all[1].from, child)):
		at = 1 // prepending: the same, mirrored
	default:
		at = splitPoint(level, all, n.weight)
	}
	right := node{from: separator(level, all, at)}
	for _, moved := range all[at:] {
		right.weight += moved.weight
		right.elements += moved.elements
	}
	n.weight -= right.weight
	n.elements -= right.elements
	c.setNode(level, &right)
	return right.from, true
}

// splitPoint returns the index of the child at which the right half of a split B-tree node begins. Among the splits
// that leave at least a quarter of the weight on each side, it chooses the one with the shortest separator key, because
// that key is stored in the new node's name. If there is no such split, it chooses the one closest to the middle.
func splitPoint(level int, all []node, weight int) int {
	best, shortest, nearest := 0, 0, 0
	before := 0
	for at := 1; at < len(all); at++ {
		before += all[at-1].weight
		// distance is zero for every split that leaves a quarter to three quarters of the weight on the left.
		distance := max(0, max(2*before-weight, weight-2*before)-weight/2)
		length := len(separator(level, all, at))
		if best == 0 || distance < nearest || distance == nearest && length < shortest {
			best, shortest, nearest = at, length, distance
		}
	}
	return best
}

// separator returns the key for a new node on a level whose first child is all[at]. A leaf takes the shortest prefix of
// its first element's key that sorts after the previous element. A higher node must take its first child's whole key,
// because each key must also exist on the level below.
func separator(level int, all []node, at int) []byte {
	key := all[at].from
	if level > 1 {
		return key
	}
	before, n := all[at-1].from, 0
	for n < len(before) && before[n] == key[n] {
		n++
	}
	return key[:n+1]
}

// children reads the children of a B-tree node, for a split. last reports whether the node is the last one of its
// level.
func (c *Counted) children(level int, n *node) (all []node, last bool) {
	// A node does not store where it ends. Its children are those from its key on whose weights add up to its own, so
	// n.weight must match what is stored on the level below.
	last = true
	weight := 0
	c.ascend(level-1, n.from, nil, func(name, value []byte) bool {
		if last = weight < n.weight; !last {
			return false
		}
		child := node{weight: 1, elements: 1}
		if level > 1 {
			child.elements = c.readNode(value).elements
		} else {
			child.weight = weightOf(name, value)
		}
		child.from = slices.Clone(name)
		all = append(all, child)
		weight += child.weight
		return true
	})
	return all, last
}
