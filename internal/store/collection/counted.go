package collection

import (
	"encoding/binary"
	"math"
)

// Counted is an order-statistic B-tree: a sequence of elements sorted by key, in which ranks are found fast: how many
// elements lie before a key, and which element has a given rank. A key is any string of bytes, also an empty one.
//
// Each element is a subkey, and so is each node of the tree. A node holds neither elements nor pointers, only its key,
// its weight and the number of elements below it. It covers the keys from its own up to the key of the next node of its
// level. So a change writes the element and a few bytes for each level.
//
//	name                        value
//	firstByte           key     what the element holds
//	firstByte + level   from    weight(uvarint) elements(uvarint)
//
//	level 2    ""                          m
//	level 1    ""         c      g         m      p
//	elements      a b bc  cc d e gh i k l  n o    p pq
//
// The children of a node are the nodes that it covers on the level below. The nodes of level 1 are the leaves, and
// their children are the elements. The root is not a subkey: the caller stores it in the head ([Counted.AppendState]).
// If there are no levels, the root's children are the elements.
//
// The weight of a node is the cost of scanning its children: one for each child, and more for a long element. A node is
// split when its weight exceeds MaxNodeWeight, and removed when it is empty. Nodes are never merged.
//
// Invariant: each level has a node with an empty key, and the key of each node is also a key on the level below.
type Counted struct {
	store     Store
	firstByte byte
	// levels is the number of levels, and weight that of the root.
	levels, weight int
	maxWeight      int // of a node: MaxNodeWeight, except in tests
	// path has the nodes that cover the last changed key, from level 1 up, as they are stored.
	path []node
	// end is the key of the leaf after path[0], or nil if there is none; it is valid if endKnown is set. It is only
	// looked up once repeated is set, which means that consecutive searches have found the same leaf.
	end                []byte
	endKnown, repeated bool
	// Ends bounds the keys of all elements. It is nil if the caller does not know such bounds.
	Ends ends

	// name is the buffer for names that are needed during one call of the store. values is memory for the values of
	// nodes and the keys of path, and is only appended to.
	name, values []byte
	// inline is the first memory of path, name and values: enough for a command that changes one short element.
	inline struct {
		path   [2]node
		name   [48]byte
		values [48]byte
	}
}

// ends gives bounds for the keys of all elements, so that scans can avoid the tombstones beyond them.
type ends interface {
	FirstKey() []byte
	AfterLastKey() []byte
}

const (
	// MaxLevels is more than the number of levels can be: each level has at most a hundredth of the nodes of the one
	// below.
	MaxLevels = 8
	// MaxNodeWeight bounds how many children are visited on each level to find a rank. A larger value makes that
	// slower; a smaller one makes more levels, and each level costs every change a write.
	MaxNodeWeight = 256
	// weightBytes is how many bytes weigh as much as another element, because a visit reads long elements whole.
	weightBytes = 256
	// maxValuesBytes is how much of Counted.values is allocated at a time, at most.
	maxValuesBytes = 1 << 10
)

// node is a node of one level, or an element as a child of a node.
type node struct {
	from             []byte
	weight, elements int
}

// NewCounted opens the order-statistic B-tree of a list or sorted set. Its subkey names begin with the byte first, or
// one of the MaxLevels bytes after it. state is the root (number of levels and weight), as AppendState returned it
// after the last change; nil if there are no elements. An invalid state is reported to the store as corruption.
func NewCounted(store Store, first byte, state []byte) *Counted {
	c := &Counted{store: store, firstByte: first, maxWeight: MaxNodeWeight}
	c.path, c.name, c.values = c.inline.path[:0], c.inline.name[:0], c.inline.values[:0]
	if state == nil {
		return c
	}
	weight, size := uint64(0), 0
	if len(state) > 0 && state[0] <= MaxLevels {
		weight, size = binary.Uvarint(state[1:])
	}
	if size <= 0 || weight > math.MaxUint32 {
		store.Damaged("corrupt head: truncated or invalid B-tree root")
		return c
	}
	c.levels, c.weight = int(state[0]), int(weight)
	return c
}

// ReportMissing reports corruption: an element or node that must exist was not found.
func (c *Counted) ReportMissing() { c.store.Damaged("corrupt B-tree: missing element or node") }

// AppendState appends the data of the root, which NewCounted needs: a few bytes.
func (c *Counted) AppendState(dst []byte) []byte {
	return binary.AppendUvarint(append(dst, byte(c.levels)), uint64(c.weight))
}

// Get returns the value of an element, if it exists.
func (c *Counted) Get(key []byte) (value []byte, found bool) {
	return c.store.Subkey(c.scratchName(0, key))
}

// scratchName is subkeyName in a buffer that the next call overwrites. The bounds of a scan need subkeyName, because
// the visitor may call other methods of the tree.
func (c *Counted) scratchName(level int, key []byte) []byte {
	c.name = c.appendName(c.name[:0], level, key)
	return c.name
}

// stableCopy returns a copy of a few bytes that is never overwritten, as the store requires of values. Copies share an
// append-only buffer, to save allocations. A full buffer is replaced, not reused, because earlier copies point into it.
func (c *Counted) stableCopy(data []byte) []byte {
	if cap(c.values)-len(c.values) < len(data) {
		c.values = make([]byte, 0, max(len(data), min(4*cap(c.values), maxValuesBytes)))
	}
	from := len(c.values)
	c.values = append(c.values, data...)
	return c.values[from:len(c.values):len(c.values)]
}

// subkeyName returns the name of the subkey for a node on a level, or for an element on level 0.
func (c *Counted) subkeyName(level int, key []byte) []byte {
	return c.appendName(make([]byte, 0, 1+len(key)), level, key)
}

func (c *Counted) appendName(dst []byte, level int, key []byte) []byte {
	return append(append(dst, c.firstByte+byte(level)), key...)
}

func (c *Counted) ascend(level int, from, to []byte, visit func(key, value []byte) bool) {
	c.store.Ascend(c.subkeyName(level, from), c.upperBound(level, to),
		func(name, value []byte) bool { return visit(name[1:], value) })
}

func (c *Counted) descend(level int, from, to []byte, visit func(key, value []byte) bool) {
	c.store.Descend(c.subkeyName(level, from), c.upperBound(level, to),
		func(name, value []byte) bool { return visit(name[1:], value) })
}

// upperBound returns the exclusive end of a scan of a level's keys below to. A nil to means the whole level.
func (c *Counted) upperBound(level int, to []byte) []byte {
	if to == nil {
		return c.subkeyName(level+1, nil)
	}
	return c.subkeyName(level, to)
}

// Successor returns the smallest key above key.
func Successor(key []byte) []byte { return append(append(make([]byte, 0, len(key)+1), key...), 0) }

// readNode decodes a stored node, or reports corruption.
func (c *Counted) readNode(value []byte) node {
	n, ok := decodeNode(value)
	if !ok {
		c.store.Damaged("corrupt B-tree node: truncated or invalid counts")
	}
	return n
}

// decodeNode decodes the weight and element count of a stored B-tree node. The node's key is in the subkey's name, and
// is left to the caller.
func decodeNode(value []byte) (n node, ok bool) {
	weight, size := binary.Uvarint(value)
	elements, more := binary.Uvarint(value[max(size, 0):])
	if size <= 0 || more <= 0 || max(weight, elements) > math.MaxUint32 {
		return node{}, false
	}
	return node{weight: int(weight), elements: int(elements)}, true
}

// weightOf returns how much an element adds to the weight of its node. A child node adds one.
func weightOf(key, value []byte) int { return 1 + (len(key)+len(value))/weightBytes }
