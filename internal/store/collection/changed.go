package collection

// Changed is an element of a large collection that was written or deleted. The value of a member is its score.
type Changed struct {
	Element
	ExpireAt int64 // of a field of a hash; 0: never
	Deleted  bool
}

// ElementParts reads the parts of a structure that has one for each element.
type ElementParts interface {
	// HasParts reports whether a head leaves the elements to parts.
	HasParts(head []byte) bool
	// ChangedBy returns the element to which a part belongs that was written, or deleted if value is nil. counts is
	// false for a part that only orders others. ok is false if the part does not say which element it is: if a long
	// name was deleted, only a hash of it is left.
	ChangedBy(part, value []byte) (e Changed, counts, ok bool)
}

// MapParts reads the parts of a [Map]. Expiring is set for a hash, whose fields have expiry times.
type MapParts struct{ Expiring bool }

// HasParts implements [ElementParts].
func (MapParts) HasParts(head []byte) bool { return len(head) > 0 && head[0]&flagParts != 0 }

// ChangedBy implements [ElementParts].
func (p MapParts) ChangedBy(part, value []byte) (e Changed, counts, ok bool) {
	if len(part) > 0 && part[0]&OrderFirst != 0 { // of times or of a sequence
		return e, false, true
	}
	if len(part) < HashBytes {
		return e, true, false
	}
	isLong := len(part) > HashBytes+MaxShortName
	if e.Name, e.Deleted = part[HashBytes:], value == nil; e.Deleted {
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
