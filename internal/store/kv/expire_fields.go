package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// fieldsNote is the value of an expiry note for fields of a hash; such notes lie among those of records. The note stays
// when the hash is deleted or changed, so that writes need not look for it. It only says when to look at the key.
const fieldsNote = 2

// maxLooked is the largest number of fields for which a hash becomes absent as soon as all of them have expired. A
// larger hash stays until enough fields are deleted: looking at all of them would delay every command that names the
// key.
const maxLooked = 1024

// allFieldsExpired reports whether all fields of a hash have expired: then its key counts as absent, although the
// record is still stored.
func (t *tx) allFieldsExpired(key []byte, s katakv.Slot, r *layout.Record) bool {
	if at := layout.NextFieldExpiry(r); at == 0 || r.Size > maxLooked || !t.clock.reached(at) {
		return false
	}
	h := &elements{tx: t, key: key, kind: layout.KindHash, slot: s, record: *r, changing: true, looking: true}
	return collection.OpenMap(h).Len() == 0 && !h.damaged
}

// maxPurgedBytes limits the names of the fields that are deleted at a time, which may be large.
const maxPurgedBytes = 1 << 20

// expireFields deletes expired fields of a hash, as many as there are steps left, and the expiry note that led to the
// hash. It returns false if more fields have expired.
func (e *Evaluator) expireFields(database uint8, key, note []byte, left *int) bool {
	t := &e.tx
	t.begin()
	t.database = database
	e.draft.delete(note)
	if f := t.lookup(key); !f.stored || f.record.Kind != layout.KindHash || t.clock.expired(&f.record) {
		return true
	} else if !f.present {
		t.Delete(key)
		return true
	}
	before := e.draft.mark()
	m := collection.OpenMap(&elements{tx: t, key: key, kind: layout.KindHash, slot: slot.In(database, key), changes: -1})
	purged := m.Purge(*left+1, maxPurgedBytes)
	*left -= purged
	m.Save()
	e.draft.decide(before, t.refusal == nil)
	e.draft.settle()
	if t.refusal != nil { // the hash is damaged: do not try again
		return true
	}
	if purged > 0 {
		t.Event(keyevent.Hash, "hexpired", key)
	}
	if purged > 0 && m.Len() == 0 {
		t.Event(keyevent.Generic, "del", key)
	}
	f := t.lookup(key)
	if !f.present {
		if f.stored { // all remaining fields have expired
			t.Delete(key)
		}
		return true
	}
	t.writer.records.noteFields(t.database, key, &f.record)
	next := layout.NextFieldExpiry(&f.record)
	return next == 0 || next > e.draft.state.Time
}
