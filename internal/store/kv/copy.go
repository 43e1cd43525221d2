package kv

import (
	"bytes"
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// maxInlineCopyBytes limits the subkeys that one log entry copies to another slot. Evaluating and applying that much
// delays a shard's other commands for some tens of milliseconds. A larger collection is staged by a workspace.
const maxInlineCopyBytes = 2 << 20

// Copy implements [command.Tx].
func (t *tx) Copy(from, to []byte) { t.Transfer(from, t.database, to, false) }

// Move implements [command.Tx]. It renames a key. Within a slot only the record moves: the engine keys of subkeys do
// not contain the client's key, so the cost does not depend on the size of the value. Between slots the value is
// copied.
func (t *tx) Move(from, to []byte) {
	sameSlot := slot.In(t.database, from) == slot.In(t.database, to)
	if !sameSlot || t.eval.returnsToRecord(&t.lookup(from).record) {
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

// Transfer implements [command.Tx]. It copies the value and TTL of the key from to the key to in the given database,
// and replaces any value there. With move it also deletes the source.
func (t *tx) Transfer(from []byte, database uint8, to []byte, move bool) {
	t.allowRollback()
	r := t.lookup(from).record
	source := r.ValueID(t.database, slot.In(t.database, from))
	isApplied := r.MayHaveSubkeys() && t.sandbox == nil &&
		t.view.isApplied(layout.AppendRecordKey(nil, t.database, from))
	value := r.Payload
	if r.Kind == layout.KindLong {
		value = t.readLong(from, source.Slot, &r, 0, r.Size)
	}
	if move {
		// If the source may not be written, this refuses the command before anything is copied.
		t.mayWrite(from)
	}
	previous := t.useDatabase(database)
	if t.mayWrite(to) && t.Exists(to) { // a copy over an existing key counts as a new key, too
		t.Event(keyevent.New, "new", to)
	}
	if r.IsCollection() {
		t.copyCollection(source, isApplied, r, to, move)
	} else {
		t.Set(to, value, r.ExpireAt)
	}
	if t.useDatabase(previous); move {
		t.Delete(from)
	}
}

// copyCollection copies a collection, whose record is r, with all its subkeys to the key to. The command is refused if
// there are more subkeys than it may read. A copy to another slot that exceeds maxInlineCopyBytes is left to the
// cross-shard executor. That builds the copy under a temporary staging key and runs the command again, which then only
// renames the staging key. isApplied is as for [view.scanValue].
func (t *tx) copyCollection(source layout.ValueID, isApplied bool, r layout.Record, to []byte, move bool) {
	if t.refusal != nil || !t.requireLevel(&r) || !t.mayIndex(to, &r) {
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
	r.Creation, r.Revision, r.Written = t.creation(), t.eval.revision(), 0
	bounded := stageable || t.Reach() == command.OwnShard && s != source.Slot
	switch {
	case !hasSubkeys || t.copySubkeys(source, isApplied, s, &r, bounded):
		t.eval.records.put(t.database, to, r)
	case stageable:
		t.sandbox.host.Stage(source, t.database, to, move)
	default:
		// This error makes the node repeat the command in the cross-shard executor, which can stage the copy.
		t.refuse(command.ErrLacksSlots)
	}
}

// copySubkeys copies all subkeys of the collection source to the new collection with the record r in slot s, and counts
// them in r. It returns false only if bounded is set and the copy exceeds maxInlineCopyBytes. If the command is refused
// for reading too much, the result is still true.
func (t *tx) copySubkeys(source layout.ValueID, isApplied bool, s katakv.Slot, r *layout.Record, bounded bool) bool {
	// Unless elements are packed, their number shows in advance whether the copy would exceed the read limit.
	if !bounded && !r.DataType().PacksElements && !t.meter.canRead(r.Size) {
		return true
	}
	span, size := source.Span(), 0
	t.eval.records.addsExtraKeys(s)
	t.fail(t.view.scanValue(span, source.Creation, isApplied, func(key, value []byte) bool {
		if size += len(key) + len(value); bounded && size > maxInlineCopyBytes {
			return false
		}
		if size > maxChangeBytes {
			t.refuse(errLargeChange)
		}
		copied := t.eval.pending.subkeyKey(t.database, s, r.Creation, key[len(span.Start):])
		t.eval.pending.set(copied, bytes.Clone(value))
		r.Written = min(r.Written+1, layout.ManySubkeys)
		return t.meter.mayReadMore(len(key)+len(value)) && t.meter.hold(collection.ValueBytes)
	}), "copy a collection")
	return !bounded || size <= maxInlineCopyBytes
}

// detach is the first half of a rename: it deletes the record r of a key and its expiry marker, but not its subkeys.
// The caller must attach the record to a key of the same slot.
func (t *tx) detach(key []byte, r *layout.Record) {
	if !t.mayWrite(key) {
		return
	}
	d, s := &t.eval.pending, slot.In(t.database, key)
	t.eval.records.deleteExpiryMarker(t.database, key, r.ExpireAt)
	t.last = found{}
	d.deleteRecord(t.database, key)
	// The next two deletions remove nothing, because no such subkeys exist. They are marks in the Raft entry, by which
	// logical decoding (CDC, patches) recognizes the rename and its source key.
	if r.IsCollection() && r.MayHaveSubkeys() {
		d.delete(d.subkeyKey(t.database, s, r.Creation, nil))
	}
	if r.Kind != layout.KindString {
		name := append(binary.BigEndian.AppendUint64(nil, uint64(r.Creation)), key...)
		d.delete(d.subkeyKey(t.database, s, layout.RenameMarkCreation, name))
	}
}

// attach is the second half of a rename: it stores a detached record under a key, in place of any value there, and
// returns the new revision. The record keeps its creation revision, and with that its subkeys.
func (t *tx) attach(key []byte, r layout.Record) katakv.Revision {
	if !t.mayWrite(key) || !t.mayIndex(key, &r) {
		return 0
	}
	t.clear(key, t.lookupEvenDamaged(key))
	t.last, r.Revision = found{}, t.eval.revision()
	t.eval.annotateEdits(t.database, key, &r, nil)
	t.eval.records.put(t.database, key, r)
	return r.Revision
}

// adoptStaged completes the copy of a large collection in a sandbox. The subkeys were copied beforehand to the
// temporary key staged, which it renames to the key to. r is the current record of the source. It returns false if the
// staging key does not exist.
func (t *tx) adoptStaged(staged []byte, source layout.ValueID, r layout.Record, to []byte) (adopted bool) {
	f := *t.lookup(staged)
	if !f.stored {
		return false
	}
	t.detach(staged, &f.record)
	// The staged copy was read from the shard, so it lacks the sandbox's own changes to the source. Repeat them on the
	// copy.
	d, prefix, s := &t.eval.pending, source.Span().Start, slot.In(t.database, to)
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
