package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
)

// A long string is stored in parts of partBytes each; the last one may be shorter. See record.go.

// readLong returns the bytes of a long string between two positions. If a part is damaged, the command is refused.
func (t *tx) readLong(key []byte, s katakv.Slot, r *record, from, to int) []byte {
	value, err := joinParts(from, to, func(number int) []byte { return t.part(s, r.creation, number) })
	if err != nil && t.failure == nil {
		t.refuseDamaged(key, err)
	}
	return value
}

// part returns a part of a long string, or nil if it does not exist.
func (t *tx) part(s katakv.Slot, creation katakv.Revision, number int) []byte {
	t.key = appendPartKey(t.key[:0], t.database, s, creation, uint32(number))
	value, _ := t.raw(t.key)
	return value
}

// oldPart returns a part of a long string that is about to change; nil if the part is new. If it is too short, the
// command is refused.
func (t *tx) oldPart(key []byte, s katakv.Slot, r *record, number int) []byte {
	part := t.part(s, r.creation, number)
	if want := min(partBytes, r.size-number*partBytes); len(part) < want && t.failure == nil {
		t.refuseDamaged(key, ShortPartError(number, len(part), want))
	}
	return part
}

// writeParts writes whole parts of a long string. value begins at the position at, the start of a part. The entry keeps
// value, which must not change.
func (t *tx) writeParts(s katakv.Slot, creation katakv.Revision, at int, value []byte) {
	*t.writer.extraKeys.at(t.shard, s) = extraKeysSome
	for len(value) > 0 {
		n := min(partBytes, len(value))
		t.writer.draft.set(appendPartKey(nil, t.database, s, creation, uint32(at/partBytes)), value[:n:n])
		value, at = value[n:], at+n
	}
}

// Write implements [command.Tx].
func (t *tx) Write(key []byte, at int, data []byte) {
	if !t.mayWrite(key) {
		return
	}
	found := t.lookup(key)
	old := found.record
	if !found.present {
		t.clear(key, found)
		old = record{}
	}
	if old.isCollection() {
		t.refuse(errWrongType)
		return
	}
	size := max(old.size, at+len(data))
	s := slot.In(t.database, key)
	if old.kind != kindLong {
		value := make([]byte, size)
		copy(value, old.payload)
		copy(value[at:], data)
		t.Set(key, value, old.expireAt)
		return
	}
	first := min(at, old.size) / partBytes * partBytes // a gap after the old end is filled with zeros
	changed := make([]byte, min((at+len(data)+partBytes-1)/partBytes*partBytes, size)-first)
	copy(changed, t.oldPart(key, s, &old, first/partBytes))
	if last := (len(changed) - 1) / partBytes * partBytes; last > 0 {
		copy(changed[last:], t.oldPart(key, s, &old, (first+last)/partBytes))
	}
	copy(changed[at-first:], data)
	if t.refusal != nil {
		return
	}
	t.last.key = nil
	next := longRecord(t.writer.revision(), old.creation, size)
	next.expireAt = old.expireAt
	t.writer.draft.setRecord(t.database, key, next)
	t.writeParts(s, old.creation, first, changed)
}
