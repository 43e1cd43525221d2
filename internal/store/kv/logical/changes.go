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

// Changes calls visit for every change of a key that the entry at index has made, in order. The changes alias the
// payload, and are valid only during the call.
//
// The query says what is wanted of them.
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

func (d *describer) add(kind layout.Effect, key, value []byte) (err error) {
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

// describe adds what the query asks for to a change that has written a record.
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

// expiredIn returns the engine keys of the records whose expiry markers an entry deletes after their time.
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

// dumpOf returns the value of a record as by DUMP, or nil if it is not in the record alone.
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

// eachFlushed calls visit for each database, up to last, whose records lie in a deleted span.
func eachFlushed(span engine.Span, last uint8, visit func(database uint8, slots slot.Range)) error {
	if len(span.Start) < layout.SlotKeyBytes || len(span.End) < layout.SlotKeyBytes {
		return fmt.Errorf("malformed range deletion from %x to %x", span.Start, span.End)
	}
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

// WrittenKeys calls visit for each key that an entry has written or deleted; it may call it twice for one key. It
// returns false if the entry may have changed any key of the shard.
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

func (w *writtenSubkeys) add(name, value []byte) {
	at, known := w.places[string(name)]
	if known {
		w.values[at] = value
		return
	}
	w.places[string(name)] = len(w.names)
	w.names, w.values = append(w.names, name), append(w.values, value)
}

// subkeysIn returns the subkeys that an entry has written. They alias its data.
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
			w.add(key[head:], append([]byte{}, value...))
		case layout.EffectDelete:
			w.add(key[head:], nil)
		default:
			w.ranges = true
		}
		return nil
	})
}

// describe adds to the change of a key which elements have changed, if these are all that changed, and not most of them
// anyway. It leaves out collections that are new or packed, or have just become so large that they have subkeys.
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
	if w == nil { // only its expiry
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
	c.Partly, c.Elements = true, changed
}
