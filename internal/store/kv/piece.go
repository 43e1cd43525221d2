package kv

import (
	"bytes"

	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/patch"
	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// unfinished is the expiry time of a collection whose last piece is still to come. It makes the collection count as
	// expired, so that nobody sees it. There is no expiry note, so it is not deleted either.
	unfinished = 1
	// pieceBytes is the size at which a piece ends. Only a piece with a single large part is larger.
	pieceBytes = 64 << 10
)

// AddPiece implements [command.Tx].
func (t *tx) AddPiece(key []byte, p *patch.Piece, expireAt int64) {
	if !t.mayWrite(key) {
		return
	}
	t.allowRollback()
	s, old := slot.In(t.database, key), *t.lookupEvenDamaged(key)
	r := old.record
	if p.First {
		t.clear(key, &old)
		r = record{kind: kindOf(p.Type), size: p.Size, payload: p.Head, creation: t.creation()}
	} else if !old.stored || r.expireAt != unfinished || r.kind != kindOf(p.Type) || r.size != p.Size ||
		!bytes.Equal(r.payload, p.Head) {
		return
	}
	t.last = found{}
	r.revision, r.expireAt = t.writer.revision(), unfinished
	p.Each(func(name, value []byte) {
		t.writer.draft.put(write{
			effect: effectPut, key: append(appendCreation(nil, t.database, s, r.creation), name...), value: value,
		})
		r.written = min(r.written+1, manyParts)
	})
	*t.writer.extraKeys.at(t.shard, s) = extraKeysSome
	if !t.needs(&r) {
		return
	}
	if p.Last {
		r.expireAt = expireAt
		t.annotateEdits(key, &r, nil)
		t.putRecord(key, r)
		return
	}
	t.writer.draft.put(write{
		effect: effectPut, key: t.writer.draft.recordKey(t.database, key), record: t.writer.draft.newRecord(r),
	})
}

// opened is a collection of which an export has not visited all pieces yet.
type opened struct {
	out   Exported
	piece patch.Piece
	parts engine.Span // the parts that are still to be read
	head  int         // length before the name in the engine key of a part
}

// open starts to visit a collection that has parts.
func (e *Export) open(out *Exported, p *patch.Piece, at []byte, r *record) {
	s := slot.In(out.Database, out.Key)
	e.opened = &opened{out: *out, piece: *p, parts: engine.Span{
		Start: appendCreation(nil, out.Database, s, r.creation),
		End:   appendCreation(nil, out.Database, s, r.creation+1),
	}}
	e.opened.head = len(e.opened.parts.Start)
	e.opened.out.Key, e.opened.piece.Head = bytes.Clone(out.Key), bytes.Clone(p.Head)
	e.spans[0].Start = append(bytes.Clone(at), 0) // the next possible key
}

// pieces visits the remaining pieces of the open collection until visit returns false.
func (e *Export) pieces(visit func(*Exported) bool) (goOn bool, err error) {
	for goOn = true; goOn && e.opened != nil; {
		o := e.opened
		o.piece.Parts, o.piece.Last = nil, true
		err := e.tx.reader.Scan(o.parts, func(key, value []byte) bool {
			if len(o.piece.Parts) > 0 && len(o.piece.Parts)+len(key)+len(value) > pieceBytes {
				o.piece.Last, o.parts.Start = false, bytes.Clone(key)
				return false
			}
			o.piece.Parts = command.AppendBytes(command.AppendBytes(o.piece.Parts, key[o.head:]), value)
			return true
		})
		if err != nil {
			return false, err
		}
		o.out.Value, o.out.Ends = o.piece.Append(nil), o.piece.Last
		if o.piece.First = false; o.piece.Last {
			e.opened = nil
		}
		goOn = visit(&o.out)
	}
	return goOn, nil
}
