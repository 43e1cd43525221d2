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
func (kw *keyWriter) Copy(from, to []byte) { kw.Transfer(from, kw.database, to, false) }

// Move implements [command.Tx]. It renames a key. Within a slot only the record moves: the engine keys of subkeys do
// not contain the client's key, so the cost does not depend on the size of the value. Between slots the value is
// copied.
func (kw *keyWriter) Move(from, to []byte) {
	sameSlot := slot.In(kw.database, from) == slot.In(kw.database, to)
	if !sameSlot || kw.eval.returnsToRecord(&kw.read.lookup(from).record) {
		kw.Transfer(from, kw.database, to, true)
		return
	}
	kw.allowRollback()
	r := kw.read.lookup(from).record
	kw.detach(from, &r)
	kw.attach(to, r)
	kw.Event(keyevent.New, "new", to)
}

// InDatabase implements [command.Tx].
func (t *tx) InDatabase(database uint8, do func()) {
	defer t.read.useDatabase(t.read.useDatabase(database))
	do()
}

// Transfer implements [command.Tx]. It copies the value and TTL of the key from to the key to in the given database,
// and replaces any value there. With move it also deletes the source.
func (kw *keyWriter) Transfer(from []byte, database uint8, to []byte, move bool) {
	kw.allowRollback()
	r := kw.read.lookup(from).record
	source := r.ValueID(kw.database, slot.In(kw.database, from))
	isApplied := r.MayHaveSubkeys() && kw.mode != modeSandbox &&
		kw.read.view.isApplied(layout.AppendRecordKey(nil, kw.database, from))
	value := r.Payload
	if r.Kind == layout.KindLong {
		value = kw.read.readLong(from, source.Slot, &r, 0, r.Size)
	}
	if move {
		// If the source may not be written, this refuses the command before anything is copied.
		kw.mayWrite(from)
	}
	previous := kw.read.useDatabase(database)
	if kw.mayWrite(to) && kw.read.Exists(to) { // a copy over an existing key counts as a new key, too
		kw.Event(keyevent.New, "new", to)
	}
	if r.IsCollection() {
		kw.copyCollection(source, isApplied, r, to, move)
	} else {
		kw.Set(to, value, r.ExpireAt)
	}
	if kw.read.useDatabase(previous); move {
		kw.Delete(from)
	}
}

// copyCollection copies a collection, whose record is r, with all its subkeys to the key to. The command is refused if
// there are more subkeys than it may read. A copy to another slot that exceeds maxInlineCopyBytes is left to the
// cross-shard executor. That builds the copy under a temporary staging key and runs the command again, which then only
// renames the staging key. isApplied is as for [view.scanValue].
func (kw *keyWriter) copyCollection(source layout.ValueID, isApplied bool, r layout.Record, to []byte, move bool) {
	if kw.refusal != nil || !kw.requireLevel(&r) || !kw.mayIndex(to, &r) {
		return
	}
	kw.addNewEvent(to)
	var staged []byte
	stageable := false
	if kw.mode == modeSandbox {
		staged, stageable = kw.sandbox.host.Staged(source, kw.database, to)
	}
	if staged != nil && kw.adoptStaged(staged, source, r, to) {
		return
	}
	kw.clear(to, kw.read.lookupEvenDamaged(to))
	kw.read.last = found{}
	s, hasSubkeys := slot.In(kw.database, to), r.MayHaveSubkeys()
	r.Creation, r.Revision, r.Written = kw.creation(), kw.eval.revision(), 0
	bounded := stageable || kw.Reach() == command.OwnShard && s != source.Slot
	switch {
	case !hasSubkeys || kw.copySubkeys(source, isApplied, s, &r, bounded):
		kw.eval.records.put(kw.database, to, r)
	case stageable:
		kw.sandbox.host.Stage(source, kw.database, to, move)
	default:
		// This error makes the node repeat the command in the cross-shard executor, which can stage the copy.
		kw.refuse(command.ErrLacksSlots)
	}
}

// copySubkeys copies all subkeys of the collection source to the new collection with the record r in slot s, and counts
// them in r. It returns false only if bounded is set and the copy exceeds maxInlineCopyBytes. If the command is refused
// for reading too much, the result is still true.
func (kw *keyWriter) copySubkeys(
	source layout.ValueID, isApplied bool, s katakv.Slot, r *layout.Record, bounded bool,
) bool {
	// Unless elements are packed, their number shows in advance whether the copy would exceed the read limit.
	if !bounded && !r.DataType().PacksElements && !kw.meter.canRead(r.Size) {
		return true
	}
	span, size := source.Span(), 0
	kw.eval.records.addsExtraKeys(s)
	kw.fail(kw.read.view.scanValue(span, source.Creation, isApplied, func(key, value []byte) bool {
		if size += len(key) + len(value); bounded && size > maxInlineCopyBytes {
			return false
		}
		if size > maxChangeBytes {
			kw.refuse(errLargeChange)
		}
		copied := kw.eval.pending.subkeyKey(kw.database, s, r.Creation, key[len(span.Start):])
		kw.eval.pending.set(copied, bytes.Clone(value))
		r.Written = min(r.Written+1, layout.ManySubkeys)
		return kw.meter.mayReadMore(len(key)+len(value)) && kw.meter.hold(collection.ValueBytes)
	}), "copy a collection")
	return !bounded || size <= maxInlineCopyBytes
}

// detach is the first half of a rename: it deletes the record r of a key and its expiry marker, but not its subkeys.
// The caller must attach the record to a key of the same slot.
func (kw *keyWriter) detach(key []byte, r *layout.Record) {
	if !kw.mayWrite(key) {
		return
	}
	d, s := &kw.eval.pending, slot.In(kw.database, key)
	kw.eval.records.deleteExpiryMarker(kw.database, key, r.ExpireAt)
	kw.read.last = found{}
	d.deleteRecord(kw.database, key)
	// The next two deletions remove nothing, because no such subkeys exist. They are marks in the Raft entry, by which
	// logical decoding (CDC, patches) recognizes the rename and its source key.
	if r.IsCollection() && r.MayHaveSubkeys() {
		d.delete(d.subkeyKey(kw.database, s, r.Creation, nil))
	}
	if r.Kind != layout.KindString {
		name := append(binary.BigEndian.AppendUint64(nil, uint64(r.Creation)), key...)
		d.delete(d.subkeyKey(kw.database, s, layout.RenameMarkCreation, name))
	}
}

// attach is the second half of a rename: it stores a detached record under a key, in place of any value there, and
// returns the new revision. The record keeps its creation revision, and with that its subkeys.
func (kw *keyWriter) attach(key []byte, r layout.Record) katakv.Revision {
	if !kw.mayWrite(key) || !kw.mayIndex(key, &r) {
		return 0
	}
	kw.clear(key, kw.read.lookupEvenDamaged(key))
	kw.read.last, r.Revision = found{}, kw.eval.revision()
	kw.eval.annotateEdits(kw.database, key, &r, nil)
	kw.eval.records.put(kw.database, key, r)
	return r.Revision
}

// adoptStaged completes the copy of a large collection in a sandbox. The subkeys were copied beforehand to the
// temporary key staged, which it renames to the key to. r is the current record of the source. It returns false if the
// staging key does not exist.
func (kw *keyWriter) adoptStaged(staged []byte, source layout.ValueID, r layout.Record, to []byte) (adopted bool) {
	f := *kw.read.lookup(staged)
	if !f.stored {
		return false
	}
	kw.detach(staged, &f.record)
	// The staged copy was read from the shard, so it lacks the sandbox's own changes to the source. Repeat them on the
	// copy.
	d, prefix, s := &kw.eval.pending, source.Span().Start, slot.In(kw.database, to)
	for _, change := range d.list { // the loop does not see what it appends
		if name, ok := bytes.CutPrefix(change.Key, prefix); ok && len(name) > 0 {
			change.Key = d.subkeyKey(kw.database, s, f.record.Creation, name)
			if change.Effect == layout.EffectDeleteRange {
				change.Value = d.subkeyKey(kw.database, s, f.record.Creation, change.Value[len(prefix):])
			}
			d.put(change)
		}
	}
	r.Creation, r.Written = f.record.Creation, layout.ManySubkeys
	kw.attach(to, r)
	return true
}
