package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A string is stored in its record, in chunks, or in chunks and pages: see layout/long_string.go. SET chooses between
// the first two, which are the fastest to read. A string moves on only once it is changed in a way that would log much
// more than the change.

const (
	// cheapRewriteBytes is how much any change may write again: one block of the disk.
	cheapRewriteBytes = 4 << 10
	// cheapRewriteFactor is how many times its own size a larger change may write.
	cheapRewriteFactor = 4
)

// stringParts implements [layout.StringParts], including writes that are not applied yet.
type stringParts struct {
	read *keyReader
	of   layout.ValueID
}

func (kr *keyReader) partsOf(s katakv.Slot, r *layout.Record) stringParts {
	return stringParts{kr, r.ValueID(kr.database, s)}
}

// Chunk implements [layout.StringParts]. A chunk of which only a part is wanted comes from the cache of values, because
// other parts will follow.
func (p stringParts) Chunk(space []byte, number int) []byte {
	kr := p.read
	kr.key = p.of.ChunkKey(kr.key[:0], number)
	if w, ok := kr.view.pendingWrite(kr.key); ok {
		return append(space, w.value...)
	}
	value, _ := kr.view.readBeforePending(kr.key, func(r engine.Reader, key []byte) ([]byte, error) {
		if a, ok := r.(engine.Appender); ok && space != nil {
			return a.AppendValue(space, key)
		}
		return r.GetShared(key)
	})
	return value
}

// Pages implements [layout.StringParts].
func (p stringParts) Pages(first, last int, visit func(number int, data []byte)) {
	kr := p.read
	if first == last {
		kr.key = p.of.PageKey(kr.key[:0], first)
		w, known := kr.view.pendingWrite(kr.key)
		if !known {
			w.value, w.present = kr.view.readBeforePending(kr.key, kr.view.subkeyGetter())
		}
		if w.present {
			visit(first, w.value)
		}
		return
	}
	span := engine.Span{Start: p.of.PageKey(nil, first), End: p.of.PageKey(nil, last+1)}
	kr.fail(kr.view.merge(span, false, p.of.Creation.Index(), func(key, data []byte) bool {
		visit(layout.PageNumber(key), data)
		return true
	}), "read a string")
}

// readLong returns the bytes of a long string between two positions. If a subkey is damaged, the command is refused.
func (kr *keyReader) readLong(key []byte, s katakv.Slot, r *layout.Record, from, to int) []byte {
	// ReadLong allocates the whole range before it reads, so a warm-up asks its budget first.
	metered, isMetered := kr.view.reader.(*engine.Metered)
	if isMetered && to-from > layout.ChunkBytes {
		err := metered.Reserve(to - from)
		if err != nil {
			kr.fail(err, "read a string")
			return nil
		}
	}
	value, err := r.ReadLong(kr.partsOf(s, r), from, to)
	kr.checkString(key, err)
	return value
}

// checkString refuses the command if a string is damaged. After a failed read, it only seems to be.
func (kr *keyReader) checkString(key []byte, damage error) {
	if damage != nil && kr.failure == nil {
		kr.refuseDamaged(key, damage)
	}
}

// usesPages reports whether strings may be paged. It is false only for a stored participant from before that format,
// which must make as many changes as its trial run did: see levelOfTrial.
func (e *Evaluator) usesPages() bool { return e.settings.FeatureLevel >= layout.LevelPagedStrings }

// needsInRecord reports whether a string of a size must be logged whole, in its record. The change feed guarantees that
// its events have such values.
func (e *Evaluator) needsInRecord(size int) bool {
	return size <= layout.ChunkBytes && (e.settings.Journals || !e.usesPages())
}

// returnsToRecord reports whether a change of a string's TTL or name must store its value in the record again. Such a
// string has left its record while the change feed was off.
func (e *Evaluator) returnsToRecord(r *layout.Record) bool {
	return r.Kind == layout.KindLong && e.needsInRecord(r.Size)
}

// storeLong writes the chunks of a new long string, and returns its record. The entry keeps value.
func (kw *keyWriter) storeLong(s katakv.Slot, revision, creation katakv.Revision, value []byte) layout.Record {
	r := layout.LongRecord(revision, creation, len(value))
	omitted := kw.eval.records.writeChunks(r.ValueID(kw.database, s), value, kw.eval.usesPages())
	if !omitted {
		return r
	}
	kw.eval.pending.raiseLevel(layout.LevelPagedStrings)
	return layout.PagedRecord(revision, creation, len(value), len(value), 0)
}

// renewsTTL reports whether a new expiry time should move a string out of its record, so that further ones log only the
// record. That costs reads a second lookup, so a string that merely gets its first TTL stays.
func (kw *keyWriter) renewsTTL(r *layout.Record, expireAt int64) bool {
	costly := r.Kind == layout.KindString && r.Size > cheapRewriteBytes && !kw.eval.needsInRecord(r.Size)
	renewed := r.ExpireAt != 0 && expireAt != 0
	return costly && renewed && kw.eval.usesPages() && !kw.eval.Full()
}

// Write implements [command.Tx]. It overwrites a string with data from offset at on, as for SETRANGE and APPEND, and
// keeps the TTL. It extends the string if necessary.
func (kw *keyWriter) Write(key []byte, at int, data []byte) {
	if !kw.mayWrite(key) {
		return
	}
	found := kw.read.lookup(key)
	old := found.record
	if !found.present {
		old = layout.Record{}
	}
	if old.IsCollection() {
		kw.refuse(errWrongType)
		return
	}
	size := max(old.Size, at+len(data))
	cheap := func(rewritten int) bool {
		return !kw.eval.usesPages() || rewritten <= max(cheapRewriteBytes, cheapRewriteFactor*len(data))
	}
	// A gap after the old end is filled with zeros.
	firstChunked := min(at, old.Size) / layout.ChunkBytes * layout.ChunkBytes
	endChunked := min((at+len(data)+layout.ChunkBytes-1)/layout.ChunkBytes*layout.ChunkBytes, size)
	switch isLong := old.Kind == layout.KindLong; {
	case kw.eval.needsInRecord(size), !isLong && cheap(size):
		value := make([]byte, size)
		if found.present {
			copy(value, kw.read.readString(key, found, 0, old.Size))
		}
		copy(value[at:], data)
		kw.Set(key, value, old.ExpireAt)
	case isLong && !old.IsPaged() && cheap(endChunked-firstChunked):
		kw.rewriteChunks(key, &old, firstChunked, endChunked, at, data)
	default:
		kw.writePaged(key, &old, at, data)
	}
}

// rewriteChunks is Write for a string in chunks alone. The affected chunks lie between the positions first and end.
func (kw *keyWriter) rewriteChunks(key []byte, old *layout.Record, first, end, at int, data []byte) {
	s := slot.In(kw.database, key)
	before := kw.read.readLong(key, s, old, first, min(at, old.Size))
	var after []byte
	if at+len(data) < old.Size {
		after = kw.read.readLong(key, s, old, at+len(data), end)
	}
	if kw.refusal != nil {
		return
	}
	kw.read.last.key = nil
	next := layout.LongRecord(kw.eval.revision(), old.Creation, max(old.Size, at+len(data)))
	next.ExpireAt = old.ExpireAt
	kw.eval.limits.sizes.NoteGrowth(kw.database, s, old, &next)
	kw.eval.pending.setRecord(kw.database, key, next)
	kw.eval.records.addsExtraKeys(s)
	of := next.ValueID(kw.database, s)
	// Each chunk has its own memory, because a later write may replace all the others.
	for from := first; from < end; from += layout.ChunkBytes {
		chunk := make([]byte, min(layout.ChunkBytes, end-from))
		copyAt(chunk, first-from, before)
		copyAt(chunk, at-from, data)
		copyAt(chunk, at+len(data)-from, after)
		kw.eval.pending.set(of.ChunkKey(nil, from/layout.ChunkBytes), chunk)
	}
}

// copyAt copies src to an offset in dst, as far as they overlap. The offset may lie outside dst.
func copyAt(dst []byte, offset int, src []byte) {
	if offset < len(dst) && offset+len(src) > 0 {
		copy(dst[max(offset, 0):], src[max(-offset, 0):])
	}
}

// writePaged is Write for a string that is paged afterwards. A value that was in its record becomes the chunks.
func (kw *keyWriter) writePaged(key []byte, old *layout.Record, at int, data []byte) {
	kw.allowRollback() // a page may turn out to be damaged, or not cached
	e, s, base := kw.eval, slot.In(kw.database, key), *old
	var revision katakv.Revision
	switch {
	case old.Kind == layout.KindLong:
		revision = e.revision()
	case e.records.mayCreate():
		kw.clear(key, kw.read.lookup(key))
		kw.addNewEvent(key)
		var creation katakv.Revision
		creation, revision = e.nextRevision()
		base = kw.storeLong(s, revision, creation, bytes.Clone(old.Payload))
	default:
		return
	}
	pages := min(int(base.Written)+kw.writePages(key, s, &base, at, data), layout.ManySubkeys)
	next := layout.PagedRecord(revision, base.Creation, max(old.Size, at+len(data)), base.ChunkedBytes(), byte(pages))
	next.ExpireAt = old.ExpireAt
	e.pending.raiseLevel(layout.LevelPagedStrings)
	e.limits.sizes.NoteGrowth(kw.database, s, &base, &next)
	kw.read.last = found{}
	if old.Kind == layout.KindLong {
		e.pending.setRecord(kw.database, key, next)
		return
	}
	e.records.put(kw.database, key, next) // its expiry marker must say that there are subkeys
}

// writePages writes the pages of a long string that data changes, and returns how many of them are new.
func (kw *keyWriter) writePages(key []byte, s katakv.Slot, r *layout.Record, at int, data []byte) (added int) {
	parts := kw.read.partsOf(s, r)
	kw.eval.records.addsExtraKeys(s)
	for len(data) > 0 && kw.refusal == nil {
		number, begin := at/layout.PageBytes, at%layout.PageBytes
		change := data[:min(len(data), layout.PageBytes-begin)]
		at, data = at+len(change), data[len(change):]
		page, stored := kw.read.oldPage(key, parts, r, number)
		if bytes.Equal(page[begin:begin+len(change)], change) {
			continue
		}
		copy(page[begin:], change)
		kw.meter.step()
		kw.eval.pending.set(parts.of.PageKey(nil, number), layout.EncodePage(page))
		if !stored {
			added++
		}
	}
	return added
}

// oldPage returns a copy of the bytes that a page covers, with zeros beyond the end of the string, and whether the page
// is stored.
func (kr *keyReader) oldPage(key []byte, parts stringParts, r *layout.Record, number int) (page []byte, stored bool) {
	from := number * layout.PageBytes
	var err error
	if r.Written > 0 && from < r.Size {
		page, stored, err = layout.ReadPage(parts, number)
	} else {
		page = make([]byte, layout.PageBytes)
	}
	if chunked := r.ChunkedBytes(); !stored && from < chunked {
		var below []byte
		below, err = r.ReadChunks(parts, from, min(from+layout.PageBytes, chunked))
		copy(page, below)
	}
	kr.checkString(key, err)
	return page, stored
}
