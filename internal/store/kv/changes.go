package kv

import (
	"encoding/binary"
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
)

// The entries in a history hold effects on engine keys. What became of the clients' keys follows from them: whatever a
// command changes of a value, it writes the key's record, which has the revision. So parts need not be looked at.

// maxChangesValues is the size of a page from which on it has no more values, which the reader then must ask for. An
// entry may be as large as a message between nodes, and a page never divides it.
const maxChangesValues = 4 << 20

// changesOf calls visit for every change of a key that the entry at index has made, in order. The changes alias the
// payload, and are valid only during the call.
//
// The query says what is wanted of them.
func changesOf(
	index katakv.Index, payload []byte, q *cdc.Query, visit func(*cdc.KeyChange),
) error {
	if commandlog.HoldsCommands(payload) {
		return errors.New("the entry holds commands, as those of old releases")
	}
	e, err := takeEntryHead(payload)
	if err != nil {
		return err
	}
	if e.flags&entrySplit != 0 {
		s, err := decodeSplit(e.data)
		if err != nil {
			return err
		}
		visit(&cdc.KeyChange{Effect: cdc.ShardSplit, Index: index, Child: s.Child})
		return nil
	}
	d := describer{index: index, time: e.stamp.Time, query: q}
	if d.expired, err = expiredIn(&e); err != nil {
		return err
	}
	if d.annotations, err = decodeAnnotations(e.annotations); err != nil {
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
	return d.each(e.data, visit)
}

// describer turns the effects of one entry into changes of keys.
type describer struct {
	index       katakv.Index
	time        int64
	query       *cdc.Query
	expired     map[string]bool
	annotations annotations
	parts       partsWritten
	edits       editsByValue
}

func (d *describer) each(effects []byte, visit func(*cdc.KeyChange)) error {
	for at := (effectCount{}); len(effects) > 0; {
		kind, key, value, rest, err := takeEffect(effects)
		if err != nil {
			return err
		}
		effects = rest
		part := d.annotations.partOf(&at, kind, key)
		if !isRecordKey(key) {
			continue
		}
		c := cdc.KeyChange{Effect: cdc.KeyDeleted, Index: d.index, CrossShard: part}
		if kind == effectDeleteRange {
			flushedBy(c, key, value, visit)
			continue
		}
		if c.Database, c.Key, err = splitAnyRecordKey(key); err != nil {
			return err
		}
		switch {
		case slot.Internal(c.Database), command.IsStaging(c.Key):
			continue
		case kind == effectPut:
			if err := d.describe(&c, value); err != nil {
				return err
			}
		case d.expired[string(expiredKey(nil, c.Database, c.Key))]:
			c.Effect = cdc.KeyExpired
		}
		visit(&c)
	}
	for _, p := range d.annotations.parts {
		visit(&cdc.KeyChange{Effect: cdc.PartApplied, Index: d.index, CrossShard: p.CrossShard})
	}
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
func expiredIn(e *entry) (keys map[string]bool, err error) {
	for data := e.data; len(data) > 0; {
		kind, key, _, rest, err := takeEffect(data)
		if err != nil {
			return nil, err
		}
		data = rest
		if kind != effectDelete || key[0] != prefixExpiry && key[0] != prefixExpiry-capital {
			continue
		}
		database, expireAt, client, err := splitExpiryKey(key)
		if err != nil {
			return nil, err
		}
		if expireAt > e.stamp.Time {
			continue
		}
		if keys == nil {
			keys = make(map[string]bool)
		}
		keys[string(expiredKey(nil, database, client))] = true
	}
	return keys, nil
}

func expiredKey(dst []byte, database uint8, key []byte) []byte {
	return append(append(dst, database), key...)
}

// splitAnyRecordKey returns the database and the client's key from the engine key of a record.
func splitAnyRecordKey(key []byte) (database uint8, client []byte, err error) {
	head := slotKeyBytes
	if key[0] != prefixRecord {
		head = databaseKeyBytes
	}
	if len(key) < head {
		return 0, nil, fmt.Errorf("key %x of a record", key)
	}
	if key[0] != prefixRecord {
		database = key[slotKeyBytes]
	}
	return database, key[head:], nil
}

// describeRecord completes a change that has written a record. One that has expired by then is as good as deleted: it
// is the first piece of a collection that is being restored, for example.
func describeRecord(c *cdc.KeyChange, data []byte, now int64) (record, error) {
	r, err := decodeRecord(data)
	if err != nil || r.expireAt != 0 && r.expireAt <= now {
		return r, err
	}
	c.Effect, c.Revision, c.Type, c.Size, c.ExpireAt = cdc.KeySet, r.revision, r.valueType(), r.size, r.expireAt
	if r.kind == kindString {
		c.Value, c.HasValue = r.payload, true
	}
	return r, nil
}

// dumpOf returns the value of a record as by DUMP, or nil if it is not in the record alone.
func dumpOf(r *record, now int64) []byte {
	switch {
	case r.kind == kindString:
		return keyspace.DumpString(r.payload)
	case r.mayHaveParts(), r.dataType().SharesParts:
		return nil
	}
	return patch.DumpSmall(r.valueType(), r.size, r.payload, now)
}

// flushedBy calls visit for each database whose records lie in a range that was deleted.
func flushedBy(c cdc.KeyChange, start, end []byte, visit func(*cdc.KeyChange)) {
	c.Effect = cdc.KeysFlushed
	if start[0] == prefixRecord {
		c.Slots = slot.Range{
			First: katakv.Slot(binary.BigEndian.Uint16(start[1:])),
			Last:  katakv.Slot(binary.BigEndian.Uint16(end[1:]) - 1),
		}
		visit(&c)
		return
	}
	span := engine.Span{Start: start, End: end}
	for c.Database = 1; c.Database <= slot.Single; c.Database++ {
		home := slot.In(c.Database, nil)
		if span.Contains(appendSlotKey(nil, prefixRecord, c.Database, home)) {
			c.Slots = slot.Range{First: home, Last: home}
			visit(&c)
		}
	}
}

// Changes implements [command.Tx].
func (t *tx) Changes(q cdc.Query) command.Reply {
	meta := &t.shard.meta
	switch {
	case t.writer != nil:
		return command.ErrorReply(errScanBesideWrites)
	case meta.Slots == nil:
		return command.ErrorReply(katakv.Errorf(katakv.CodeInvalid, "%v has no keys", t.shard.shard))
	}
	// Nodes below feature level 11 ask without timelines, and get the whole log as timeline 0.
	timelines := OnlyTimelineZero()
	if timelines.End = meta.Applied; q.Timelines {
		var err error
		if timelines, err = ReadTimelines(t.reader, t.shard.shard, meta.Applied); err != nil {
			t.fail(err, "read changes")
			return command.Reply{}
		}
	}
	page := cdc.Page{Kept: true, Next: q.From, Slots: *meta.Slots}
	switch {
	case q.Locate:
		page.Timeline, _, page.Kept = timelines.At(q.From)
	case q.From == 0:
		page.Timeline, _, page.Kept = timelines.At(meta.Applied)
		page.Kept, page.Next = page.Kept && meta.History.On(), meta.Applied+1
	case !timelines.mayContain(q.From, q.Timeline):
		page.Foreign = true
	case q.From > timelines.End && t.hasChangesFrom(q.From):
		return command.ErrorReply(katakv.Errorf(katakv.CodeTryAgain,
			"the new leader of %v has not started its timeline yet: try again", t.shard.shard))
	case q.Entries:
		t.readEntries(&q, timelines, &page)
	default:
		t.readChanges(&q, timelines, &page)
	}
	return page.Reply(&q)
}

// hasChangesFrom reports whether the history has an applied change at or after an index.
func (t *tx) hasChangesFrom(from katakv.Index) bool {
	meta := &t.shard.meta
	if from > meta.Applied {
		return false
	}
	first, _, err := KeptHistory(t.reader, t.shard.shard, meta.History, from)
	t.fail(err, "read changes")
	return first != 0
}

// readChanges fills a page with the changes that a query asks for.
func (t *tx) readChanges(q *cdc.Query, timelines Timelines, page *cdc.Page) {
	var failure, err error
	add := func(index katakv.Index, data []byte) bool {
		failure = changesOf(index, data, q, func(c *cdc.KeyChange) {
			if q.Wants(c) {
				if len(page.Changes) >= maxChangesValues {
					c.Dump = nil
				}
				c.HasValue = c.HasValue && q.Values && len(page.Changes) < maxChangesValues
				page.Changes = page.Changes.Append(c)
			}
		})
		return failure == nil && len(page.Changes) < q.MaxBytes
	}
	page.Timeline, page.Next, err = ReadTimeline(t.reader, t.shard.shard, timelines, q.From, maxPageBytes, add)
	if page.Kept = !errors.Is(err, ErrHistoryGone); page.Kept {
		t.fail(errors.Join(err, failure), "read changes")
	}
	t.own += len(page.Changes)
}
