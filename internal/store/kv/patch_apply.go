package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// ApplyPatch implements [patch.Shard]. It applies a change that was computed elsewhere, by a cross-shard executor or a
// primary cluster, and emits the patch's keyspace events. It returns the key's new revision, or zero if there is none.
func (it internodeTx) ApplyPatch(p *patch.Patch) (revision katakv.Revision) {
	t := it.tx
	t.write.allowRollback()
	t.meter.step()
	defer t.read.useDatabase(t.read.useDatabase(p.DB))
	switch {
	case p.Kind == patch.KindFlush:
		if t.ownsSlot(p.Slots.Last) {
			t.write.Flush(command.Walk{First: p.Slots.First, Last: p.Slots.Last}, false)
		}
	case !t.write.mayWrite(p.Key), p.Kind == patch.KindNotify:
	case p.Kind == patch.KindRename:
		revision = t.write.renameAll(p.Renames)
	case p.Kind == patch.KindDelete:
		old := *t.read.lookupEvenDamaged(p.Key)
		// The executor has set the key without reading it, and then deleted it. Only the shard knows that the key was
		// new.
		if !old.present && startsWithSet(p.Events) {
			t.write.Event(keyevent.New, "new", p.Key)
		}
		t.eval.records.deleteFieldsMarker(t.database, p.Key, &old.record)
		t.write.Delete(p.Key)
	default:
		revision = t.write.patchValue(p)
	}
	for _, e := range p.Events {
		t.write.Event(e.Class, e.Name, p.Key)
	}
	return revision
}

// useDatabase makes the current command continue in another database, and returns the previous one.
func (kr *keyReader) useDatabase(database uint8) (previous uint8) {
	previous, kr.database, kr.last = kr.database, database, found{}
	return previous
}

// patchValue writes a key's record and subkeys from a patch, and returns the new revision. A [patch.KindReplace]
// discards the old value. A [patch.KindUpdate] changes some subkeys of the stored value, and is refused if that is
// missing or of another kind.
func (kw *keyWriter) patchValue(p *patch.Patch) katakv.Revision {
	old, r := *kw.read.lookupEvenDamaged(p.Key), recordOfPatch(p)
	if r.IsCollection() && !kw.requireLevel(&r) || !kw.mayIndex(p.Key, &r) {
		return 0
	}
	if !old.present && lacksNewEvent(p.Events) {
		kw.Event(keyevent.New, "new", p.Key)
	}
	was := layout.Record{} // the record whose expiry markers remain valid
	if p.Kind == patch.KindUpdate {
		if !old.stored || old.record.Kind != r.Kind {
			kw.refuse(patch.ErrMismatch)
			return 0
		}
		was, r.Creation, r.Written = old.record, old.record.Creation, old.record.Written
	} else {
		kw.eval.records.deleteFieldsMarker(kw.database, p.Key, &old.record)
		if kw.clear(p.Key, &old); r.Kind != layout.KindString {
			r.Creation = kw.creation()
		}
	}
	c := elements{
		read: kw.read, write: kw, key: p.Key, kind: r.Kind, slot: slot.In(kw.database, p.Key), record: r,
		changing: true,
	}
	if c.applyChanges(p.Subkeys); r.IsCollection() {
		r.Written = c.record.Written
	}
	r.Revision = kw.eval.revision()
	if r.Kind == layout.KindLong && !kw.completeLong(p, &was, &r) {
		return 0
	}
	kw.read.last = found{}
	kw.eval.annotateEdits(kw.database, p.Key, &r, &collection.Journal{Edits: p.Edits, Incomplete: !p.HasEdits})
	// The expiry markers are rewritten only if something that they encode has changed.
	if r.ExpireAt == was.ExpireAt && r.MayHaveSubkeys() == was.MayHaveSubkeys() &&
		layout.NextFieldExpiry(&r) == layout.NextFieldExpiry(&was) {
		kw.eval.pending.setRecord(kw.database, p.Key, r)
		return r.Revision
	}
	kw.eval.records.deleteExpiryMarker(kw.database, p.Key, was.ExpireAt)
	kw.eval.records.deleteFieldsMarker(kw.database, p.Key, &was)
	kw.eval.records.put(kw.database, p.Key, r)
	return r.Revision
}

// completeLong gives the record r of a patched long string its payload, which holds the revisions of this shard. was is
// the record that the patch updates. It refuses the command and returns false if the patch is invalid.
func (kw *keyWriter) completeLong(p *patch.Patch, was, r *layout.Record) bool {
	next, err := layout.WithPaging(r.Revision, r.Creation, r.Size, p.Head)
	if err != nil {
		kw.refuse(patch.ErrMismatch)
		return false
	}
	next.ExpireAt = r.ExpireAt
	if next.IsPaged() {
		kw.eval.pending.raiseLevel(layout.LevelPagedStrings)
	}
	if p.Kind == patch.KindUpdate {
		kw.eval.limits.sizes.NoteGrowth(kw.database, slot.In(kw.database, p.Key), was, &next)
	}
	*r = next
	return true
}

// lacksNewEvent reports whether a patch has events, but none for the creation of its key. A workspace overwrites a
// key without reading it, so only the shard knows whether the key is new.
func lacksNewEvent(events []patch.Event) bool {
	for _, e := range events {
		if e.Class == keyevent.New {
			return startsWithSet(events) // then that is a second creation, after a deletion
		}
	}
	return len(events) > 0
}

// startsWithSet reports whether the first events are those of a string that was set. MSETEX reports its expiry first.
func startsWithSet(events []patch.Event) bool {
	if len(events) > 0 && events[0].Name == "expire" {
		events = events[1:]
	}
	return len(events) > 0 && events[0].Name == "set"
}

// recordOfPatch returns the record that a patch describes, without its revisions.
func recordOfPatch(p *patch.Patch) layout.Record {
	r := layout.Record{Kind: layout.KindOf(p.Type), Size: p.Size, ExpireAt: p.ExpireAt, Payload: p.Head}
	if p.Long {
		r.Kind = layout.KindLong
	}
	return r
}

// applyChanges applies a patch's changes to the subkeys.
func (c *elements) applyChanges(changes []patch.SubkeyChange) {
	for i := range changes {
		switch change := &changes[i]; change.Kind {
		case patch.SubkeySet:
			c.SetSubkey(change.Name, change.Value)
		case patch.SubkeyDelete:
			c.DeleteSubkey(change.Name)
		case patch.SubkeyDeleteRange:
			c.DeleteSubkeys(change.Name, change.Value)
		}
	}
}

// renameAll applies the renames of a [patch.KindRename], and returns the new revision of the first target. It detaches
// all sources before it writes any target, because one rename's target may be another's source, as in a swap.
func (kw *keyWriter) renameAll(renames []patch.Rename) (first katakv.Revision) {
	records := make([]layout.Record, len(renames))
	for i, r := range renames {
		f := kw.read.lookup(r.From)
		if !f.stored {
			kw.refuse(patch.ErrMismatch)
			return 0
		}
		records[i] = f.record
		kw.eval.records.deleteFieldsMarker(kw.database, r.From, &records[i])
		kw.detach(r.From, &records[i])
	}
	for i, r := range renames {
		kw.eval.records.deleteFieldsMarker(kw.database, r.To, &kw.read.lookupEvenDamaged(r.To).record)
		if revision := kw.attach(r.To, records[i]); i == 0 {
			first = revision
		}
	}
	return first
}

// AddChunk implements [patch.Shard]. It writes one chunk of a collection that is being restored from a backup. The
// first chunk replaces any value of the key. Until the last chunk, the record has the expiry time [layout.Unfinished],
// so clients see the key as absent. A later chunk is ignored unless the key still holds the same unfinished collection.
func (it internodeTx) AddChunk(key []byte, p *patch.Chunk, expireAt int64) {
	t := it.tx
	if !t.write.mayWrite(key) {
		return
	}
	t.write.allowRollback()
	s, old := slot.In(t.database, key), *t.read.lookupEvenDamaged(key)
	r := old.record
	if p.First {
		t.write.clear(key, &old)
		r = layout.Record{Kind: layout.KindOf(p.Type), Size: p.Size, Payload: p.Head, Creation: t.write.creation()}
	} else if !old.stored || r.ExpireAt != layout.Unfinished || r.Kind != layout.KindOf(p.Type) || r.Size != p.Size ||
		!bytes.Equal(r.Payload, p.Head) {
		return
	}
	t.read.last = found{}
	r.Revision, r.ExpireAt = t.eval.revision(), layout.Unfinished
	p.Each(func(name, value []byte) {
		t.eval.pending.set(append(layout.AppendSubkeyPrefix(nil, t.database, s, r.Creation), name...), value)
		r.Written = min(r.Written+1, layout.ManySubkeys)
	})
	t.eval.records.addsExtraKeys(s)
	if !t.write.requireLevel(&r) || !t.write.mayIndex(key, &r) {
		return
	}
	if p.Last {
		r.ExpireAt = expireAt
		t.eval.annotateEdits(t.database, key, &r, nil)
		t.eval.records.put(t.database, key, r)
		return
	}
	t.eval.pending.setRecord(t.database, key, r)
}
