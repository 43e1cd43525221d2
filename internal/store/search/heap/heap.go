package heap

import "cmp"

// Item is a value with its key, which must not be NaN.
type Item[K cmp.Ordered, V any] struct {
	Key   K
	Value V
}

// Less orders the values of items with equal keys. If it is nil, their order is unspecified. An order that no key can
// express uses the same key for all items.
type Less[V any] func(a, b V) bool

// Heap has its least item at position 0, and the children of item i at 2i+1 and 2i+2. All calls on one heap must pass
// the same [Less].
type Heap[K cmp.Ordered, V any] []Item[K, V]

// Init establishes the heap order in linear time.
func (h Heap[K, V]) Init(less Less[V]) {
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.sink(i, h[i], less)
	}
}

// Push adds an item.
func (h *Heap[K, V]) Push(item Item[K, V], less Less[V]) {
	*h = append(*h, item)
	s, i := *h, len(*h)-1
	for ; i > 0; i = (i - 1) / 2 {
		parent := &s[(i-1)/2]
		if parent.Key <= item.Key && (less == nil || parent.Key != item.Key || !less(item.Value, parent.Value)) {
			break
		}
		s[i] = *parent
	}
	s[i] = item
}

// Pop removes the least item and returns it.
func (h *Heap[K, V]) Pop(less Less[V]) Item[K, V] {
	s, last := *h, len(*h)-1
	least := s[0]
	s.sink(0, s[last], less)
	*h = s[:last]
	return least
}

// ReplaceLeast removes the least item and adds another one.
func (h Heap[K, V]) ReplaceLeast(item Item[K, V], less Less[V]) { h.sink(0, item, less) }

// Keep adds an item to a heap that keeps the greatest ones, up to a positive limit. At the limit it replaces the least
// item, so the caller must first compare the two. Below the limit the items are not in heap order yet, which saves all
// comparisons if the limit is never reached.
func (h *Heap[K, V]) Keep(item Item[K, V], limit int, less Less[V]) {
	if len(*h) == limit {
		h.sink(0, item, less)
	} else if *h = append(*h, item); len(*h) == limit {
		h.Init(less)
	}
}

// Values returns the values of all items, in no particular order.
func (h Heap[K, V]) Values() []V {
	values := make([]V, len(h))
	for i := range h {
		values[i] = h[i].Value
	}
	return values
}

// sink stores an item at position i or below. The comparisons are spelled out, because a helper would not be inlined.
func (h Heap[K, V]) sink(i int, item Item[K, V], less Less[V]) {
	for child := 2*i + 1; child < len(h); i, child = child, 2*child+1 {
		least := &h[child]
		if child+1 < len(h) {
			right := &h[child+1]
			if right.Key < least.Key || less != nil && right.Key == least.Key && less(right.Value, least.Value) {
				least, child = right, child+1
			}
		}
		if item.Key <= least.Key && (less == nil || item.Key != least.Key || !less(least.Value, item.Value)) {
			break
		}
		h[i] = *least
	}
	h[i] = item
}
