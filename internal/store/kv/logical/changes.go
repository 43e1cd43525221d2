package logical

import (
	"errors"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/cdc"
	"github.com/katakv/katakv/internal/store/command/keyspace"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/commandlog"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The entries in a history hold effects on engine keys. What became of the clients' keys follows from them: whatever a
// command changes of a value, it writes the key's record, which has the revision. So parts need not be looked at.

// Changes calls visit for every change of a key that the entry at index has made, in order. The changes alias the
// payload, and are valid only during the call.
//
// The query says what is wanted of them.
func Changes(
	index katakv.Index, payload []byte, q *cdc.Query, visit func(*cdc.KeyChange),
) error {
	e, err := decodeEffects(payload)
	if err != nil {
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
		if d.parts, err = partsIn(&e); err != nil {
			return err
		}
	}
	if q.Elements && q.Dumps {
		d.edits = d.annotations.byValue()
	}
	if err := e.EachEffect(d.add); err != nil {
		return err
	}
	for _, p := range d.annotations.Parts {
		visit(&cdc.KeyChange{Effect: cdc.PartApplied, Index: index, CrossShard: p.CrossShard})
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
	parts       partsWritten
	edits       editsByValue
	seen        EffectCount
	visit       func(*cdc.KeyChange)
}

func (d *describer) add(kind layout.Effect, key, value []byte) (err error) {
	part := d.annotations.partOf(&d.seen, kind, key)
	if !layout.IsRecordKey(key) {
		return nil
	}
	c := cdc.KeyChange{Effect: cdc.KeyDeleted, Index: d.index, CrossShard: part}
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
	case d.expired[string(expiredKey(nil, c.Database, c.Key))]:
		c.Effect = cdc.KeyExpired
	}
	d.visit(&c)
	return nil
}

// describe adds what the query asks for to a change that has written a record.
func (d *describer) describe(c *cdc.KeyChange, data []byte) error {
	r, err := describeRecord(c, data, d.time)
	if err != nil || c.Effect != cdc.KeySet || !d.query.Wants(c) {
		return err
	}
	if d.query.Elements {
		d.parts.describe(c, &r)
	}
	if d.query.Dumps {
		c.Dump = dumpOf(&r, d.time)
	}
	c.Edits, c.HasEdits = d.edits.take(d.index, c.Database, c.Key, &r)
	return nil
}

// expiredIn returns the keys whose expiry notes an entry deletes after their time.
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
		keys[string(expiredKey(nil, database, client))] = true
		return nil
	})
	return keys, err
}

func expiredKey(dst []byte, database uint8, key []byte) []byte {
	return append(append(dst, database), key...)
}

// describeRecord completes a change that has written a record. One that has expired by then is as good as deleted: it
// is the first piece of a collection that is being restored, for example.
func describeRecord(c *cdc.KeyChange, data []byte, now int64) (layout.Record, error) {
	r, err := layout.DecodeRecord(data)
	if err != nil || r.ExpiredAt(now) {
		return r, err
	}
	c.Effect, c.Revision, c.Type, c.Size, c.ExpireAt = cdc.KeySet, r.Revision, r.ValueType(), r.Size, r.ExpireAt
	if r.Kind == layout.KindString {
		c.Value, c.HasValue = r.Payload, true
	}
	return r, nil
}

// dumpOf returns the value of a record as by DUMP, or nil if it is not in the record alone.
func dumpOf(r *layout.Record, now int64) []byte {
	switch {
	case r.Kind == layout.KindString:
		return keyspace.DumpString(r.Payload)
	case r.MayHaveParts(), r.DataType().SharesParts:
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
		if home := slot.In(database, nil); span.Contains(layout.AppendSlotKey(nil, layout.PrefixRecord, database, home)) {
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
	if err != nil || e.Flags&layout.EntrySplit != 0 {
		return false
	}
	flushed := false
	err = e.EachEffect(func(kind layout.Effect, key, _ []byte) error {
		if flushed = flushed || layout.IsRecordKey(key) && kind == layout.EffectDeleteRange; flushed || !layout.IsRecordKey(key) {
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
