package collection

import "slices"

// Batch holds copies of elements in one buffer, so that a million of them need few allocations and no pointers.
type Batch struct {
	Data []byte
	ends []batchEnds
}

// batchEnds says where the key and the value of an element end in the buffer.
type batchEnds struct{ key, value int }

// Add appends a copy of an element.
func (b *Batch) Add(key, value []byte) {
	b.Data = append(append(Doubled(b.Data, len(key)+len(value)), key...), value...)
	b.ends = append(Doubled(b.ends, 1), batchEnds{len(b.Data) - len(value), len(b.Data)})
}

// Doubled returns items with capacity for n more, doubling it if necessary. append grows a long slice in smaller steps,
// and would copy it five times over.
func Doubled[T any](items []T, n int) []T {
	if cap(items)-len(items) >= n {
		return items
	}
	return slices.Grow(items, len(items)+n)
}

// Len returns the number of elements.
func (b *Batch) Len() int { return len(b.ends) }

// Cost returns how much of a [Budget] it takes to write or delete one subkey for each element.
func (b *Batch) Cost() int { return len(b.Data) + SubkeyCost*b.Len() }

// At returns an element, which aliases the batch.
func (b *Batch) At(i int) (key, value []byte) {
	from, end := 0, b.ends[i]
	if i > 0 {
		from = b.ends[i-1].value
	}
	return b.Data[from:end.key:end.key], b.Data[end.key:end.value:end.value]
}

// Values returns the values of all elements.
func (b *Batch) Values() [][]byte {
	values := make([][]byte, b.Len())
	for i := range values {
		_, values[i] = b.At(i)
	}
	return values
}
