package engine

import "bytes"

// The subkeys of one collection or long string share a prefix, which package layout defines. Engines know its length,
// so that they can tell which files have any key of a collection. Filters in stored tables depend on these values.
const (
	subkeyKind, subkeyPrefixBytes = 'c', 11
	// In the databases other than 0, the kind is a capital letter and the prefix is one byte longer.
	otherSubkeyKind, otherSubkeyPrefixBytes = 'C', 12
)

// CollectionOf returns the prefix that a subkey shares with all others of its collection, or nil for any other key.
func CollectionOf(key []byte) []byte {
	switch {
	case len(key) >= subkeyPrefixBytes && key[0] == subkeyKind:
		return key[:subkeyPrefixBytes]
	case len(key) >= otherSubkeyPrefixBytes && key[0] == otherSubkeyKind:
		return key[:otherSubkeyPrefixBytes]
	}
	return nil
}

// Collection returns the result of [CollectionOf] if that is the same for all keys of a span, and otherwise nil.
func (s Span) Collection() []byte {
	prefix := CollectionOf(s.Start)
	if prefix == nil || bytes.HasPrefix(s.End, prefix) {
		return prefix
	}
	var buffer [otherSubkeyPrefixBytes]byte
	next := AppendPrefixEnd(buffer[:0], prefix)
	// A number that is incremented ends in zeros after a carry, and so is longer than next.
	endsAtNext := len(s.End) <= len(prefix) && bytes.Equal(bytes.TrimRight(s.End, "\x00"), next)
	if !endsAtNext {
		return nil
	}
	return prefix
}

// AppendPrefixEnd appends the lowest key that is above all keys with a prefix, which must have a byte below 0xff.
func AppendPrefixEnd(dst, prefix []byte) []byte {
	last := len(prefix) - 1
	for prefix[last] == 0xff {
		last--
	}
	return append(append(dst, prefix[:last]...), prefix[last]+1)
}
