package keycounts

import (
	"cmp"
	"slices"
)

const (
	// MinBigElements is the size from which a key is big. A string counts as one element per bytesPerElement, so that
	// strings and collections can be ranked together.
	MinBigElements  = 1000
	bytesPerElement = 100
	// MaxBigKeys is how many big keys a result lists.
	MaxBigKeys = 32
	// MaxNameBytes is how much of a key's name is reported. One more byte is kept, to show that a name was cut.
	MaxNameBytes = 256
)

// ShortName returns a name with at most one byte more than MaxNameBytes.
func ShortName(name []byte) string { return string(name[:min(len(name), MaxNameBytes+1)]) }

// Size is the type and length of a value.
type Size struct {
	Type   string // as the TYPE command names it
	Length int64  // bytes of a string, otherwise elements
}

// Weight ranks values of different types.
func (s Size) Weight() int64 {
	if s.Type == "string" {
		return s.Length
	}
	return s.Length * bytesPerElement
}

// BigKey is a key with a large value.
type BigKey struct {
	Name string // see ShortName
	Size
}

// Totals are the numbers of INFO keyspace.
type Totals struct {
	Keys, Expires int64
	// TTL is the sum of the remaining lifetimes in milliseconds, which can exceed 64 bits.
	TTL float64
}

// Add adds other to t.
func (t *Totals) Add(other Totals) {
	t.Keys, t.Expires, t.TTL = t.Keys+other.Keys, t.Expires+other.Expires, t.TTL+other.TTL
}

// Result is the outcome of a count.
type Result struct {
	Totals
	// Big has the biggest keys, in descending order.
	Big []BigKey
	// Read is how many records the count has read.
	Read int64
	// Estimated is set if the totals are not exact.
	Estimated bool
}

// withBig inserts a key into a top-k list, which is sorted by descending size and has at most limit keys. If the list
// is full, the smallest key drops out.
func withBig(list []BigKey, key BigKey, limit int) []BigKey {
	at, _ := slices.BinarySearchFunc(list, key, func(a, b BigKey) int {
		return cmp.Or(cmp.Compare(b.Weight(), a.Weight()), cmp.Compare(a.Name, b.Name))
	})
	if at >= limit {
		return list
	}
	return slices.Insert(list[:min(len(list), limit-1)], at, key)
}
