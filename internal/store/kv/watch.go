package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// AbsentSince implements [command.Tx].
func (t *tx) AbsentSince(key []byte) katakv.Index {
	// The record of an expired key is deleted first. Otherwise its later deletion would count as a change.
	expired := t.lookup(key).stored
	if t.writer == nil {
		t.needsLaterClock = t.needsLaterClock || expired
		return t.recent.applied
	}
	if expired {
		t.Delete(key)
	}
	d := &t.writer.draft
	if d.hasRecord(t.database, key) {
		return d.index
	}
	return d.index - 1 // the draft may never become an entry, and then another one gets its index
}

// WrittenAfter implements [command.Tx].
func (t *tx) WrittenAfter(key []byte, index katakv.Index) bool {
	record := layout.AppendRecordKey(nil, t.database, key)
	if t.writer == nil {
		return t.recent.writes.mayHaveWritten(record, index)
	}
	_, drafted := t.writer.draft.find(record)
	return drafted || t.writer.overlay.writesAfter(record, index) ||
		t.shard.recent.writes.mayHaveWritten(record, index)
}

// writesAfter reports whether a proposed entry after index writes or deletes a key. Range deletions do not count.
func (o *overlay) writesAfter(key []byte, index katakv.Index) (found bool) {
	if newest, ok := o.find(key); !ok || newest.index <= index {
		return false
	}
	for i := range o.layers {
		if l := &o.layers[i]; l.index > index {
			l.each(func(_ layout.Effect, written, _ []byte) { found = found || bytes.Equal(written, key) })
		}
	}
	return found
}
