package kv

import (
	"encoding/binary"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/keyevent"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/keytable"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/locks"
	"github.com/katakv/katakv/internal/store/kv/logical"
	"github.com/katakv/katakv/internal/store/kv/subkeycache"
	"github.com/katakv/katakv/internal/store/kv/subkeytree"
)

// writes collects the effects of the pending entry, in order. A later write of a key replaces the earlier one in the
// list once any key has been looked up, so that many increments of a counter become one effect.
type writes struct {
	// cleared are the ranges that the entry deletes before the writes in list.
	cleared []engine.Span
	list    []layout.Write
	// released is how many writes the list had before [writes.release].
	released int
	// ranges repeats the deletions in list of some subkeys of a collection, and afterRanges is the position after the
	// last of them. See [writes.recordRange].
	ranges      []engine.Span
	afterRanges int
	// temporaries are large collections that the entry has created and deleted. See [writes.dropTemporaries].
	temporaries []layout.ValueID
	// deletedSubkeys counts the deletions of single subkeys.
	deletedSubkeys int
	// subkeys finds writes of subkeys, and others all other writes. They are separate because a large collection is
	// often written before anybody looks for one of its subkeys.
	subkeys, others index
	// kept is the length of list at the current savepoint. replaced holds the earlier values of writes below kept that
	// were replaced since, to roll them back. Its first replacedBefore belong to the enclosing savepoints.
	kept, replacedBefore int
	replaced             []replaced
	// unapplied holds the subkeys among the first inOrder writes, sorted; nil until a command iterates over a
	// collection.
	unapplied *subkeytree.Positions
	inOrder   int
	gaps      subkeytree.Gaps // valid as long as unapplied is
	bytes     int
	changes   int             // number of calls that wrote something, even if later ones replaced it
	keys      []byte          // buffer for engine keys
	records   []layout.Record // buffer for the records of writes
	// changed are the keys for which clients wait, by awaited, and that were written: see [Evaluator.Changed].
	changed []string
	awaited Awaited
	// events are the key events to publish once the entry is applied.
	events []keyevent.Event
	// writesKeys is set once a command has written a key of a client, or flushed. Expiry and eviction do not count.
	writesKeys bool
	// transactions is by how much the entry changes [layout.Meta.Transactions].
	transactions int
	// locks are those of the shard after the entry.
	locks locks.Table
	// sealed is the position at which an annotated transaction participant has last begun or ended. Records below it
	// are not replaced.
	sealed      int
	annotations logical.Annotations
	footprint   footprint
	// cache receives every write. Invariant: it agrees with view, which includes these writes.
	cache *subkeycache.Cache
	view  *view
}

// index maps keys to the positions of their writes, for the first upTo writes. It is empty until the first look-up.
type index struct {
	byKey keytable.Positions
	upTo  int
	// records is for walks over keys; nil until the first one.
	records *sortedRecords
}

func (x *index) clear() {
	x.byKey.Clear()
	x.upTo, x.records = 0, nil
}

// replaced is the earlier value of the write at a position.
type replaced struct {
	at  int
	was layout.Write
}

// maxKeptWrites is the largest capacity of the list that is kept for the next entry. Few entries need more.
const maxKeptWrites = 1 << 12

// clear empties the writes for the next Raft entry. It reuses their buffers, unless an unusually large entry has grown
// them: that memory is released.
func (w *writes) clear() {
	if cap(w.list) > maxKeptWrites || w.released > 0 {
		*w = writes{cache: w.cache, view: w.view}
		return
	}
	clear(w.list)
	w.subkeys.clear()
	w.others.clear()
	clear(w.records)
	w.cleared, w.list, w.bytes, w.keys, w.unapplied = nil, w.list[:0], 0, w.keys[:0], nil
	w.records, w.changed, w.events, w.transactions = w.records[:0], nil, nil, 0
	w.sealed, w.annotations, w.ranges, w.afterRanges, w.deletedSubkeys = 0, logical.Annotations{}, nil, 0, 0
	w.temporaries, w.writesKeys = nil, false
	w.releaseSavepoints()
}

// release frees a long list once it is encoded, before Raft copies the entry. Only clear may change w afterwards.
// The list stays if [Evaluator.Changed] has yet to look at it.
func (w *writes) release() {
	if cap(w.list) > maxKeptWrites && len(w.changed) == 0 {
		w.released, w.list, w.records, w.unapplied = len(w.list), nil, nil, nil
		w.subkeys, w.others = index{}, index{}
	}
}

func (w *writes) empty() bool { return len(w.cleared)+len(w.list)+w.released == 0 }

// clearRanges adds the deletion of whole ranges of engine keys to the pending entry, for FLUSHDB and FLUSHALL. It
// rewrites the entry's earlier writes in those ranges, and resets the indexes and caches that depend on them.
func (w *writes) clearRanges(spans []engine.Span) {
	if len(spans) == 0 { // a rollback recognizes a flush by its ranges
		return
	}
	w.cleared = append(w.cleared, spans...)
	w.cache.Clear()
	w.changes++
	w.writesKeys = true
	for _, span := range spans {
		w.recordCleared(span)
		if w.footprint.measured {
			w.weighRange(span)
		}
	}
	if w.kept > 0 { // a savepoint shares the list, and needs it unchanged for a rollback
		w.copyList()
	}
	// The ranges are encoded before the list, so earlier writes in them must go. Writes of records become deletions
	// instead, so that WATCH sees that the keys existed.
	w.remove(0, func(old *layout.Write) bool { return within(spans, old.Key) && !layout.IsRecordKey(old.Key) })
	for i := range w.list {
		if old := &w.list[i]; within(spans, old.Key) {
			w.bytes -= old.Size()
			releasePayload(old)
			*old = layout.Write{Effect: layout.EffectDelete, Key: old.Key}
			w.bytes += old.Size()
		}
	}
	w.ranges = slices.DeleteFunc(slices.Clone(w.ranges), func(r engine.Span) bool { return within(spans, r.Start) })
}

// copyList replaces the list by a copy that shares no write and no record with a savepoint.
func (w *writes) copyList() {
	w.list, w.records, w.kept = slices.Clone(w.list), nil, 0
	for i := range w.list {
		if r := w.list[i].Record; r != nil {
			w.list[i].Record = new(*r)
		}
	}
}

// remove removes the obsolete writes from a position on, which must not be below kept. Nothing else moves writes within
// the list, so every position in it must be corrected or reset here. Records must stay: CDC annotations count them.
func (w *writes) remove(from int, obsolete func(*layout.Write) bool) {
	rest, sealed, afterRanges := w.list[:from], w.sealed, w.afterRanges
	for at := from; at < len(w.list); at++ {
		if !obsolete(&w.list[at]) {
			rest = append(rest, w.list[at])
			continue
		}
		w.bytes -= w.list[at].Size()
		if at < sealed {
			w.sealed--
		}
		if at < afterRanges {
			w.afterRanges--
		}
	}
	clear(w.list[len(rest):])
	w.list, w.unapplied = rest, nil
	w.subkeys.clear()
	w.others.clear()
}

// memorySince returns the memory of the writes since a savepoint.
func (w *writes) memorySince(before *savepoint) int {
	return w.bytes - before.bytes + (len(w.list)-len(before.list))*writeOverheadBytes
}

// within reports whether any of the spans contains the key.
func within(spans []engine.Span, key []byte) bool {
	for i := range spans {
		if spans[i].Contains(key) {
			return true
		}
	}
	return false
}

// releaseSavepoints ends all savepoints and keeps the writes.
func (w *writes) releaseSavepoints() {
	for i := range w.replaced {
		releasePayload(&w.replaced[i].was)
	}
	clear(w.replaced)
	w.kept, w.replacedBefore, w.replaced = 0, 0, w.replaced[:0]
}

// putBack undoes the in-place replacements of writes for a rollback, newest first. It leaves the first but of them,
// which precede the savepoint.
func (w *writes) putBack(but int) {
	for _, r := range slices.Backward(w.replaced[but:]) {
		if r.at < len(w.list) {
			w.list[r.at] = r.was
		}
	}
}

// savepoint is a state of the writes to which later ones can be rolled back.
type savepoint struct {
	writes
	replacements int
}

// beginSavepoint begins a savepoint. [writes.endSavepoint] must follow.
func (w *writes) beginSavepoint() savepoint {
	before := savepoint{*w, len(w.replaced)}
	w.kept, w.replacedBefore = len(w.list), len(w.replaced)
	return before
}

// endSavepoint ends a savepoint: the writes since then are kept if keep is set, and rolled back otherwise. Savepoints
// nest, as for a script in a transaction, and must end in reverse order.
func (w *writes) endSavepoint(before savepoint, keep bool) {
	switch {
	case !keep:
		// Restoring the struct cuts off the appended writes, but the list shares its memory with the savepoint: writes
		// that were replaced in place need putBack. The indexes may point beyond the cut, so they are rebuilt.
		undone, added := w.undoneBy(&before), w.changes-before.changes
		w.subkeys.clear()
		w.others.clear()
		before.subkeys, before.others, before.keys, before.unapplied, before.replaced =
			w.subkeys, w.others, w.keys, nil, w.replaced
		*w = before.writes
		w.putBack(before.replacements)
		clear(w.replaced[before.replacements:])
		w.replaced = w.replaced[:before.replacements]
		// The cache reads the old values through the view, so this must come after the list is restored.
		for i := range undone {
			w.cache.Undo(&undone[i], w.view.rawWaiting)
		}
		w.subkeys.clear() // which writes are merged must not depend on the cache's look-ups
		clearSpare(w.list, added)
		clearSpare(w.records, added)
	default:
		w.mergeSavepoint(&before)
	}
}

// mergeSavepoint ends a savepoint whose writes are kept. It passes on only the replaced writes that the enclosing
// savepoint needs. If a flush came between the two, it needs none: their positions are in a copy of its list.
func (w *writes) mergeSavepoint(before *savepoint) {
	all, copied := w.replaced, w.kept == 0
	w.kept, w.replacedBefore, w.replaced = before.kept, before.replacedBefore, all[:before.replacements]
	for _, r := range all[before.replacements:] {
		w.retire(r)
	}
	clear(all[len(w.replaced):])
	if copied {
		w.kept = 0
	}
}

// smallWriteBytes is the size up to which a rollback may keep many earlier values of a write: 4 MiB in all. Searching
// for the first would take longer than writing so little.
const smallWriteBytes = 1 << 10

// retire takes a write that was replaced, and keeps it if a rollback needs it. That is only the first of a position.
func (w *writes) retire(r replaced) {
	needed := r.at < w.kept
	if needed && r.was.Size() > smallWriteBytes {
		samePosition := func(first replaced) bool { return first.at == r.at }
		needed = !slices.ContainsFunc(w.replaced[w.replacedBefore:], samePosition)
	}
	if needed {
		w.replaced = append(w.replaced, r)
		return
	}
	releasePayload(&r.was)
}

// releasePayload frees the value of a write that nobody reads again. Its record stays in the buffer of records.
func releasePayload(old *layout.Write) {
	if old.Record != nil {
		old.Record.Payload = nil
	}
}

// clearSpare zeroes up to n elements beyond the length of a buffer, so that they keep no values alive.
func clearSpare[T any](buffer []T, n int) { clear(buffer[len(buffer):min(len(buffer)+n, cap(buffer))]) }

// undoneBy returns the writes that a rollback to a savepoint must undo in the subkey cache: those appended since, and
// those replaced in place. If they are too many, or a flush has rewritten the list, it clears the cache instead.
func (w *writes) undoneBy(before *savepoint) []layout.Write {
	if w.cache == nil || len(w.cleared) > len(before.cleared) || len(w.list)-len(before.list) > maxKeptWrites {
		w.cache.Clear()
		return nil
	}
	undone := slices.Clip(w.list[len(before.list):])
	for _, r := range w.replaced[before.replacements:] {
		undone = append(undone, r.was)
	}
	return undone
}

// recordKey returns the engine key for a client's key, valid until the next clear.
func (w *writes) recordKey(database uint8, key []byte) []byte {
	return slices.Clip(layout.AppendRecordKey(w.keySpace(layout.DatabaseKeyBytes+len(key)), database, key))
}

// expiryKey returns the engine key of an expiry marker, valid until the next clear.
func (w *writes) expiryKey(database uint8, at int64, key []byte) []byte {
	const timeBytes = 8
	space := w.keySpace(layout.DatabaseKeyBytes + timeBytes + len(key))
	return slices.Clip(layout.AppendExpiryKey(space, database, at, key))
}

// subkeyKey returns the engine key for a subkey of a collection, valid until the next clear.
func (w *writes) subkeyKey(database uint8, s katakv.Slot, creation katakv.Revision, name []byte) []byte {
	space := w.keySpace(layout.CreationBytes + 1 + len(name))
	return slices.Clip(append(layout.AppendSubkeyPrefix(space, database, s, creation), name...))
}

// maxKeyBufferBytes ends the doubling of the buffer for keys. A script may replace the same few writes millions of
// times, and only their latest keys are needed.
const maxKeyBufferBytes = 256 << 10

// maxBufferedKeyBytes is the size of the longest key in that buffer. Longer ones would leave much of it unused, and
// a few short keys would keep them alive after their writes are gone.
const maxBufferedKeyBytes = 1 << 10

// keySpace returns an empty slice with capacity for a key of that size. Earlier keys stay valid.
func (w *writes) keySpace(size int) []byte {
	if size > maxBufferedKeyBytes {
		return make([]byte, 0, size)
	}
	if cap(w.keys)-len(w.keys) < size {
		w.keys = make([]byte, 0, max(min(2*cap(w.keys), maxKeyBufferBytes), size))
	}
	from := len(w.keys)
	w.keys = w.keys[:from+size]
	return w.keys[from:from:len(w.keys)]
}

// setRecord writes the record of a client's key, without expiry markers.
func (w *writes) setRecord(database uint8, key []byte, r layout.Record) {
	w.putRecord(database, key, &r, false)
}

// putRecord is setRecord with a choice of [layout.Write.Touch]. It copies the record.
func (w *writes) putRecord(database uint8, key []byte, r *layout.Record, touch bool) {
	if len(w.records) == cap(w.records) { // pointers into the old buffer stay valid
		w.records = make([]layout.Record, 0, min(max(2*cap(w.records), 8), maxKeptWrites))
	}
	w.records = append(w.records, *r)
	w.put(layout.Write{
		Effect: layout.EffectPut, Touch: touch, Key: w.recordKey(database, key), Record: &w.records[len(w.records)-1],
	})
}

func (w *writes) deleteRecord(database uint8, key []byte) { w.delete(w.recordKey(database, key)) }

func (w *writes) set(key, value []byte) {
	w.put(layout.Write{Effect: layout.EffectPut, Key: key, Value: value})
}

func (w *writes) delete(key []byte) { w.put(layout.Write{Effect: layout.EffectDelete, Key: key}) }

func (w *writes) deleteRange(start, end []byte) {
	w.put(layout.Write{Effect: layout.EffectDeleteRange, Key: start, Value: end})
}

// put adds a write to the pending Raft entry, and passes it to the subkey cache and the tracking of keys with blocked
// clients. If the lookup index exists already, the write replaces an earlier one of the same key, which keeps the entry
// small.
func (w *writes) put(next layout.Write) {
	if w.footprint.measured {
		w.weigh(&next)
	}
	w.bytes += next.Size()
	w.changes++
	w.recordChanged(next.Key)
	w.cache.Write(&next)
	if w.unapplied != nil && next.Effect == layout.EffectPut {
		w.gaps.Fill(next.Key)
	}
	appends := next.Effect == layout.EffectDeleteRange // it must follow the writes in its range
	if appends && layout.IsSubkey(next.Key) {
		w.recordRange(engine.Span{Start: next.Key, End: next.Value})
	}
	if next.Effect == layout.EffectDelete && layout.IsSubkey(next.Key) {
		w.deletedSubkeys++
		appends = w.deletedSubkeys > maxKeptWrites // indexing a large removal would take longer than the rest of it
	}
	// Invariant: the last write of a key in the list is its state after the entry. Appending always keeps that.
	// Replacing in place only shortens the entry, and is not worth building an index for.
	if w.indexOf(next.Key).upTo > 0 && !appends {
		if at, ok := w.find(next.Key); ok && w.replaceable(at) {
			w.bytes -= w.list[at].Size()
			next.Key = w.list[at].Key // so that the buffer of the new copy can be freed
			// A touch that replaces a change must count as that change.
			next.Touch = next.Touch && w.list[at].Touch
			w.retire(replaced{at, w.list[at]})
			w.list[at] = next
			return
		}
	}
	if len(w.list) == cap(w.list) {
		// append would copy a long list ten times. Twice as many would take more memory than tiny subkeys themselves.
		w.grow(max(min(len(w.list)+1, maxDoubledWrites), len(w.list)/2))
	}
	w.list = append(w.list, next)
}

// grow makes room for so many further writes. Unlike [slices.Grow], it allocates no more than that.
func (w *writes) grow(writes int) {
	if cap(w.list)-len(w.list) < writes {
		w.list = append(make([]layout.Write, 0, len(w.list)+writes), w.list...)
	}
}

// expect makes room for the writes of a command with very many arguments. Growing in steps would need the old and the
// new list at a time. The margin is for the nodes of a collection's trees, and for other commands.
func (w *writes) expect(op *command.Operation) {
	const marginShare = 16
	most := op.MostRecords()
	if cap(w.list)-len(w.list) < most {
		w.grow(max(most+most/marginShare, len(w.list)/2))
	}
}

// maxDoubledWrites is the length up to which the list doubles. A much longer one grows by half.
const maxDoubledWrites = 1 << 14

// replaceable reports whether a later write of the same key may take the place of the one at a position.
func (w *writes) replaceable(at int) bool {
	// Each replacement below a savepoint is remembered for a rollback, which a script may repeat without end.
	if at < w.kept && len(w.replaced) >= maxKeptWrites {
		return false
	}
	// A record of an annotated participant must stay, or CDC would attribute the later write to its transaction. A
	// subkey must not move in front of a range deletion, which would delete it.
	key := w.list[at].Key
	return (at >= w.sealed || !layout.IsRecordKey(key)) && (at >= w.afterRanges || !layout.IsSubkey(key))
}

// indexOf returns the index that is responsible for a key.
func (w *writes) indexOf(key []byte) *index {
	if layout.IsSubkey(key) {
		return &w.subkeys
	}
	return &w.others
}

// find returns the position in the list of the last write of an engine key, without range deletions. It builds the
// lookup index on demand, so that entries whose writes nobody reads do not pay for one.
func (w *writes) find(key []byte) (int, bool) {
	x := w.indexOf(key)
	for ; x.upTo < len(w.list); x.upTo++ {
		if next := &w.list[x.upTo]; w.indexOf(next.Key) == x && next.Effect != layout.EffectDeleteRange {
			x.byKey.Add(x.upTo, w.keyAt)
		}
	}
	return x.byKey.Get(key, w.keyAt)
}

func (w *writes) keyAt(at int) []byte { return w.list[at].Key }

// appendTo appends the effects to dst in the format of a Raft entry: first the flushed ranges, then the writes in
// order.
func (w *writes) appendTo(dst []byte) []byte {
	for _, span := range w.cleared {
		dst = layout.AppendEffect(dst, layout.EffectDeleteRange, span.Start, span.End)
	}
	for i := range w.list {
		next := &w.list[i]
		if next.Record == nil {
			dst = layout.AppendEffect(dst, next.Effect, next.Key, next.Value)
			continue
		}
		kind := layout.EffectPut
		if next.Touch {
			kind = layout.EffectTouch
		}
		// This is the encoding of AppendEffect, with the record encoded in place to save a copy.
		dst = binary.AppendUvarint(append(dst, byte(kind)), uint64(len(next.Key)))
		dst = append(dst, next.Key...)
		dst = binary.AppendUvarint(dst, uint64(next.Record.Bytes()))
		dst = layout.AppendRecord(dst, next.Record)
	}
	return dst
}

// hasRecord reports whether the entry writes or deletes the record of a client's key.
func (w *writes) hasRecord(database uint8, key []byte) bool {
	_, written := w.find(layout.AppendRecordKey(nil, database, key))
	return written
}
