package logical

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Exported is one item of an [Export]: a key of any database with its value, or with one chunk of a large collection.
type Exported struct {
	Database   uint8
	Key, Value []byte // valid only during the call of visit
	// Collects is set for a collection: the value is then a [patch.Chunk]. The chunks of a collection follow one
	// another, and Ends is set for the last one. It is always set for a string.
	Collects, Ends bool
	// ExpireAt is when the key expires by the shard's time, in milliseconds since 1970; 0 means never.
	ExpireAt int64
}

// Export visits every key of a shard in a view of an engine, except for those that have expired by the shard's time.
type Export struct {
	view engine.Reader
	now  int64
	step layout.ClockStep
	// spans are the spans that are still to be read. The first one begins where reading continues.
	spans []engine.Span
	// opened is the collection whose remaining chunks come next; nil if there is none.
	opened *opened
	// scripts is set if the export visits only the internal databases, which are left out otherwise.
	scripts bool
}

// NewExport returns an export of the shard whose replica has this Meta in the view.
func NewExport(view engine.Reader, meta *layout.Meta) *Export {
	all := layout.RecordSpans(*meta.Slots)
	return &Export{view: view, now: meta.Time, step: meta.Step, spans: all[:]}
}

// NewScriptsExport is like NewExport, but visits only the databases [slot.Scripts] and [slot.Functions].
func NewScriptsExport(view engine.Reader, meta *layout.Meta) *Export {
	e := &Export{view: view, now: meta.Time, scripts: true}
	if home := slot.In(slot.Scripts, nil); meta.Slots.Contains(home) {
		e.spans = []engine.Span{
			layout.DatabaseSpan(layout.PrefixRecord, slot.Scripts, home),
			layout.DatabaseSpan(layout.PrefixRecord, slot.Functions, home),
		}
	}
	return e
}

// Next visits the shard's unexpired keys with their values, for a backup or export, until visit returns false. A
// collection with subkeys is visited as a series of chunks. The next call resumes after the last visited key or chunk.
// more is false at the end. Between two calls, the export holds no other resource than the view.
func (e *Export) Next(visit func(*Exported) bool) (more bool, err error) {
	for {
		if goOn, err := e.chunks(visit); err != nil || !goOn {
			return true, err
		}
		if len(e.spans) == 0 {
			return false, nil
		}
		stopped := false
		var failure error
		err := e.view.Scan(e.spans[0], func(key, data []byte) bool {
			out := Exported{Database: layout.DatabaseOf(key), Key: layout.ClientKey(key), Ends: true}
			if slot.Internal(out.Database) && !e.scripts {
				return true // a backup stores scripts and functions in its manifest
			}
			r, err := layout.DecodeRecord(data)
			// After a correction of the shard's clock, the stored expiry time may still lack its shift.
			if e.step.Rebase(&r); err == nil && r.ExpiredAt(e.now) {
				return true
			}
			out.Value, out.ExpireAt, out.Collects = r.Payload, r.ExpireAt, r.IsCollection()
			if r.Kind == layout.KindLong {
				out.Value, err = e.readLong(r.ValueID(out.Database, layout.SlotOf(key)), &r)
			}
			if err != nil {
				failure = fmt.Errorf("key %x: %w", key, err)
				return false
			}
			if r.IsCollection() {
				chunk := patch.Chunk{Type: r.ValueType(), First: true, Last: true, Size: r.Size, Head: r.Payload}
				if r.MayHaveSubkeys() {
					// The subkeys are read after this scan has ended, so nothing may alias its buffers.
					subkeys := r.ValueID(out.Database, layout.SlotOf(key)).Span()
					out.Key, chunk.Head = bytes.Clone(out.Key), bytes.Clone(chunk.Head)
					e.open(&out, &chunk, subkeys, layout.FieldTimeOffset(&r))
					e.spans[0].Start = append(bytes.Clone(key), 0) // the next possible key
					return false
				}
				out.Value = chunk.Append(nil)
			}
			if stopped = !visit(&out); stopped {
				e.spans[0].Start = append(append([]byte{}, key...), 0) // the next possible key
			}
			return !stopped
		})
		switch err := cmp.Or(err, failure); {
		case err != nil:
			return false, fmt.Errorf("read all keys: %w", err)
		case stopped:
			return true, nil
		case e.opened == nil:
			e.spans = e.spans[1:]
		}
	}
}

// readLong returns the whole value of a long string. A read error comes before the corruption that it seems to cause.
func (e *Export) readLong(of layout.ValueID, r *layout.Record) ([]byte, error) {
	parts := &storedParts{view: e.view, of: of}
	value, damage := r.ReadLong(parts, 0, r.Size)
	return value, cmp.Or(parts.failure, damage)
}

// storedParts implements [layout.StringParts] on an engine.
type storedParts struct {
	view    engine.Reader
	of      layout.ValueID
	failure error
}

// Chunk implements [layout.StringParts].
func (p *storedParts) Chunk(_ []byte, number int) []byte {
	chunk, err := p.view.Get(p.of.ChunkKey(nil, number))
	if !errors.Is(err, engine.ErrNotFound) {
		p.failure = cmp.Or(p.failure, err)
	}
	return chunk
}

// Pages implements [layout.StringParts].
func (p *storedParts) Pages(first, last int, visit func(number int, data []byte)) {
	span := engine.Span{Start: p.of.PageKey(nil, first), End: p.of.PageKey(nil, last+1)}
	p.failure = cmp.Or(p.failure, p.view.Scan(span, func(key, data []byte) bool {
		visit(layout.PageNumber(key), data)
		return true
	}))
}

// chunkBytes is the size at which a chunk ends. Only a chunk with a single large subkey is larger.
const chunkBytes = 64 << 10

// opened is a collection of which an export has not visited all chunks yet.
type opened struct {
	out     Exported
	chunk   patch.Chunk
	subkeys engine.Span // the subkeys that are still to be read
	head    int         // length before the name in the engine key of a subkey
	// offset is added to the expiry times in the subkeys of a hash.
	offset int64
}

// open prepares the export of a collection with subkeys, whose chunks are visited next. offset is the shift that clock
// steps have added to the expiry times of a hash's fields. It is moved from the hash's head into its subkeys, so that
// the backup can be restored at any feature level.
func (e *Export) open(out *Exported, chunk *patch.Chunk, subkeys engine.Span, offset int64) {
	e.opened = &opened{out: *out, chunk: *chunk, subkeys: subkeys, head: len(subkeys.Start), offset: offset}
	if offset != 0 {
		e.opened.chunk.Head = collection.HeadWithoutOffset(chunk.Head)
	}
}

// chunks exports the remaining subkeys of the collection in e.opened, if there is one, in chunks of about chunkBytes. A
// large collection thus never has to fit in memory. It stops when visit returns false, and then returns false too. The
// next call resumes at the following chunk.
func (e *Export) chunks(visit func(*Exported) bool) (goOn bool, err error) {
	for goOn = true; goOn && e.opened != nil; {
		o := e.opened
		o.chunk.Subkeys, o.chunk.Last = o.chunk.Subkeys[:0], true
		err := e.view.Scan(o.subkeys, func(key, value []byte) bool {
			if len(o.chunk.Subkeys) > 0 && len(o.chunk.Subkeys)+len(key)+len(value) > chunkBytes {
				o.chunk.Last, o.subkeys.Start = false, bytes.Clone(key)
				return false
			}
			name := key[o.head:]
			// A clock step shifts a hash's expiry times by an offset in its head. The export has the final times.
			if o.offset != 0 {
				name, value = collection.ShiftSubkey(name, value, o.offset)
			}
			o.chunk.Subkeys = command.AppendBytes(command.AppendBytes(o.chunk.Subkeys, name), value)
			return true
		})
		if err != nil {
			return false, err
		}
		o.out.Value, o.out.Ends = o.chunk.Append(nil), o.chunk.Last
		if o.chunk.First = false; o.chunk.Last {
			e.opened = nil
		}
		goOn = visit(&o.out)
	}
	return goOn, nil
}
