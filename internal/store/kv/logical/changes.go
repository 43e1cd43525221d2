package logical

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/commandlog"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The entries in a history hold effects on engine keys. What became of the clients' keys follows from them: whatever a
// command changes of a value, it writes the key's record, which has the revision. So subkeys need not be looked at.

// Changes decodes the log entry at index into CDC events, and calls visit for each, in order. There is one for every
// change of a key, for a shard split, and for each applied participant of a cross-shard transaction. The changes alias
// the payload, and are valid only during the call.
//
// q selects the optional details to compute: changed elements, dumps and edits. Filtering by q is up to visit.
func Changes(index katakv.Index, payload []byte, q *cdc.Query, visit func(*cdc.KeyChange)) error {
	e, err := decodeEffects(payload)
	if err != nil || e.Flags&layout.EntryClockStep != 0 {
		return err
	}
	if e.Flags&layout.EntrySplit != 0 {
		s, err := layout.DecodeSplit(e.Data)
		if err != nil {
			return err
		}
		visit(&cdc.KeyChange{Effect: cdc.ShardSplit, Index: index, Child: s.Child})
		return nil
	}
	d := describer{index: index, time: e.Stamp.Time, query: q, visit: visit}
	// An event depends on other effects of the entry, such as expiry markers and subkeys, so those are collected first.
	if d.expired, err = expiredIn(&e); err != nil {
		return err
	}
	if d.annotations, err = decodeAnnotations(e.Annotations); err != nil {
		return err
	}
	if q.Elements {
		if d.subkeys, err = subkeysIn(&e); err != nil {
			return err
		}
	}
	if q.Elements && q.Dumps {
		d.edits = d.annotations.byValue()
	}
	if err := e.EachEffect(d.add); err != nil {
		return err
	}
	for _, p := range d.annotations.Participants {
		visit(&cdc.KeyChange{Effect: cdc.ParticipantApplied, Index: index, CrossShard: p.CrossShard})
	}
	return nil
}

// describer turns the effects of one entry into changes of keys.
type describer struct {
	index       katakv.Index
	time        int64
	query       *cdc.Query
	expired     map[string]bool
	annotations Annotations
	subkeys     subkeysWritten
	edits       editsByValue
	seen        EffectCount
	visit       func(*cdc.KeyChange)
}

// add converts one effect of a log entry into CDC events: a key was set, deleted or expired, or a database was flushed.
// Only effects on keys' records count, because every change of a value also writes its record. Internal databases and
// the temporary staging keys of large copies are hidden from clients, and produce no events.
func (d *describer) add(kind layout.Effect, key, value []byte) (err error) {
	// This comes before any return, because transactionOf must count every effect.
	transaction := d.annotations.transactionOf(&d.seen, kind, key)
	if !layout.IsRecordKey(key) {
		return nil
	}
	c := cdc.KeyChange{Effect: cdc.KeyDeleted, Index: d.index, CrossShard: transaction}
	if kind == layout.EffectDeleteRange {
		c.Effect = cdc.KeysFlushed
		return eachFlushed(engine.Span{Start: key, End: value}, slot.Single, func(database uint8, slots slot.Range) {
			c.Database, c.Slots = database, slots
			d.visit(&c)
		})
	}
	if c.Database, c.Key, err = layout.SplitRecordKey(key); err != nil {
		return err
	}
	switch {
	case slot.Internal(c.Database), command.IsStaging(c.Key):
		return nil
	case kind == layout.EffectPut:
		if err := d.describe(&c, value); err != nil {
			return err
		}
	case d.expired[string(key)]:
		c.Effect = cdc.KeyExpired
	}
	d.visit(&c)
	return nil
}

// describe completes the CDC event c for a key whose record was written; data is the encoded record. c arrives as a
// deletion, and becomes a KeySet event unless the record has already expired. The costly details (changed elements,
// dump and edits) are added only if the query wants the event.
func (d *describer) describe(c *cdc.KeyChange, data []byte) error {
	r, err := layout.DecodeRecord(data)
	if err != nil || r.ExpiredAt(d.time) { // counts as deleted, like the first chunk of a collection being restored
		return err
	}
	c.Effect, c.Type = cdc.KeySet, r.ValueType()
	c.Revision, c.Size, c.ExpireAt = r.Revision, r.Size, r.ExpireAt
	if r.Kind == layout.KindString {
		c.Value, c.HasValue = r.Payload, true
	} else if text := r.DataType().Text; text != nil {
		c.Value, c.HasValue = text(r.Payload)
	}
	if !d.query.Wants(c) {
		return nil
	}
	if d.query.Elements {
		d.subkeys.describe(c, &r)
	}
	if d.query.Dumps {
		c.Dump = dumpOf(&r, d.time)
	}
	c.Edits, c.HasEdits = d.edits.take(d.index, c.Database, c.Key, &r)
	return nil
}

// expiredIn returns the engine keys of the records that a log entry deletes because they have expired, so that CDC can
// report an expiry instead of a deletion. The effects of both look alike. A key has expired if the entry also deletes
// its expiry marker, and the marker's time is not after the entry's time.
func expiredIn(e *layout.Entry) (keys map[string]bool, err error) {
	err = e.EachEffect(func(kind layout.Effect, key, _ []byte) error {
		if kind != layout.EffectDelete || layout.PrefixOf(key) != layout.PrefixExpiry {
			return nil
		}
		database, expireAt, client, err := layout.SplitExpiryKey(key)
		if err != nil || expireAt > e.Stamp.Time {
			return err
		}
		if keys == nil {
			keys = make(map[string]bool)
		}
		keys[string(layout.AppendRecordKey(nil, database, client))] = true
		return nil
	})
	return keys, err
}

// dumpOf returns a key's value in the format of DUMP, for a CDC event. Events are decoded from the log entry alone, so
// it returns nil if the record does not hold the whole value, as with a long string or a collection with subkeys. Types
// that pack many elements into a subkey are dumped only if their Text function finds the whole value in the head.
func dumpOf(r *layout.Record, now int64) []byte {
	switch {
	case r.Kind == layout.KindString:
		return keyspace.DumpString(r.Payload)
	case r.DataType().Text != nil:
		if _, small := r.DataType().Text(r.Payload); !small {
			return nil
		}
	case r.MayHaveSubkeys(), r.DataType().PacksElements:
		return nil
	}
	return patch.DumpSmall(r.ValueType(), r.Size, r.Payload, now)
}

// eachFlushed translates a range deletion of records, as made by FLUSHDB or FLUSHALL, back into databases. It calls
// visit for each database with a number up to last whose records lie in the span, with the slots that were flushed.
func eachFlushed(span engine.Span, last uint8, visit func(database uint8, slots slot.Range)) error {
	if len(span.Start) < layout.SlotKeyBytes || len(span.End) < layout.SlotKeyBytes {
		return fmt.Errorf("malformed range deletion from %x to %x", span.Start, span.End)
	}
	// Database 0 has a prefix of its own, and spans many slots. Every other database lies in a single slot.
	if span.Start[0] == layout.PrefixRecord {
		visit(0, slot.Range{First: layout.SlotOf(span.Start), Last: layout.SlotOf(span.End) - 1})
		return nil
	}
	for database := uint8(1); database <= last; database++ {
		home := slot.In(database, nil)
		if span.Contains(layout.AppendSlotKey(nil, layout.PrefixRecord, database, home)) {
			visit(database, slot.Range{First: home, Last: home})
		}
	}
	return nil
}

// decodeEffects decodes the head of a payload that must not be empty, and rejects legacy entries that hold commands.
func decodeEffects(payload []byte) (layout.Entry, error) {
	if commandlog.HoldsCommands(payload) {
		return layout.Entry{}, errors.New("cannot decode a log entry from before feature level 1")
	}
	return layout.DecodeEntry(payload)
}

// WrittenKeys calls visit for each client key that a log entry has written or deleted, so that client-side caches can
// be invalidated. It may visit a key twice. It returns false if the entry may have changed any key of the shard: a
// flush, a split, a clock step, or an entry that cannot be decoded.
func WrittenKeys(payload []byte, visit func(key []byte)) bool {
	if len(payload) == 0 {
		return true
	}
	e, err := decodeEffects(payload)
	if err != nil || e.Flags&(layout.EntrySplit|layout.EntryClockStep) != 0 {
		return false
	}
	flushed := false
	err = e.EachEffect(func(kind layout.Effect, key, _ []byte) error {
		flushed = flushed || layout.IsRecordKey(key) && kind == layout.EffectDeleteRange
		if flushed || !layout.IsRecordKey(key) {
			return nil
		}
		database, client, err := layout.SplitRecordKey(key)
		if err == nil && !slot.Internal(database) {
			visit(client)
		}
		return err
	})
	return err == nil && !flushed
}

// subkeysWritten has the subkeys that an entry has written or deleted, by the beginning of their keys, which names the
// collection. The deletion of a subkey with an empty name, which never exists, marks a rename.
type subkeysWritten map[string]*writtenSubkeys

type writtenSubkeys struct {
	names, values [][]byte       // each subkey once; a nil value: it was deleted
	places        map[string]int // of a name
	ranges        bool           // others were deleted as well
}

// add records that a log entry writes a subkey of the collection, or deletes it if value is nil. A later write of the
// same subkey replaces the earlier one, so CDC reports only the net change.
func (w *writtenSubkeys) add(name, value []byte) {
	at, known := w.places[string(name)]
	if known {
		w.values[at] = value
		return
	}
	w.places[string(name)] = len(w.names)
	w.names, w.values = append(w.names, name), append(w.values, value)
}

// subkeysIn collects the subkeys that a log entry writes or deletes, grouped by collection, so that CDC events can name
// the changed elements. The names alias the entry's data.
func subkeysIn(e *layout.Entry) (subkeysWritten, error) {
	all := subkeysWritten{}
	return all, e.EachEffect(func(kind layout.Effect, key, value []byte) error {
		head := layout.SubkeyPrefixBytes(key)
		if !layout.IsSubkey(key) || len(key) < head {
			return nil
		}
		w := all[string(key[:head])]
		if w == nil {
			w = &writtenSubkeys{places: map[string]int{}}
			all[string(key[:head])] = w
		}
		switch kind {
		case layout.EffectPut:
			// The copy is never nil, even for an empty value: nil stands for a deletion.
			w.add(key[head:], append([]byte{}, value...))
		case layout.EffectDelete:
			w.add(key[head:], nil)
		default:
			w.ranges = true
		}
		return nil
	})
}

// describe adds the changed elements of a large collection to its CDC event c, and sets c.Partly, so that the consumer
// need not read the whole value. r is the collection's new record. It adds nothing if the list might be incomplete, as
// after a range deletion, or if the entry has written at least as many subkeys as the collection has elements. It also
// leaves out collections that are new, are packed into their head, or have just been converted to subkeys.
func (p subkeysWritten) describe(c *cdc.KeyChange, r *layout.Record) {
	kind := r.DataType().Elements
	if kind == nil || r.Creation.Index() == c.Index || !kind.HasSubkeys(r.Payload) {
		return
	}
	w := p[string(layout.AppendSubkeyPrefix(nil, c.Database, slot.In(c.Database, c.Key), r.Creation))]
	offset := layout.FieldTimeOffset(r)
	if w == nil && offset != 0 { // a clock step may have moved the expiry times of all fields
		return
	}
	if w == nil { // no subkey was written, so only the key's expiry has changed
		w = &writtenSubkeys{}
	}
	if w.ranges || len(w.names) >= r.Size {
		return
	}
	var changed []cdc.ElementChange
	for i, name := range w.names {
		e, counts, ok := kind.ChangedBy(name, w.values[i])
		if !ok {
			return
		}
		if counts {
			changed = append(changed, cdc.ElementChange{
				Name: e.Name, Value: e.Value, ExpireAt: collection.ShiftTime(e.ExpireAt, offset), Deleted: e.Deleted,
			})
		}
	}
	c.HasElements, c.Elements = true, changed
}
