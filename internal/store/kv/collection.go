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
	errLargeChange = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"the command changes more than %d MiB: nothing was changed; modify fewer elements per command",
		maxChangeBytes>>20)}
	errManyWrites = &katakv.Error{Code: katakv.CodeTooLarge, Message: fmt.Sprintf(
		"more than %d writes at a time: nothing was changed; use several commands", layout.MaxPosition)}
)

// elements is a collection as commands see it. It implements [collection.Store].
type elements struct {
	read  *keyReader
	write *keyWriter // nil while looking is set
	key   []byte
	kind  byte
	slot  katakv.Slot
	// record caches the record of the key, with the subkeys that were written since it was read. It is up to date if
	// changes equals execution.changes, or while changing is set: then the command has written subkeys, and will call
	// Set.
	record   layout.Record
	changes  int
	changing bool
	// looking is set if the elements are read only to see whether they have expired. Corruption then only sets damaged
	// and refuses nothing: the next command that uses the elements reports it.
	looking, damaged bool
	// journal has the edits since the last Set; nil: nobody records them.
	journal *collection.Journal
}

// Collection implements [command.Tx]. It opens the collection under a key, which is empty if the key is absent. It
// starts a savepoint, because a command can exceed a read limit after it has written elements.
func (t *tx) Collection(key []byte, of command.Type) collection.Store {
	t.write.allowRollback()
	t.read.opened = true
	c := &t.firstCollection
	if t.firstCollectionUsed {
		c = new(elements)
	}
	t.firstCollectionUsed = true
	*c = elements{
		read: &t.read, write: &t.write, key: key, kind: layout.KindOf(of), slot: slot.In(t.database, key), changes: -1,
	}
	c.load()
	return c
}

// load returns the record of the collection's key, or an empty record if the key is absent. It reads the record again
// only if some key was written since the last call. It keeps the cached record during a change, when that is newer than
// the stored one. A key of another type refuses the command.
func (c *elements) load() *layout.Record {
	if c.changing || c.changes == c.read.changes {
		return &c.record
	}
	c.record, c.changes = layout.Record{}, c.read.changes
	f := c.read.lookup(c.key)
	if !f.present {
		return &c.record
	}
	if f.record.Kind != c.kind { // a read outside the core may have seen another type before
		c.read.refuse(errWrongType)
		return &c.record
	}
	// A borrowed head belongs to a write of the pending entry, so the command gets a copy.
	if c.record = f.record; f.borrowed {
		c.record.Payload = append([]byte{}, f.record.Payload...)
	}
	c.read.meter.mayPass(len(c.record.Payload))
	return &c.record
}

// Size implements [collection.Store].
func (c *elements) Size() int {
	if r := c.load(); c.read.refusal == nil {
		return r.Size
	}
	return 0
}

// Head implements [collection.Store].
func (c *elements) Head() []byte {
	if r := c.load(); c.read.refusal == nil {
		return r.Payload
	}
	return nil
}

// Expired implements [collection.Store]. It reports whether the shard's time has reached the expiry time of a hash
// field. A sandbox also notifies its host, because the command's result now depends on the time.
func (c *elements) Expired(at int64) bool {
	expired := c.read.clock.reached(at)
	if c.read.mode == modeSandbox {
		c.read.sandbox.host.FieldChecked(c.record.ValueID(c.read.database, c.slot), at, expired)
	}
	return expired
}

// Damaged implements [collection.Store]. It refuses the command because stored data is corrupt. A command that is
// refused already sees all subkeys as absent, so its reports are ignored.
func (c *elements) Damaged(what string) {
	if c.damaged = true; !c.looking && c.read.refusal == nil {
		c.read.refuseDamaged(c.key, fmt.Errorf("%v: %s", command.Type(c.kind), what))
	}
}

// Subkey implements [collection.Store]. It returns the value of one subkey from the first source that knows it: the
// pending entry, the leader's subkey cache, the proposed entries, or the engine. The read counts toward the command's
// limits.
func (c *elements) Subkey(name []byte) (value []byte, found bool) {
	r := c.load()
	if r.Written == 0 || c.read.refusal != nil {
		return nil, false
	}
	c.read.key = append(layout.AppendSubkeyPrefix(c.read.key[:0], c.read.database, c.slot, r.Creation), name...)
	p, ok := c.read.view.pendingWrite(c.read.key)
	switch {
	case ok:
		value, found = append([]byte{}, p.value...), p.present
	case c.read.mode != modeRead && r.Creation.Index() == c.read.pending.index:
		// A new collection has only pending subkeys.
	default:
		value, found, ok = c.cache().Get(r.ValueID(c.read.database, c.slot), name)
		if !ok && c.mayLoad(r) {
			value, found = c.read.view.readBeforePending(c.read.key, c.read.view.subkeyGetter())
			c.read.shard.Memory.Large.Record(c.read.key, len(value))
		}
	}
	if !c.read.meter.mayPass(len(value)) {
		return nil, false
	}
	return value, found
}

// Set implements [collection.Store]. It ends a change of the collection: it writes the key's record with the new
// element count, head and revision, and keeps the TTL. Size 0 with a nil head deletes the key, its subkeys and its
// expiry marker.
func (c *elements) Set(size int, head []byte) { c.set(size, head, false) }

// Touch implements [collection.Store].
func (c *elements) Touch() {
	c.Journal() // without one, CDC would read the whole value
	c.set(c.Size(), bytes.Clone(c.Head()), true)
}

// set is Set with a choice of [layout.Write.Touch].
func (c *elements) set(size int, head []byte, touch bool) {
	r := *c.load()
	if !c.write.mayWrite(c.key) {
		return
	}
	old := *c.read.lookup(c.key)
	if !old.present {
		c.write.clear(c.key, &old) // it has expired
		old.record = layout.Record{}
	}
	if size > 0 || head != nil {
		c.write.addNewEvent(c.key)
	}
	absent, hadSubkeys, expireAt := !old.stored, old.record.MayHaveSubkeys(), old.record.ExpireAt
	c.read.last, c.changing, c.changes = found{}, false, c.read.changes
	if size == 0 && head == nil {
		if c.record = (layout.Record{}); absent && r.Written == 0 {
			return
		}
		c.write.eval.deleteSubkeys(c.slot, &r, false)
		c.write.eval.records.deleteExpiryMarker(c.read.database, c.key, expireAt)
		c.read.pending.deleteRecord(c.read.database, c.key)
		return
	}
	if r.Creation == 0 {
		r.Creation = c.write.creation()
	}
	r.Kind, r.Revision, r.ExpireAt, r.Size, r.Payload = c.kind, c.write.eval.revision(), expireAt, size, head
	if !c.write.requireLevel(&r) || !c.write.mayIndex(c.key, &r) {
		return
	}
	if touch {
		c.read.pending.raiseLevel(layout.LevelTouches)
	}
	c.read.pending.putRecord(c.read.database, c.key, &r, touch)
	// The expiry marker tells the expiry sweep whether it must also delete subkeys, so it has to be kept current.
	if expireAt != 0 && hadSubkeys != r.MayHaveSubkeys() {
		c.write.eval.records.putExpiryMarker(c.read.database, c.key, &r)
	}
	if layout.NextFieldExpiry(&old.record) != layout.NextFieldExpiry(&r) || hadSubkeys != r.MayHaveSubkeys() {
		c.write.eval.records.putFieldsMarker(c.read.database, c.key, &r)
	}
	c.write.eval.annotateEdits(c.read.database, c.key, &r, c.journal)
	c.record = r
}

// SetSubkey implements [collection.Store]. It adds the write of one subkey to the pending entry. The first subkey of a
// new collection allocates the creation revision, which is part of the engine keys of all its subkeys.
func (c *elements) SetSubkey(name, value []byte) {
	r := c.load()
	if r.Creation == 0 && c.read.refusal == nil {
		r.Creation = c.write.creation()
	}
	if c.read.refusal != nil {
		return
	}
	// This write makes the collection large, but size accounting has no total for it yet. It must know that in case
	// this entry also deletes the collection.
	if r.Written == layout.ManySubkeys-1 && r.IsCollection() {
		c.write.eval.limits.sizes.MarkSmall(r.ValueID(c.read.database, c.slot))
	}
	// Written saturates at ManySubkeys, from which on the subkeys are deleted as one range.
	c.changing, r.Written = true, min(r.Written+1, layout.ManySubkeys)
	c.write.eval.records.addsExtraKeys(c.slot)
	if c.kind == layout.KindHash && collection.IsExpirySubkey(name) {
		c.read.pending.expiringFields++
	}
	c.read.meter.step()
	c.read.pending.set(c.engineKey(name), value)
	c.write.mustFitMemory()
}

// DeleteSubkey implements [collection.Store]. It adds the deletion of one subkey to the pending entry, unless the
// collection has never had subkeys or the command is refused.
func (c *elements) DeleteSubkey(name []byte) {
	if r := c.load(); r.Written == 0 || c.read.refusal != nil {
		return
	}
	c.changing = true   // load keeps the cached record until Set ends the change
	c.read.meter.step() // counts toward the work after which the evaluator yields its core
	c.read.pending.delete(c.engineKey(name))
	c.write.mustFitMemory()
}

// DeleteSubkeys implements [collection.Store]. It deletes the subkeys with names in [from, to). A large collection gets
// one range deletion. In a small one the subkeys are deleted one by one, which is cheaper in Pebble.
func (c *elements) DeleteSubkeys(from, to []byte) {
	r := c.load()
	if r.Written == 0 || c.read.refusal != nil || bytes.Compare(from, to) >= 0 {
		return
	}
	if r.Written == layout.ManySubkeys {
		c.changing = true
		c.read.pending.deleteRange(c.engineKey(from), c.engineKey(to))
		return
	}
	// The names are collected first, because a scan's visitor must not write to the collection.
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
	if r := c.load(); c.read.refusal == nil {
		c.write.eval.deleteSubkeys(c.slot, r, false)
		c.changing, r.Creation, r.Written = true, 0, 0
	}
}

// engineKey returns the engine key of a subkey. It is valid until the pending entry is cleared.
func (c *elements) engineKey(name []byte) []byte {
	return c.read.pending.subkeyKey(c.read.database, c.slot, c.record.Creation, name)
}

// creation returns a revision for a new collection or long string, which no other one has: the keys of its subkeys
// contain it. If the entry has none left, the command is refused.
func (kw *keyWriter) creation() katakv.Revision {
	kw.eval.records.mayCreate()
	creation, _ := kw.eval.nextRevision()
	return creation
}

// Ascend implements [collection.Store].
func (c *elements) Ascend(from, to []byte, visit func(name, value []byte) bool) {
	c.walk(from, to, false, c.counted(visit))
}

// Names implements [collection.Store].
func (c *elements) Names(from, to []byte, visit func(name []byte) bool) {
	c.walk(from, to, false, func(name, _ []byte) bool { return c.read.meter.mayPass(len(name)) && visit(name) })
}

// Descend implements [collection.Store].
func (c *elements) Descend(from, to []byte, visit func(name, value []byte) bool) {
	c.walk(from, to, true, c.counted(visit))
}

// Last implements [collection.Store]. It returns the last subkey with a name in [from, to), from the leader's subkey
// cache if possible, and otherwise by a descending scan.
func (c *elements) Last(from, to []byte) (name, value []byte, found bool) {
	if r := c.load(); c.mayScan(r) {
		if name, value, found = c.cache().Last(r.ValueID(c.read.database, c.slot), from, to); found {
			return name, value, c.read.meter.mayPass(len(name) + len(value))
		}
	}
	return collection.LastByDescend(c, from, to)
}

// mayScan must be called before the subkeys of a record are scanned. It returns false if there is nothing to visit.
func (c *elements) mayScan(r *layout.Record) bool {
	if r.Written == 0 || c.read.refusal != nil {
		return false
	}
	// This look-up starts the index of pending subkeys. From then on a write replaces the earlier one of the same
	// subkey, so the entry holds each tree node only once.
	c.read.view.pendingWrite([]byte{layout.PrefixSubkey})
	return c.mayLoad(r)
}

// counted returns visit with a check that the command may read so much.
func (c *elements) counted(visit func(name, value []byte) bool) func(name, value []byte) bool {
	return func(name, value []byte) bool {
		return c.read.meter.mayReadMore(len(name)+len(value)) && visit(name, value)
	}
}

// walk visits the subkeys with names in [from, to), in descending order if down is set. It includes writes that are not
// applied yet, and reads through the leader's subkey cache where there is one.
func (c *elements) walk(from, to []byte, down bool, visit func(name, value []byte) bool) {
	r := c.load()
	if !c.mayScan(r) {
		return
	}
	// Tight keeps the cache from reading beyond the range. A list bounds its scans of elements by its two ends, and
	// beyond those lie the tombstones of popped elements, which the engine skips slowly.
	scan := subkeycache.Range{From: from, To: to, Down: down, Tight: r.ValueType() == command.TypeList && len(from) > 1}
	c.read.fail(c.cache().Scan(r.ValueID(c.read.database, c.slot), scan, c.scanView, visit), "read a collection")
}

// cache returns the evaluator's cache for the types whose writes scan short subkeys, and nil otherwise.
func (c *elements) cache() *subkeycache.Cache {
	if c.read.mode == modeRead || c.kind == layout.KindHash || command.Type(c.kind) == command.TypeStream {
		return nil
	}
	return c.read.pending.cache
}

// scanView is the [subkeycache.Source] that serves misses of the subkey cache. It scans a range of the collection's
// subkeys in the engine, merged with the writes that are not applied yet, and passes their names without the key
// prefix.
func (c *elements) scanView(r subkeycache.Range, visit subkeycache.Visitor) error {
	span, prefixBytes := c.spanOf(r.From, r.To)
	if string(span.Start) >= string(span.End) {
		return nil
	}
	large := c.read.shard.Memory.Large
	take := func(key, value []byte) bool {
		large.Record(key, len(key)+len(value))
		return visit(key[prefixBytes:], value)
	}
	return c.read.view.merge(span, r.Down, c.record.Creation.Index(), take)
}

// spanOf returns the span of engine keys for the subkeys with names in [from, to), and the length of the prefix that
// precedes the name in each key. A nil to means no upper bound: the span then ends at the prefix of the next creation
// revision.
func (c *elements) spanOf(from, to []byte) (span engine.Span, prefixBytes int) {
	prefix := layout.AppendSubkeyPrefix(nil, c.read.database, c.slot, c.record.Creation)
	span = engine.Span{
		Start: append(prefix[:len(prefix):len(prefix)], from...), End: append(prefix[:len(prefix):len(prefix)], to...),
	}
	if to == nil {
		span.End = layout.AppendSubkeyPrefix(nil, c.read.database, c.slot, c.record.Creation+1)
	}
	return span, len(prefix)
}
