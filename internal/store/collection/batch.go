package collection

import "slices"

// batch holds copies of elements in one buffer, so that a million of them need few allocations and no pointers.
type batch struct {
	data []byte
	ends []batchEnds
}

// batchEnds says where the key and the value of an element end in the buffer.
type batchEnds struct{ key, value int }

func (b *batch) add(key, value []byte) {
	b.data = append(append(doubled(b.data, len(key)+len(value)), key...), value...)
	b.ends = append(doubled(b.ends, 1), batchEnds{len(b.data) - len(value), len(b.data)})
}

// doubled makes room for n more items. append would copy a long slice five times over.
func doubled[T any](items []T, n int) []T {
	if cap(items)-len(items) >= n {
		return items
	}
	return slices.Grow(items, len(items)+n)
}

func (b *batch) len() int { return len(b.ends) }

// cost returns what a part for each element takes of a [Budget].
func (b *batch) cost() int { return len(b.data) + partCost*b.len() }

func (b *batch) at(i int) (key, value []byte) {
	from, end := 0, b.ends[i]
	if i > 0 {
		from = b.ends[i-1].value
	}
	return b.data[from:end.key:end.key], b.data[end.key:end.value:end.value]
}

func (b *batch) values() [][]byte {
	values := make([][]byte, b.len())
	for i := range values {
		_, values[i] = b.at(i)
	}
	return values
}
