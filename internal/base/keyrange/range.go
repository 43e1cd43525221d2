package keyrange

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// Range has the keys that begin with Prefix, are at least From, and are below To. A nil field is not given, and sets no
// condition. An empty one is given.
type Range struct {
	Prefix, From, To []byte
}

// Bounds returns the same keys as an interval.
func (r Range) Bounds() Bounds {
	b := Bounds{From: r.Prefix, To: prefixEnd(r.Prefix)}.AtLeast(r.From)
	if r.To != nil {
		b = b.Below(r.To)
	}
	return b
}

// prefixEnd returns the lowest key above all keys with a prefix, or nil if there is none.
func prefixEnd(prefix []byte) []byte {
	for i, c := range slices.Backward(prefix) {
		if c < 0xff {
			return append(prefix[:i:i], c+1)
		}
	}
	return nil
}

// CommonPrefix returns a prefix of all keys in the range: Prefix, or what its bounds have in common if that is longer.
func (r Range) CommonPrefix() []byte {
	b, n := r.Bounds(), 0
	for n < min(len(b.From), len(b.To)) && b.From[n] == b.To[n] {
		n++
	}
	if n > len(r.Prefix) {
		return b.From[:n:n]
	}
	return r.Prefix
}

// Slots returns the slots of a database in which the range may have keys. That is one slot if all keys have the same
// hash tag, or the database is not sharded, and otherwise all.
func (r Range) Slots(database uint8) slot.Range {
	only, known := slot.In(database, nil), true
	if database == 0 {
		only, known = slot.OfPrefix(r.CommonPrefix())
	}
	if !known {
		return slot.All
	}
	return slot.Range{First: only, Last: only}
}

// Check returns an error if a field is longer than any key, or if the bounds are swapped.
func (r Range) Check() *katakv.Error {
	longest := max(len(r.Prefix), len(r.From), len(r.To))
	switch {
	case longest > katakv.MaxKeyBytes:
		return katakv.Errorf(katakv.CodeTooLarge,
			"a prefix or bound of %d bytes is over the limit of keys, %d bytes: shorten it",
			longest, katakv.MaxKeyBytes)
	case r.To != nil && bytes.Compare(r.From, r.To) > 0:
		return katakv.Errorf(katakv.CodeInvalid, `"from" is above "to": it is the lower bound, also in reverse order`)
	}
	return nil
}

// CheckDeletion is Check for a range that is to be deleted. An unset variable in a program must not widen that range,
// so it also refuses empty fields, and a range that is open at one end.
func (r Range) CheckDeletion() *katakv.Error {
	isEmpty := func(field []byte) bool { return field != nil && len(field) == 0 }
	isOpen := r.Prefix == nil && (r.From == nil || r.To == nil)
	switch {
	case isEmpty(r.Prefix), isEmpty(r.From), isEmpty(r.To):
		return katakv.Errorf(katakv.CodeInvalid,
			"the prefix or a bound is empty, so nothing was deleted: to delete all keys, use FLUSHDB")
	case isOpen:
		return katakv.Errorf(katakv.CodeInvalid,
			`a deletion needs a prefix, or both "from" and "to": to delete all keys, use FLUSHDB`)
	}
	return r.Check()
}

// Bounds are the keys from From (inclusive) to To (exclusive). A nil To is above all keys.
type Bounds struct {
	From, To []byte
}

// Only returns the bounds of a single key.
func Only(key []byte) Bounds { return Bounds{From: key, To: successor(key)} }

func successor(key []byte) []byte { return slices.Concat(key, []byte{0}) }

// IsOneKey reports whether From is the only key within the bounds.
func (b Bounds) IsOneKey() bool {
	return len(b.To) == len(b.From)+1 && b.To[len(b.From)] == 0 && bytes.HasPrefix(b.To, b.From)
}

// IsEmpty reports whether no key is within the bounds.
func (b Bounds) IsEmpty() bool { return b.EndsBy(b.From) }

// EndsBy reports whether a key is above all keys within the bounds.
func (b Bounds) EndsBy(key []byte) bool { return b.To != nil && string(key) >= string(b.To) }

// Contains reports whether a key is within the bounds.
func (b Bounds) Contains(key []byte) bool { return string(key) >= string(b.From) && !b.EndsBy(key) }

// AtLeast returns the bounds without the keys below one.
func (b Bounds) AtLeast(key []byte) Bounds {
	if string(key) > string(b.From) {
		b.From = key
	}
	return b
}

// Below returns the bounds without a key and those above it.
func (b Bounds) Below(key []byte) Bounds {
	if !b.EndsBy(key) {
		b.To = append([]byte{}, key...) // not nil, even for the empty key
	}
	return b
}

// After returns the bounds of the keys that follow one in ascending or descending order.
func (b Bounds) After(key []byte, order Order) Bounds {
	if order == Descending {
		return b.Below(key)
	}
	return b.AtLeast(successor(key))
}

// Before returns the bounds of the keys that precede one in ascending or descending order.
func (b Bounds) Before(key []byte, order Order) Bounds {
	if order == Descending {
		return b.After(key, Ascending)
	}
	return b.Below(key)
}

// Order is the order of a listing.
type Order uint8

// The orders. Nodes send these numbers to each other.
const (
	Ascending Order = iota
	Descending
	// Stored is the order on disk, which is the fastest: by slot and key in database 0, and by checksum in the others.
	Stored
)

// Compare returns a negative number if a precedes b in ascending or descending order, and zero if they are equal.
func (o Order) Compare(a, b []byte) int {
	if o == Descending {
		return bytes.Compare(b, a)
	}
	return bytes.Compare(a, b)
}

// Query asks for the records of a range.
type Query struct {
	Range
	Order Order
	// After, unless nil, is the key after which the listing begins. It need not exist.
	After []byte
	// Limit is the most records that are wanted; zero means all.
	Limit    uint64
	KeysOnly bool
}
