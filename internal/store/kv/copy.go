package kv

import (
	"bytes"
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/feature"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// maxInlineCopyBytes limits the subkeys that one log entry copies to another slot. Evaluating and applying that much
// delays a shard's other commands for some tens of milliseconds. A larger collection is staged by a workspace.
const maxInlineCopyBytes = 2 << 20

// Copy implements [command.Tx].
func (t *tx) Copy(from, to []byte) { t.Transfer(from, t.database, to, false) }

// Move implements [command.Tx]. Within a slot, subkeys stay where they are: their engine keys do not contain the
// client's key.
func (t *tx) Move(from, to []byte) {
	if slot.In(t.database, from) != slot.In(t.database, to) {
		t.Transfer(from, t.database, to, true)
		return
	}
	t.allowRollback()
	r := t.lookup(from).record
	t.detach(from, &r)
	t.attach(to, r)
	t.Event(keyevent.New, "new", to)
}

// InDatabase implements [command.Tx].
func (t *tx) InDatabase(database uint8, do func()) {
	defer t.useDatabase(t.useDatabase(database))
	do()
}

// Transfer implements [command.Tx].
func (t *tx) Transfer(from []byte, database uint8, to []byte, move bool) {
	t.allowRollback()
	r := t.lookup(from).record
	source := r.ValueID(t.database, slot.In(t.database, from))
	value := r.Payload
	if r.Kind == layout.KindLong {
		value = t.readLong(from, source.Slot, &r, 0, r.Size)
	}
	if move {
		t.mayWrite(from)
	}
	previous := t.useDatabase(database)
	if t.mayWrite(to) && t.Exists(to) { // a copy over an existing key counts as a new key, too
		t.Event(keyevent.New, "new", to)
	}
	if r.IsCollection() {
		t.copyCollection(source, r, to, move)
	} else {
		t.Set(to, value, r.ExpireAt)
	}
	if t.useDatabase(previous); move {
		t.Delete(from)
	}
}

// copyCollection copies a collection with all its subkeys. It is refused if there are more subkeys than a command may
// read.
func (t *tx) copyCollection(source layout.ValueID, r layout.Record, to []byte, move bool) {
	if t.refusal != nil || !t.requireLevel(&r) {
		return
	}
	t.addNewEvent(to)
	var staged []byte
	stageable := false
	if t.sandbox != nil {
		staged, stageable = t.sandbox.host.Staged(source, t.database, to)
	}
	if staged != nil && t.adoptStaged(staged, source, r, to) {
		return
	}
	t.clear(to, t.lookupEvenDamaged(to))
	t.last = found{}
	s, hasSubkeys := slot.In(t.database, to), r.MayHaveSubkeys()
	r.Creation, r.Revision, r.Written = t.creation(), t.writer.revision(), 0
	bounded := stageable || t.Reach() == command.OwnShard && s != source.Slot
	switch {
	case !hasSubkeys || t.copySubkeys(source, s, &r, bounded):
		t.writer.records.put(t.database, to, r)
	case stageable:
		t.sandbox.host.Stage(source, t.database, to, move)
	default:
		t.refuse(command.ErrLacksSlots)
	}
}

// copySubkeys copies the subkeys of a collection to that of the record r in a slot. If bounded is set, it gives up and
// returns false after maxInlineCopyBytes.
func (t *tx) copySubkeys(source layout.ValueID, s katakv.Slot, r *layout.Record, bounded bool) bool {
	if !bounded && !r.DataType().PacksElements && !t.meter.canRead(r.Size) {
		return true
	}
	span, size := source.Span(), 0
	t.writer.records.addsExtraKeys(s)
	t.fail(t.view.merge(span, false, source.Creation.Index(), func(key, value []byte) bool {
		if size += len(key) + len(value); bounded && size > maxInlineCopyBytes {
			return false
		}
		copied := t.writer.pending.subkeyKey(t.database, s, r.Creation, key[len(span.Start):])
		t.writer.pending.set(copied, bytes.Clone(value))
		r.Written = min(r.Written+1, layout.ManySubkeys)
		return t.meter.mayReadMore(len(key) + len(value))
	}), "copy a collection")
	return !bounded || size <= maxInlineCopyBytes
}

// detach deletes the record r of a key, but not its subkeys. The caller must attach it to a key of the same slot.
func (t *tx) detach(key []byte, r *layout.Record) {
	if !t.mayWrite(key) {
		return
	}
	d, s := &t.writer.pending, slot.In(t.database, key)
	t.writer.records.deleteExpiryMarker(t.database, key, r.ExpireAt)
	t.last = found{}
	d.deleteRecord(t.database, key)
	if r.IsCollection() && r.MayHaveSubkeys() { // tells logical decoding of the rename
		d.delete(d.subkeyKey(t.database, s, r.Creation, nil))
	}
	if r.Kind != layout.KindString && (t.writer.FeatureLevel >= feature.Annotations || t.sandbox != nil) {
		name := append(binary.BigEndian.AppendUint64(nil, uint64(r.Creation)), key...)
		d.delete(d.subkeyKey(t.database, s, layout.RenameMarkCreation, name))
	}
}

// attach replaces the value of a key with a detached record, and returns the new revision.
func (t *tx) attach(key []byte, r layout.Record) katakv.Revision {
	if !t.mayWrite(key) {
		return 0
	}
	t.clear(key, t.lookupEvenDamaged(key))
	t.last, r.Revision = found{}, t.writer.revision()
	t.writer.annotateEdits(t.database, key, &r, nil)
	t.writer.records.put(t.database, key, r)
	return r.Revision
}

// adoptStaged renames the staged copy of a collection to the key to. r is the present record of the collection.
func (t *tx) adoptStaged(staged []byte, source layout.ValueID, r layout.Record, to []byte) (adopted bool) {
	f := *t.lookup(staged)
	if !f.stored {
		return false
	}
	t.detach(staged, &f.record)
	// The copy was read from the shard, so it lacks what the sandbox has changed in the source.
	d, prefix, s := &t.writer.pending, source.Span().Start, slot.In(t.database, to)
	for _, change := range d.list { // the loop does not see what it appends
		if name, ok := bytes.CutPrefix(change.Key, prefix); ok && len(name) > 0 {
			change.Key = d.subkeyKey(t.database, s, f.record.Creation, name)
			if change.Effect == layout.EffectDeleteRange {
				change.Value = d.subkeyKey(t.database, s, f.record.Creation, change.Value[len(prefix):])
			}
			d.put(change)
		}
	}
	r.Creation, r.Written = f.record.Creation, layout.ManySubkeys
	t.attach(to, r)
	return true
}
