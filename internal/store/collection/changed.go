package collection

// Changed is an element of a large collection that was written or deleted. The value of a member is its score.
type Changed struct {
	Element
	ExpireAt int64 // of a field of a hash; 0: never
	Deleted  bool
}

// ElementSubkeys decodes the subkeys of a type that stores one for each element, so that CDC can report changes of
// single elements.
type ElementSubkeys interface {
	// HasSubkeys reports whether the collection with this head stores its elements in subkeys, rather than in the head.
	HasSubkeys(head []byte) bool
	// ChangedBy returns the element that the write of a subkey changes; a nil value is a deletion. counts is false for
	// a subkey that only indexes elements. ok is false if the element cannot be identified: the deletion of a long name
	// contains only its prefix and hash.
	ChangedBy(subkey, value []byte) (e Changed, counts, ok bool)
}

// MapSubkeys decodes the subkeys of a [Map]. Expiring is set for a hash, whose fields have expiry times.
type MapSubkeys struct{ Expiring bool }

// HasSubkeys implements [ElementSubkeys].
func (MapSubkeys) HasSubkeys(head []byte) bool { return len(head) > 0 && head[0]&flagSubkeys != 0 }

// ChangedBy implements [ElementSubkeys]. It decodes a written or deleted subkey (a nil value) into the hash field or
// set member that CDC reports. counts is false for a subkey that only indexes elements, and ok is false if the element
// cannot be identified.
func (p MapSubkeys) ChangedBy(subkey, value []byte) (e Changed, counts, ok bool) {
	if len(subkey) > 0 && subkey[0]&OrderFirst != 0 { // in the expiry index, or in a sorted set's tree
		return e, false, true
	}
	if len(subkey) < HashBytes {
		return e, true, false
	}
	// The subkey of a long name holds only its prefix and digest. The full name is in the value, which a deletion
	// lacks.
	isLong := len(subkey) > HashBytes+MaxShortName
	if e.Name, e.Deleted = subkey[HashBytes:], value == nil; e.Deleted {
		return e, true, !isLong
	}
	at, ok := 0, true
	if p.Expiring {
		e.ExpireAt, at, ok = readTime(value, 0)
	}
	if ok && isLong {
		e.Name, at, ok = ReadText(value, at)
	}
	if ok {
		e.Value = value[at:]
	}
	return e, true, ok
}
