package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// A long string is stored in chunks of [layout.ChunkBytes] each; the last one may be shorter.

// readLong returns the bytes of a long string between two positions. If a chunk is damaged, the command is refused.
func (t *tx) readLong(key []byte, s katakv.Slot, r *layout.Record, from, to int) []byte {
	value, err := layout.JoinChunks(from, to, func(space []byte, number int) []byte {
		return t.chunk(space, s, r.Creation, number)
	})
	if err != nil && t.failure == nil {
		t.refuseDamaged(key, err)
	}
	return value
}

// chunk returns a chunk of a long string, or nil if it does not exist. It may use the capacity of the empty slice
// space.
func (t *tx) chunk(space []byte, s katakv.Slot, creation katakv.Revision, number int) []byte {
	t.key = layout.AppendChunkKey(t.key[:0], t.database, s, creation, uint32(number))
	if p, ok := t.view.pendingWrite(t.key); ok {
		return p.value
	}
	value, _ := t.view.readBeforePending(t.key, func(r engine.Reader, key []byte) ([]byte, error) {
		if a, ok := r.(engine.Appender); ok {
			return a.AppendValue(space, key)
		}
		return r.Get(key)
	})
	return value
}

// oldChunk returns a chunk of a long string that is about to change; nil if the chunk is new. If it is too short, the
// command is refused.
func (t *tx) oldChunk(key []byte, s katakv.Slot, r *layout.Record, number int) []byte {
	chunk := t.chunk(nil, s, r.Creation, number)
	if want := min(layout.ChunkBytes, r.Size-number*layout.ChunkBytes); len(chunk) < want && t.failure == nil {
		t.refuseDamaged(key, layout.ShortChunkError(number, len(chunk), want))
	}
	return chunk
}

// Write implements [command.Tx]. It overwrites a string with data from offset at on, as for SETRANGE and APPEND, and
// keeps the TTL. It extends the string if necessary. A short string is rewritten whole. Of a long string, only the
// affected chunks and the record are written.
func (t *tx) Write(key []byte, at int, data []byte) {
	if !t.mayWrite(key) {
		return
	}
	found := t.lookup(key)
	old := found.record
	if !found.present {
		t.clear(key, found)
		old = layout.Record{}
	}
	if old.IsCollection() {
		t.refuse(errWrongType)
		return
	}
	size := max(old.Size, at+len(data))
	s := slot.In(t.database, key)
	if old.Kind != layout.KindLong {
		value := make([]byte, size)
		copy(value, old.Payload)
		copy(value[at:], data)
		t.Set(key, value, old.ExpireAt)
		return
	}
	first := min(at, old.Size) / layout.ChunkBytes * layout.ChunkBytes // a gap after the old end is filled with zeros
	changed := make([]byte, min((at+len(data)+layout.ChunkBytes-1)/layout.ChunkBytes*layout.ChunkBytes, size)-first)
	// changed covers whole chunks. Only the first and the last can keep old bytes, so only those are read.
	copy(changed, t.oldChunk(key, s, &old, first/layout.ChunkBytes))
	if last := (len(changed) - 1) / layout.ChunkBytes * layout.ChunkBytes; last > 0 {
		copy(changed[last:], t.oldChunk(key, s, &old, (first+last)/layout.ChunkBytes))
	}
	copy(changed[at-first:], data)
	if t.refusal != nil {
		return
	}
	t.last.key = nil
	next := layout.LongRecord(t.eval.revision(), old.Creation, size)
	next.ExpireAt = old.ExpireAt
	t.eval.pending.setRecord(t.database, key, next)
	t.eval.records.writeChunks(t.database, s, old.Creation, first, changed)
}
