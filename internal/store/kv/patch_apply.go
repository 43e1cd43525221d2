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

// ApplyPatch implements [command.Tx]. It applies a change that was computed elsewhere, by a cross-shard executor or a
// primary cluster, and emits the patch's keyspace events. It returns the key's new revision, or zero if there is none.
func (t *tx) ApplyPatch(p *patch.Patch) (revision katakv.Revision) {
	t.allowRollback()
	t.meter.step()
	defer t.useDatabase(t.useDatabase(p.DB))
	switch {
	case p.Kind == patch.KindFlush:
		if t.ownsSlot(p.Slots.Last) {
			t.Flush(command.Walk{First: p.Slots.First, Last: p.Slots.Last}, false)
		}
	case !t.mayWrite(p.Key), p.Kind == patch.KindNotify:
	case p.Kind == patch.KindRename:
		revision = t.renameAll(p.Renames)
	case p.Kind == patch.KindDelete:
		old := *t.lookupEvenDamaged(p.Key)
		// The executor has set the key without reading it, and then deleted it. Only the shard knows that the key was
		// new.
		if !old.present && startsWithSet(p.Events) {
			t.Event(keyevent.New, "new", p.Key)
		}
		t.eval.records.deleteFieldsMarker(t.database, p.Key, &old.record)
		t.Delete(p.Key)
	default:
		revision = t.patchValue(p)
	}
	for _, e := range p.Events {
		t.Event(e.Class, e.Name, p.Key)
	}
	return revision
}

// useDatabase makes the current command continue in another database, and returns the previous one.
func (t *tx) useDatabase(database uint8) (previous uint8) {
	previous, t.database, t.last = t.database, database, found{}
	return previous
}

// patchValue writes a key's record and subkeys from a patch, and returns the new revision. A [patch.KindReplace]
// discards the old value. A [patch.KindUpdate] changes some subkeys of the stored value, and is refused if that is
// missing or of another kind.
func (t *tx) patchValue(p *patch.Patch) katakv.Revision {
	old, r := *t.lookupEvenDamaged(p.Key), recordOfPatch(p)
	if r.IsCollection() && !t.requireLevel(&r) || !t.mayIndex(p.Key, &r) {
		return 0
	}
	if !old.present && lacksNewEvent(p.Events) {
		t.Event(keyevent.New, "new", p.Key)
	}
	was := layout.Record{} // the record whose expiry markers remain valid
	if p.Kind == patch.KindUpdate {
		if !old.stored || old.record.Kind != r.Kind {
			t.refuse(patch.ErrMismatch)
			return 0
		}
		was, r.Creation, r.Written = old.record, old.record.Creation, old.record.Written
	} else {
		t.eval.records.deleteFieldsMarker(t.database, p.Key, &old.record)
		if t.clear(p.Key, &old); r.Kind != layout.KindString {
			r.Creation = t.creation()
		}
	}
	c := elements{tx: t, key: p.Key, kind: r.Kind, slot: slot.In(t.database, p.Key), record: r, changing: true}
	if c.applyChanges(p.Subkeys); r.IsCollection() {
		r.Written = c.record.Written
	}
	r.Revision = t.eval.revision()
	if r.Kind == layout.KindLong && !t.completeLong(p, &was, &r) {
		return 0
	}
	t.last = found{}
	t.eval.annotateEdits(t.database, p.Key, &r, &collection.Journal{Edits: p.Edits, Incomplete: !p.HasEdits})
	// The expiry markers are rewritten only if something that they encode has changed.
	if r.ExpireAt == was.ExpireAt && r.MayHaveSubkeys() == was.MayHaveSubkeys() &&
		layout.NextFieldExpiry(&r) == layout.NextFieldExpiry(&was) {
		t.eval.pending.setRecord(t.database, p.Key, r)
		return r.Revision
	}
	t.eval.records.deleteExpiryMarker(t.database, p.Key, was.ExpireAt)
	t.eval.records.deleteFieldsMarker(t.database, p.Key, &was)
	t.eval.records.put(t.database, p.Key, r)
	return r.Revision
}

// completeLong gives the record r of a patched long string its payload, which holds the revisions of this shard. was is
// the record that the patch updates. It refuses the command and returns false if the patch is invalid.
func (t *tx) completeLong(p *patch.Patch, was, r *layout.Record) bool {
	next, err := layout.WithPaging(r.Revision, r.Creation, r.Size, p.Head)
	if err != nil {
		t.refuse(patch.ErrMismatch)
		return false
	}
	next.ExpireAt = r.ExpireAt
	if next.IsPaged() {
		t.eval.pending.raiseLevel(layout.LevelPagedStrings)
	}
	if p.Kind == patch.KindUpdate {
		t.eval.limits.sizes.NoteGrowth(t.database, slot.In(t.database, p.Key), was, &next)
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
func (t *tx) renameAll(renames []patch.Rename) (first katakv.Revision) {
	records := make([]layout.Record, len(renames))
	for i, r := range renames {
		f := t.lookup(r.From)
		if !f.stored {
			t.refuse(patch.ErrMismatch)
			return 0
		}
		records[i] = f.record
		t.eval.records.deleteFieldsMarker(t.database, r.From, &records[i])
		t.detach(r.From, &records[i])
	}
	for i, r := range renames {
		t.eval.records.deleteFieldsMarker(t.database, r.To, &t.lookupEvenDamaged(r.To).record)
		if revision := t.attach(r.To, records[i]); i == 0 {
			first = revision
		}
	}
	return first
}

// AddChunk implements [command.Tx]. It writes one chunk of a collection that is being restored from a backup. The first
// chunk replaces any value of the key. Until the last chunk, the record has the expiry time [layout.Unfinished], so
// clients see the key as absent. A later chunk is ignored unless the key still holds the same unfinished collection.
func (t *tx) AddChunk(key []byte, p *patch.Chunk, expireAt int64) {
	if !t.mayWrite(key) {
		return
	}
	t.allowRollback()
	s, old := slot.In(t.database, key), *t.lookupEvenDamaged(key)
	r := old.record
	if p.First {
		t.clear(key, &old)
		r = layout.Record{Kind: layout.KindOf(p.Type), Size: p.Size, Payload: p.Head, Creation: t.creation()}
	} else if !old.stored || r.ExpireAt != layout.Unfinished || r.Kind != layout.KindOf(p.Type) || r.Size != p.Size ||
		!bytes.Equal(r.Payload, p.Head) {
		return
	}
	t.last = found{}
	r.Revision, r.ExpireAt = t.eval.revision(), layout.Unfinished
	p.Each(func(name, value []byte) {
		t.eval.pending.set(append(layout.AppendSubkeyPrefix(nil, t.database, s, r.Creation), name...), value)
		r.Written = min(r.Written+1, layout.ManySubkeys)
	})
	t.eval.records.addsExtraKeys(s)
	if !t.requireLevel(&r) || !t.mayIndex(key, &r) {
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
