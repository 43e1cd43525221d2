package kv

import (
	"bytes"
	"fmt"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/subkeycache"
)

const (
	// maxVisitedSubkeys limits the subkeys that one command reads. Reading so many takes a second on Pebble, during
	// which other commands may have to wait.
	maxVisitedSubkeys = 1 << 20
	// maxBriefSubkeys is how much of collections is read while other commands wait: about a millisecond's worth. A
	// subkey counts once, and once more for each briefSubkeyBytes.
	maxBriefSubkeys, briefSubkeyBytes = 4096, 512
	// visitedAtOnce is how many subkeys are read before the command checks again whether its reply is still wanted.
	visitedAtOnce = 1024
)

var (
	errWrongType = &katakv.Error{
		Code:    katakv.CodeWrongType,
		Message: "Operation against a key holding the wrong kind of value",
	}
	errTakesTooLong = &katakv.Error{
		Code:    katakv.CodeNotLeader,
		Message: "the read is too large for the fast path: retry it",
	}
	errChanged     = &katakv.Error{Code: katakv.CodeNotLeader, Message: "the shard changed during the read: retry it"}
	errManySubkeys = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"the command reads more than %d elements: nothing was changed; read a smaller range", maxVisitedSubkeys)}
	errLargeChange = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"the command changes more than %d MiB: nothing was changed; modify fewer elements per command",
		maxChangeBytes>>20)}
	errManyWrites = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"more than %d writes at a time: nothing was changed; use several commands", layout.MaxPosition)}
)

// elements is a collection as commands see it. It implements [collection.Store].
type elements struct {
	tx   *tx
	key  []byte
	kind byte
	slot katakv.Slot
	// record caches the record of the key, with the subkeys that were written since it was read. It is up to date if
	// changes equals tx.changes, or while changing is set: then the command has written subkeys, and will call Set.
	record   layout.Record
	changes  int
	changing bool
	// looking is set if the elements are read only to see whether they have expired. Damage is then only recorded in
	// damaged: the next command that uses them reports it.
	looking, damaged bool
	// journal has the edits since the last Set; nil: nobody records them.
	journal *collection.Journal
}

// Collection implements [command.Tx].
func (t *tx) Collection(key []byte, of command.Type) collection.Store {
	t.allowRollback()
	t.opened = true
	c := &elements{tx: t, key: key, kind: layout.KindOf(of), slot: slot.In(t.database, key), changes: -1}
	c.load()
	return c
}

// load returns the key's record, which it reads unless the cached one is up to date.
func (c *elements) load() *layout.Record {
	if c.changing || c.changes == c.tx.changes {
		return &c.record
	}
	c.record, c.changes = layout.Record{}, c.tx.changes
	f := c.tx.lookup(c.key)
	if !f.present {
		return &c.record
	}
	if f.record.Kind != c.kind { // a read outside the core may have seen another type before
		c.tx.refuse(errWrongType)
		return &c.record
	}
	if c.record = f.record; f.borrowed {
		c.record.Payload = append([]byte{}, f.record.Payload...)
	}
	c.tx.meter.mayReadMore(len(c.record.Payload))
	return &c.record
}

// Size implements [collection.Store].
func (c *elements) Size() int {
	if r := c.load(); c.tx.refusal == nil {
		return r.Size
	}
	return 0
}

// Head implements [collection.Store].
func (c *elements) Head() []byte {
	if r := c.load(); c.tx.refusal == nil {
		return r.Payload
	}
	return nil
}

// Expired implements [collection.Store].
func (c *elements) Expired(at int64) bool {
	expired := c.tx.clock.reached(at)
	if s := c.tx.sandbox; s != nil {
		s.host.FieldChecked(c.record.ValueID(c.tx.database, c.slot), at, expired)
	}
	return expired
}

// Damaged implements [collection.Store]. A command that was refused finds nothing any more, which is no damage.
func (c *elements) Damaged(what string) {
	if c.damaged = true; !c.looking && c.tx.refusal == nil {
		c.tx.refuseDamaged(c.key, fmt.Errorf("%v: %s", command.Type(c.kind), what))
	}
}

// Subkey implements [collection.Store].
func (c *elements) Subkey(name []byte) (value []byte, found bool) {
	t, r := c.tx, c.load()
	if r.Written == 0 || t.refusal != nil {
		return nil, false
	}
	t.key = append(layout.AppendSubkeyPrefix(t.key[:0], t.database, c.slot, r.Creation), name...)
	p, ok := t.view.pendingWrite(t.key)
	switch {
	case ok:
		value, found = append([]byte{}, p.value...), p.present
	case t.writer != nil && r.Creation.Index() == t.writer.pending.index: // nobody else has subkeys of a new collection
	default:
		if value, found, ok = c.cache().Get(r.ValueID(t.database, c.slot), name); !ok {
			value, found = t.view.readBeforePending(t.key, t.view.subkeyGetter())
		}
	}
	if !t.meter.mayReadMore(len(value)) {
		return nil, false
	}
	return value, found
}

// Set implements [collection.Store].
func (c *elements) Set(size int, head []byte) {
	t := c.tx
	r := *c.load()
	if !t.mayWrite(c.key) {
		return
	}
	old := *t.lookup(c.key)
	if !old.present {
		t.clear(c.key, &old) // it has expired
		old.record = layout.Record{}
	}
	if size > 0 || head != nil {
		t.addNewEvent(c.key)
	}
	absent, hadSubkeys, expireAt := !old.stored, old.record.MayHaveSubkeys(), old.record.ExpireAt
	t.last, c.changing, c.changes = found{}, false, t.changes
	if size == 0 && head == nil {
		if c.record = (layout.Record{}); absent && r.Written == 0 {
			return
		}
		t.writer.deleteSubkeys(c.slot, &r)
		t.writer.records.deleteExpiryMarker(t.database, c.key, expireAt)
		t.writer.pending.deleteRecord(t.database, c.key)
		return
	}
	if r.Creation == 0 {
		r.Creation = t.creation()
	}
	r.Kind, r.Revision, r.ExpireAt, r.Size, r.Payload = c.kind, t.writer.revision(), expireAt, size, head
	if !t.requireLevel(&r) {
		return
	}
	t.writer.pending.setRecord(t.database, c.key, r)
	if expireAt != 0 && hadSubkeys != r.MayHaveSubkeys() {
		t.writer.records.putExpiryMarker(t.database, c.key, &r)
	}
	if layout.NextFieldExpiry(&old.record) != layout.NextFieldExpiry(&r) {
		t.writer.records.putFieldsMarker(t.database, c.key, &r)
	}
	t.writer.annotateEdits(t.database, c.key, &r, c.journal)
	c.record = r
}

// SetSubkey implements [collection.Store].
func (c *elements) SetSubkey(name, value []byte) {
	t, r := c.tx, c.load()
	if r.Creation == 0 && t.refusal == nil {
		r.Creation = t.creation()
	}
	if t.refusal != nil {
		return
	}
	if l := t.writer.limited; l != nil && r.Written == layout.ManySubkeys-1 && r.IsCollection() {
		l.markSmall(r.ValueID(t.database, c.slot)) // in case this entry also deletes it
	}
	c.changing, r.Written = true, min(r.Written+1, layout.ManySubkeys)
	t.writer.records.addsExtraKeys(c.slot)
	t.meter.step()
	t.writer.pending.set(c.engineKey(name), value)
}

// DeleteSubkey implements [collection.Store].
func (c *elements) DeleteSubkey(name []byte) {
	if r := c.load(); r.Written == 0 || c.tx.refusal != nil {
		return
	}
	c.changing = true
	c.tx.meter.step()
	c.tx.writer.pending.delete(c.engineKey(name))
}

// DeleteSubkeys implements [collection.Store].
func (c *elements) DeleteSubkeys(from, to []byte) {
	r := c.load()
	if r.Written == 0 || c.tx.refusal != nil || bytes.Compare(from, to) >= 0 {
		return
	}
	if r.Written == layout.ManySubkeys {
		c.changing = true
		c.tx.writer.pending.deleteRange(c.engineKey(from), c.engineKey(to))
		return
	}
	var names [][]byte
	c.Names(from, to, func(name []byte) bool {
		names = append(names, bytes.Clone(name))
		return true
	})
	for _, name := range names {
		c.DeleteSubkey(name)
	}
}

// ClearSubkeys implements [collection.Store]. Further subkeys get another creation revision, like those of a new value.
func (c *elements) ClearSubkeys() {
	if r := c.load(); c.tx.refusal == nil {
		c.tx.writer.deleteSubkeys(c.slot, r)
		c.changing, r.Creation, r.Written = true, 0, 0
	}
}

// engineKey returns the engine key of a subkey. It is valid until the pending entry is cleared.
func (c *elements) engineKey(name []byte) []byte {
	return c.tx.writer.pending.subkeyKey(c.tx.database, c.slot, c.record.Creation, name)
}

// creation returns a revision for a new collection or long string, which no other one has: the keys of its subkeys
// contain it. If the entry has none left, the command is refused.
func (t *tx) creation() katakv.Revision {
	t.writer.records.mayCreate()
	creation, _ := t.writer.nextRevision()
	return creation
}

// Ascend implements [collection.Store].
func (c *elements) Ascend(from, to []byte, visit func(name, value []byte) bool) {
	c.walk(from, to, false, c.counted(visit))
}

// Names implements [collection.Store].
func (c *elements) Names(from, to []byte, visit func(name []byte) bool) {
	c.walk(from, to, false, func(name, _ []byte) bool { return c.tx.meter.mayReadMore(len(name)) && visit(name) })
}

// Descend implements [collection.Store].
func (c *elements) Descend(from, to []byte, visit func(name, value []byte) bool) {
	c.walk(from, to, true, c.counted(visit))
}

// Last implements [collection.Store].
func (c *elements) Last(from, to []byte) (name, value []byte, found bool) {
	if r := c.load(); c.mayScan(r) {
		if name, value, found = c.cache().Last(r.ValueID(c.tx.database, c.slot), from, to); found {
			return name, value, c.tx.meter.mayReadMore(len(name) + len(value))
		}
	}
	return collection.LastByDescend(c, from, to)
}

// mayScan must be called before the subkeys of a record are scanned. It returns false if there is nothing to visit.
func (c *elements) mayScan(r *layout.Record) bool {
	if r.Written == 0 || c.tx.refusal != nil {
		return false
	}
	// This look-up starts the index of pending subkeys. From then on a write replaces the earlier one of the same
	// subkey, so the entry holds each tree node only once.
	c.tx.view.pendingWrite([]byte{layout.PrefixSubkey})
	return true
}

// counted returns visit with a check that the command may read so much.
func (c *elements) counted(visit func(name, value []byte) bool) func(name, value []byte) bool {
	return func(name, value []byte) bool {
		return c.tx.meter.mayReadMore(len(name)+len(value)) && visit(name, value)
	}
}

// walk visits the subkeys between two names, including writes that are not applied yet.
func (c *elements) walk(from, to []byte, down bool, visit func(name, value []byte) bool) {
	t, r := c.tx, c.load()
	if !c.mayScan(r) {
		return
	}
	// A list bounds its scans of elements by its ends. Beyond them lie deleted ones, which the engine skips slowly.
	scan := subkeycache.Range{From: from, To: to, Down: down, Tight: r.ValueType() == command.TypeList && len(from) > 1}
	t.fail(c.cache().Scan(r.ValueID(t.database, c.slot), scan, c.scanView, visit), "read a collection")
}

// cache returns the evaluator's cache for the types whose writes scan short subkeys, and nil otherwise.
func (c *elements) cache() *subkeycache.Cache {
	if c.tx.writer == nil || c.kind == layout.KindHash || command.Type(c.kind) == command.TypeStream {
		return nil
	}
	return c.tx.writer.pending.cache
}

// scanView is a [subkeycache.Source].
func (c *elements) scanView(r subkeycache.Range, visit subkeycache.Visitor) error {
	span, prefixBytes := c.spanOf(r.From, r.To)
	if string(span.Start) >= string(span.End) {
		return nil
	}
	take := func(key, value []byte) bool { return visit(key[prefixBytes:], value) }
	return c.tx.view.merge(span, r.Down, c.record.Creation.Index(), take)
}

// spanOf returns the span of the engine's keys of the subkeys between two names, and how many bytes of these keys
// precede the names.
func (c *elements) spanOf(from, to []byte) (span engine.Span, prefixBytes int) {
	prefix := layout.AppendSubkeyPrefix(nil, c.tx.database, c.slot, c.record.Creation)
	span = engine.Span{
		Start: append(prefix[:len(prefix):len(prefix)], from...), End: append(prefix[:len(prefix):len(prefix)], to...),
	}
	if to == nil {
		span.End = layout.AppendSubkeyPrefix(nil, c.tx.database, c.slot, c.record.Creation+1)
	}
	return span, len(prefix)
}
