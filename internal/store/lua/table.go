package lua

import (
	"math"
	"math/bits"
)

// Table is a Lua table: an array for the keys from 1 on, and a hash table of nodes for all others.
//
// Each key has a home node, which its hash chooses. A new key goes there if the node is free. If the node holds a key
// that is at home there, the new one goes to the last free node, and is linked to the list of the home node. If the
// node holds a key with another home, that key moves to the last free node instead. When no node is free, the table is
// rehashed: the array gets the largest size at which more than half of it is used, and all other keys are inserted into
// new nodes. All this happens at the same moments as in Lua 5.1, because scripts see the keys in the order of the
// nodes.
type Table struct {
	array []Value
	nodes []node // none, or a power of two
	free  int    // all nodes from here on have a key
	// meta is the metatable.
	meta *Table
	// frozen says that the table must not change any more.
	frozen bool
	mark   mark
	id     uint32
}

type node struct {
	key, value Value
	next       int // position plus one of the next node in the list; 0: there is none
}

const (
	valueBytes = 24
	nodeBytes  = 2*valueBytes + 8
	tableBytes = 96
	// maxArrayBits is the binary logarithm of the largest array size.
	maxArrayBits = 26
)

// hashOf returns the hash of a string exactly as Lua 5.1 computes it, from at most 32 of its bytes. It must be the same
// hash, because it determines the order in which scripts see a table's keys.
func hashOf(text string) uint32 {
	h, step := uint32(len(text)), len(text)>>5+1
	for i := len(text); i >= step; i -= step {
		h ^= h<<5 + h>>2 + uint32(text[i-1])
	}
	return h
}

// arrayIndex returns the key if it is an integer of 32 bits, or -1.
func arrayIndex(key Value) int {
	if _, ok := key.ref.(numberMark); ok {
		if n := int(int32(key.num)); float64(n) == key.num {
			return n
		}
	}
	return -1
}

// home returns the node of a Lua table's hash part at which the collision chain of a key starts (Lua's main position).
// The table must have nodes. Strings, numbers and booleans are hashed as in Lua 5.1, so that pairs has the same order.
// Tables and functions use their ids in place of addresses, which would differ between runs. As in Lua, numbers and ids
// are reduced by an odd modulus, since their low bits may be poorly distributed.
func (t *Table) home(key Value) int {
	size := uint32(len(t.nodes))
	switch x := key.ref.(type) {
	case *str:
		if !x.hashed {
			x.hash, x.hashed = hashOf(x.text), true
		}
		return int(x.hash & (size - 1))
	case numberMark:
		// 0 and -0 are the same key, but have different bits.
		if key.num == 0 {
			return 0
		}
		b := math.Float64bits(key.num)
		return int((uint32(b) + uint32(b>>32)) % ((size - 1) | 1))
	case bool:
		if x {
			return int(1 & (size - 1))
		}
		return 0
	case *Table:
		return int(x.id % ((size - 1) | 1))
	case *Function:
		return int(x.id % ((size - 1) | 1))
	}
	return 0
}

// find returns the position of a key in a Lua table's hash part, or -1. It follows the collision chain from the key's
// home node. Links are stored plus one, so that zero ends a chain.
func (t *Table) find(key Value) int {
	if len(t.nodes) == 0 {
		return -1
	}
	for i := t.home(key); i >= 0; i = t.nodes[i].next - 1 {
		if t.nodes[i].key.equal(key) {
			return i
		}
	}
	return -1
}

// Get returns the value of a key, or nil, without metatables.
func (t *Table) Get(key Value) Value {
	if n := arrayIndex(key); n > 0 && n <= len(t.array) {
		return t.array[n-1]
	}
	if i := t.find(key); i >= 0 {
		return t.nodes[i].value
	}
	return Nil
}

// Index returns the value of an integer key.
func (t *Table) Index(n int) Value {
	if n > 0 && n <= len(t.array) {
		return t.array[n-1]
	}
	return t.Get(Int(n))
}

// Field returns the value of a string key.
func (t *Table) Field(name string) Value {
	if len(t.nodes) == 0 {
		return Nil
	}
	return t.Get(String(name))
}

// Set sets the value of a key, which must be neither nil nor NaN. s pays for the memory; it may be nil.
func (t *Table) Set(s *State, key, value Value) { *t.slot(s, key) = value }

// slot returns a pointer to the value of a key in a Lua table, and adds the key if it is missing. s pays for any
// growth. Collisions are resolved exactly as in Lua 5.1, because the placement determines the order of pairs. If the
// key's home node holds a key from another chain, that key moves to a free node. Otherwise the new key takes the free
// node, and joins the chain. Without a free node, the table is rehashed first.
func (t *Table) slot(s *State, key Value) *Value {
	if n := arrayIndex(key); n > 0 && n <= len(t.array) {
		return &t.array[n-1]
	}
	if i := t.find(key); i >= 0 {
		return &t.nodes[i].value
	}
	if len(t.nodes) == 0 {
		t.rehash(s, key)
		return t.slot(s, key)
	}
	at := t.home(key)
	if !t.nodes[at].value.IsNil() {
		free := t.takeFree()
		if free < 0 {
			t.rehash(s, key)
			return t.slot(s, key)
		}
		other := t.home(t.nodes[at].key)
		if other != at { // the key there is not at home: it moves to the free node
			for t.nodes[other].next-1 != at {
				other = t.nodes[other].next - 1
			}
			t.nodes[other].next = free + 1
			t.nodes[free] = t.nodes[at]
			t.nodes[at] = node{}
		} else {
			t.nodes[free].next = t.nodes[at].next
			t.nodes[at].next = free + 1
			at = free
		}
	}
	t.nodes[at].key = key
	return &t.nodes[at].value
}

// takeFree returns the last unused node of a Lua table's hash part, for a colliding key, or -1 if the table must be
// rehashed. A node whose value was deleted keeps its key and is not free, since it may still be part of a collision
// chain.
func (t *Table) takeFree() int {
	for t.free > 0 {
		t.free--
		if t.nodes[t.free].key.IsNil() {
			return t.free
		}
	}
	return -1
}

// keyCounts counts the integer keys by size: element n has those above 2^(n-1) up to 2^n.
type keyCounts [maxArrayBits + 1]int

func (c *keyCounts) add(key Value) int {
	if n := arrayIndex(key); n > 0 && n <= 1<<maxArrayBits {
		c[bits.Len(uint(n-1))]++
		return 1
	}
	return 0
}

// arraySize chooses the size of a Lua table's array part during a rehash, by the rule of Lua 5.1: the largest power of
// two at which more than half of the array is used. It also returns how many keys go there. all is the number of
// positive integer keys, so sizes from twice that on need not be tried.
func (c *keyCounts) arraySize(all int) (size, used int) {
	sum := 0
	for i, power := 0, 1; power/2 < all && i < len(c); i, power = i+1, power*2 {
		sum += c[i]
		if c[i] > 0 && sum > power/2 {
			size, used = power, sum
		}
		if sum == all {
			break
		}
	}
	return size, used
}

// rehash resizes a Lua table whose hash part has no free node for the new key extra. As in Lua 5.1, it counts the live
// keys, including extra, and the integer keys by powers of two. The array part gets the largest size that is more than
// half used, and the hash part the other keys. The scan is charged to the script's step limit.
func (t *Table) rehash(s *State, extra Value) {
	var whole keyCounts
	all, numbers := 1, whole.add(extra)
	for i := range t.array {
		if !t.array[i].IsNil() {
			whole[bits.Len(uint(i))]++
			all++
			numbers++
		}
	}
	for i := range t.nodes {
		if !t.nodes[i].value.IsNil() {
			numbers += whole.add(t.nodes[i].key)
			all++
		}
	}
	s.Spend(len(t.array)/16 + len(t.nodes)/4)
	size, used := whole.arraySize(numbers)
	t.resize(s, size, all-used)
}

// resize gives a Lua table an array part of the given size, and a new hash part with at least the given number of
// nodes, rounded up to a power of two. It reinserts the keys that are not in the array. The old nodes are reinserted
// from last to first, as in Lua 5.1, because that affects the order of pairs. s pays for the memory.
func (t *Table) resize(s *State, size, nodes int) {
	oldArray, oldNodes := t.array, t.nodes
	if size > len(oldArray) {
		s.Alloc((size - len(oldArray)) * valueBytes)
		t.array = s.newValues(size)
		copy(t.array, oldArray)
	}
	t.nodes, t.free = nil, 0
	if nodes > 0 {
		n := 1 << bits.Len(uint(nodes-1))
		s.Alloc(n * nodeBytes)
		t.nodes, t.free = s.newNodes(n), n
	}
	if size < len(oldArray) {
		t.array = oldArray[:size:size]
		for i := size; i < len(oldArray); i++ {
			if !oldArray[i].IsNil() {
				t.Set(s, Int(i+1), oldArray[i])
			}
		}
	}
	for i := len(oldNodes) - 1; i >= 0; i-- {
		if !oldNodes[i].value.IsNil() {
			t.Set(s, oldNodes[i].key, oldNodes[i].value)
		}
	}
}

// Len returns a border of the table, as Lua's operator "#" does: a number n so that key n has a value (or n is 0) and
// key n+1 has none. A table with holes has several borders. These are the binary searches of Lua 5.1, so they find the
// same one.
func (t *Table) Len() int {
	high := len(t.array)
	if high > 0 && t.array[high-1].IsNil() {
		low := 0
		for high-low > 1 {
			if middle := (low + high) / 2; t.array[middle-1].IsNil() {
				high = middle
			} else {
				low = middle
			}
		}
		return low
	}
	if len(t.nodes) == 0 {
		return high
	}
	// The array part is full, so the sequence may continue in the hash part. Doubling finds an absent key to bound the
	// search.
	low := high
	for high++; !t.Index(high).IsNil(); high *= 2 {
		low = high
	}
	for high-low > 1 {
		if middle := (low + high) / 2; t.Index(middle).IsNil() {
			high = middle
		} else {
			low = middle
		}
	}
	return low
}

// Next returns the key after the given one, with its value, as Lua's next does: first the array part, then the hash
// nodes by position. A nil key starts the iteration, and a nil result ends it. A key whose value was deleted keeps its
// node, so a loop may delete keys. ok is false if the table does not have the given key.
func (t *Table) Next(key Value) (next, value Value, ok bool) {
	at := 0
	if !key.IsNil() {
		if n := arrayIndex(key); n > 0 && n <= len(t.array) {
			at = n
		} else if i := t.find(key); i >= 0 {
			at = len(t.array) + i + 1
		} else {
			return Nil, Nil, false
		}
	}
	for ; at < len(t.array); at++ {
		if !t.array[at].IsNil() {
			return Int(at + 1), t.array[at], true
		}
	}
	for i := at - len(t.array); i < len(t.nodes); i++ {
		if n := &t.nodes[i]; !n.value.IsNil() {
			return n.key, n.value, true
		}
	}
	return Nil, Nil, true
}

// SetMeta gives the table a metatable.
func (t *Table) SetMeta(meta *Table) { t.meta = meta }

// Freeze makes the table, its metatable and all tables that it holds read-only, so that scripts on different goroutines
// can share them. It also computes the hashes of their strings, which would otherwise be written on first use, in a
// data race. The flag is set before the recursion, so cycles end.
func (t *Table) Freeze() {
	if t.frozen {
		return
	}
	t.frozen = true
	for _, v := range t.array {
		v.freeze()
	}
	for i := range t.nodes {
		t.nodes[i].key.freeze()
		t.nodes[i].value.freeze()
	}
	if t.meta != nil {
		t.meta.Freeze()
	}
}

// Protect forbids changes of the table, but not of the tables that it holds.
func (t *Table) Protect() { t.frozen = true }

// freeze prepares one key or value of a table for sharing between goroutines, for [Table.Freeze]. A table becomes
// read-only. A string gets its hash now, so that no later lookup writes it in a data race.
func (v Value) freeze() {
	switch x := v.ref.(type) {
	case *str:
		if !x.hashed {
			x.hash, x.hashed = hashOf(x.text), true
		}
	case *Table:
		x.Freeze()
	}
}

// NewSequence returns an empty table whose array has the size that appending n values would give it.
func (s *State) NewSequence(n int) *Table {
	if n == 0 {
		return s.NewTable(0, 0)
	}
	return s.NewTable(1<<bits.Len(uint(n-1)), 0)
}
