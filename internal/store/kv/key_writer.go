package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/invariant"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// keyWriter admits commands, adds their writes to the evaluator's pending entry, and rolls those back after a refusal.
// With modeRead it admits every command, and must not be asked to write.
type keyWriter struct {
	*execution
	eval  *Evaluator // unless the mode is modeRead
	read  *keyReader
	meter *meter
	// deleted is the key that the current command has deleted last, if deletes is set.
	deleted []byte
	deletes bool
}

// allowRollback prepares to roll back what the current command writes from now on, in case it is refused.
func (kw *keyWriter) allowRollback() {
	if e := kw.eval; kw.mode != modeRead && !e.undoable {
		e.undoable, e.before, e.memoryBefore = true, e.pending.beginSavepoint(), e.pending.state.Memory
	}
}

// endSavepoint ends the current command's savepoint: its writes are kept, or rolled back if it was refused.
// tooLarge is its refusal if they exceed an entry.
func (kw *keyWriter) endSavepoint(tooLarge *katakv.Error) {
	e := kw.eval
	if kw.refusal == nil {
		e.pending.dropTemporaries()
	}
	kw.mustFit(tooLarge)
	// Invariant: a refused command leaves nothing in the entry, which it shares with other clients' commands. That
	// includes the cached record and the size of the request table, which the savepoint does not hold.
	if kw.refusal != nil {
		kw.read.last = found{}
		e.pending.endSavepoint(e.before, false)
		e.pending.state.Memory = e.memoryBefore
	}
	e.pending.releaseSavepoints()
	e.undoable, e.before = false, savepoint{}
}

// mayWrite must be called before each write of a key. It reports whether the current command may write it.
func (kw *keyWriter) mayWrite(key []byte) bool {
	if kw.mode == modeRead {
		invariant.Check(false, "a command that reads writes %q", key)
	}
	kw.changes++
	kw.mustFitMemory()
	if kw.refusal != nil || !kw.read.mayUse(slot.In(kw.database, key), key) || !kw.mayDirty(key) {
		return false
	}
	// The command sees expiry times that are shifted by a clock step, while the stored markers have the old ones.
	// Without converting them first, it would delete the wrong marker, and the old one would outlive its record.
	if kw.shard.meta.Step.Pending {
		kw.eval.records.rebase(kw.database, key)
	}
	kw.read.trackCount(key)
	d := &kw.eval.pending
	if !d.writesKeys {
		d.writesKeys = !slot.Internal(kw.database) && !command.IsStaging(key)
	}
	return true
}

// Set implements [command.Tx]. It stores a string under a key in place of any value, and returns the new revision. A
// long string is stored in chunks. If expireAt has passed already, the key is deleted instead.
func (kw *keyWriter) Set(key, value []byte, expireAt int64) katakv.Revision {
	if !kw.mayWrite(key) {
		return 0
	}
	e, s := kw.eval, slot.In(kw.database, key)
	var creation, revision katakv.Revision
	switch {
	case len(value) <= layout.ChunkBytes:
		revision = e.revision()
	case e.records.mayCreate():
		creation, revision = e.nextRevision()
	default:
		return 0
	}
	// The old record is read only to delete its subkeys and its expiry marker. A marker that stayed would delete the
	// new value at the old expiry time. In a slot without either, the write is blind.
	if kw.mode != modeSandbox && e.readsOverwritten(s) {
		kw.clear(key, kw.read.lookupEvenDamaged(key))
	}
	kw.addNewEvent(key)
	kw.read.last = found{}
	if expireAt != 0 && expireAt <= kw.Now() {
		e.pending.deleteRecord(kw.database, key)
		return revision
	}
	r := layout.StringRecord(revision, value)
	if len(value) > layout.ChunkBytes {
		r = kw.storeLong(s, revision, creation, value)
	}
	r.ExpireAt = expireAt
	kw.eval.records.put(kw.database, key, r)
	return revision
}

// Expire implements [command.Tx]. It sets the expiry time of an existing key, or removes the TTL if expireAt is zero.
// It rewrites the record with a new revision, and moves the expiry marker by which the expiry sweep finds the key. A
// time that has passed deletes the key.
func (kw *keyWriter) Expire(key []byte, expireAt int64) {
	if !kw.mayWrite(key) {
		return
	}
	if expireAt != 0 && expireAt <= kw.Now() {
		kw.Delete(key)
		return
	}
	r := kw.read.lookup(key).record
	if kw.eval.returnsToRecord(&r) {
		kw.Set(key, kw.read.readLong(key, slot.In(kw.database, key), &r, 0, r.Size), expireAt)
		return
	}
	if !kw.mayIndex(key, &r) {
		return
	}
	kw.read.last = found{}
	kw.eval.records.deleteExpiryMarker(kw.database, key, r.ExpireAt)
	if kw.renewsTTL(&r, expireAt) {
		creation, revision := kw.eval.nextRevision()
		r = kw.storeLong(slot.In(kw.database, key), revision, creation, bytes.Clone(r.Payload))
	} else {
		r.Revision = kw.eval.revision()
	}
	r.ExpireAt = expireAt
	kw.eval.records.put(kw.database, key, r)
}

// Delete implements [command.Tx]. It deletes a key with its subkeys and its expiry marker, even if the record is
// corrupt.
func (kw *keyWriter) Delete(key []byte) {
	if !kw.mayWrite(key) {
		return
	}
	if kw.op != nil { // else the key has expired, and the deletion belongs to no command
		kw.allowRollback() // the command may write the key anew, and be refused then
	}
	kw.clear(key, kw.read.lookupEvenDamaged(key))
	// Drop the cached lookup, and remember the key: if this command writes it again, it gets no keyspace event "new".
	kw.read.last, kw.deleted, kw.deletes = found{}, key, true
	kw.eval.pending.deleteRecord(kw.database, key)
}

// clear deletes what belongs to the old record of a key, such as subkeys and the expiry marker. The caller then deletes
// or replaces the record.
func (kw *keyWriter) clear(key []byte, old *found) {
	if kw.mode == modeSandbox { // the shard that applies the patch does it
		kw.eval.noteDeleted(slot.In(kw.database, key), &old.record)
		return
	}
	if old.damage != nil {
		kw.pending.auditDamage()
		kw.eval.records.clearDamaged(kw.database, key)
		return
	}
	if old.stored {
		if !old.present {
			kw.addExpiredEvent(key, &old.record)
		}
		isApplied := old.record.MayHaveSubkeys() &&
			kw.read.view.isApplied(layout.AppendRecordKey(nil, kw.database, key))
		kw.eval.deleteSubkeys(slot.In(kw.database, key), &old.record, isApplied)
		kw.eval.records.deleteExpiryMarker(kw.database, key, old.record.ExpireAt)
	}
}
