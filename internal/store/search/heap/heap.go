package heap

import "cmp"

// Item is a value with its key, which must not be NaN.
type Item[K cmp.Ordered, V any] struct {
	Key   K
	Value V
}

// Ranking compares values in the order of a result, best first, for an order that no key can express. The heap treats
// the last of them as its least item. If the Ranking is nil, keys order the items.
type Ranking[V any] func(a, b V) int

// Heap has its least item at position 0, and the children of item i at 2i+1 and 2i+2. All calls on one heap must pass
// the same [Ranking].
type Heap[K cmp.Ordered, V any] []Item[K, V]

// Init establishes the heap order in linear time.
func (h Heap[K, V]) Init(ranking Ranking[V]) {
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.sink(i, h[i], ranking)
	}
}

// Push adds an item to a heap that is ordered by keys.
func (h *Heap[K, V]) Push(item Item[K, V]) {
	*h = append(*h, item)
	s, i := *h, len(*h)-1
	for ; i > 0 && item.Key < s[(i-1)/2].Key; i = (i - 1) / 2 {
		s[i] = s[(i-1)/2]
	}
	s[i] = item
}

// Pop removes and returns the least item of a heap that is ordered by keys.
func (h *Heap[K, V]) Pop() Item[K, V] {
	s, last := *h, len(*h)-1
	least := s[0]
	s.sink(0, s[last], nil)
	*h = s[:last]
	return least
}

// ReplaceLeast removes the least item and adds another one.
func (h Heap[K, V]) ReplaceLeast(item Item[K, V], ranking Ranking[V]) { h.sink(0, item, ranking) }

// Keep adds an item to a top-k heap, which retains the limit greatest items. limit must be positive. A full heap
// replaces its least item unconditionally, so the caller must first check that the new item is greater. Below the limit
// the items are not in heap order yet, which saves all comparisons if the limit is never reached.
func (h *Heap[K, V]) Keep(item Item[K, V], limit int, ranking Ranking[V]) {
	if len(*h) == limit {
		h.sink(0, item, ranking)
	} else if *h = append(*h, item); len(*h) == limit {
		h.Init(ranking)
	}
}

// sink is the sift-down operation: it stores item at position i or below, and moves lesser children up to restore the
// heap order. The loop is duplicated for speed: a call of ranking in the loop for keys would slow it down even if it
// were never made.
func (h Heap[K, V]) sink(i int, item Item[K, V], ranking Ranking[V]) {
	if ranking == nil {
		for child := 2*i + 1; child < len(h); i, child = child, 2*child+1 {
			if child+1 < len(h) && h[child+1].Key < h[child].Key {
				child++
			}
			if item.Key <= h[child].Key {
				break
			}
			h[i] = h[child]
		}
	} else {
		for child := 2*i + 1; child < len(h); i, child = child, 2*child+1 {
			if child+1 < len(h) && ranking(h[child+1].Value, h[child].Value) > 0 {
				child++
			}
			if ranking(h[child].Value, item.Value) <= 0 {
				break
			}
			h[i] = h[child]
		}
	}
	h[i] = item
}
