package kv

import (
	"bytes"

	"github.com/google/btree"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// unapplied holds parts that were written or deleted by entries not applied yet, sorted by engine key. It is filled
// only when a command iterates over a collection: most entries are applied before.
type unapplied = btree.BTreeG[unappliedPart]

// unappliedPart is a write or deletion of one part.
type unappliedPart struct {
	key []byte
	pending
	at int // position in draft.list, where the value is; only for the entry that is being made
}

// unappliedDegree is the degree of the B-trees, which are small and live for some milliseconds.
const unappliedDegree = 16

func newUnapplied() *unapplied {
	return btree.NewG(unappliedDegree, func(a, b unappliedPart) bool { return bytes.Compare(a.key, b.key) < 0 })
}

// ordered returns the parts that the entry being made has written or deleted, sorted.
func (w *writes) ordered() *unapplied {
	if w.unapplied == nil {
		w.unapplied, w.inOrder, w.gaps = newUnapplied(), 0, gaps{}
	}
	for ; w.inOrder < len(w.list); w.inOrder++ {
		if next := &w.list[w.inOrder]; layout.IsPart(next.Key) && next.Effect != layout.EffectDeleteRange {
			w.unapplied.ReplaceOrInsert(unappliedPart{key: next.Key, at: w.inOrder})
		}
	}
	return w.unapplied
}

// ordered returns the parts that proposed entries have written or deleted, sorted.
func (o *overlay) ordered() *unapplied {
	if o.unapplied == nil {
		o.unapplied = newUnapplied()
	}
	for ; o.inOrder < len(o.layers); o.inOrder++ {
		l := &o.layers[o.inOrder]
		l.each(func(kind layout.Effect, key, value []byte) {
			if layout.IsPart(key) {
				o.unapplied.ReplaceOrInsert(unappliedPart{
					key: key, pending: pending{l.index, kind == layout.EffectPut, value},
				})
			}
		})
	}
	return o.unapplied
}

// forget removes the parts of an entry that is applied.
func (o *overlay) forget(l *layer) {
	l.each(func(_ layout.Effect, key, _ []byte) {
		if layout.IsPart(key) {
			if p, ok := o.unapplied.Get(unappliedPart{key: key}); ok && p.index == l.index {
				o.unapplied.Delete(p)
			}
		}
	})
}

// merge visits the parts in a span as they are after all writes, including those that are not applied yet. The span
// must lie within one collection, which was created at the index created. The deletion of a whole collection needs
// no attention: nobody reads its parts again.
func (t *tx) merge(span engine.Span, down bool, created katakv.Index, visit func(key, value []byte) bool) error {
	if t.writer == nil {
		if down {
			return t.reader.ScanDown(span, visit)
		}
		return t.reader.Scan(span, visit)
	}
	drafted, known := t.writer.draft.ordered(), &t.writer.draft.gaps
	rest, passed, found := known.trim(span, down), known.passed, false
	if bytes.Compare(rest.Start, rest.End) >= 0 {
		return nil
	}
	return t.mergeAhead(rest, down, created, t.writer.draft.ranges, func(key, value []byte) bool {
		if !found && known.passed-passed >= minGapParts && t.refusal == nil { // a refused workspace lacks parts
			known.add(span, down, key)
		}
		found = true
		return visit(key, value)
	}, newQueue(drafted, rest, down), newQueue(t.writer.overlay.ordered(), rest, down))
}

// mergeProposed is merge without the entry that is being made, except for the given ranges that it deletes.
func (t *tx) mergeProposed(
	span engine.Span, created katakv.Index, drafted []engine.Span, visit func(key, value []byte) bool,
) error {
	return t.mergeAhead(span, false, created, drafted, visit, newQueue(t.writer.overlay.ordered(), span, false))
}

// mergeAhead is merge with the given deleted ranges of the draft, and queues of unapplied parts, the newest first.
func (t *tx) mergeAhead(
	span engine.Span, down bool, created katakv.Index, drafted []engine.Span,
	visit func(key, value []byte) bool, ahead ...*queue,
) error {
	scan := t.reader.Scan
	if down {
		scan = t.reader.ScanDown
	}
	deleted, pieces := t.writer.deletedIn(span, drafted), []engine.Span{span}
	if deleted != nil {
		pieces = deleted.remainder(span, down)
	}
	goOn := true
	// upTo visits the unapplied parts up to a key, or all if it is nil. It reports whether to visit the engine's value
	// of that key: not if a newer write has replaced or deleted it.
	upTo := func(key []byte) (counts bool) {
		for goOn {
			next := first(ahead, down)
			if next == nil || key != nil && before(key, next.key, down) {
				return goOn
			}
			p := *next
			for _, q := range ahead {
				q.skip(p.key)
			}
			if p.index == 0 { // from the entry that is being made
				w := &t.writer.draft.list[p.at]
				if p.present, p.value = w.Effect == layout.EffectPut, w.Value; !p.present {
					t.writer.draft.gaps.passed++
				}
			} else if deleted.hide(&p) {
				p.present = false
			}
			if p.present {
				goOn = visit(p.key, p.value)
			}
			if bytes.Equal(p.key, key) {
				return false
			}
		}
		return false
	}
	if created > t.shard.meta.Applied { // the engine holds no part of the collection yet
		pieces = nil
	}
	for i := 0; i < len(pieces) && goOn; i++ {
		err := scan(pieces[i], func(key, value []byte) bool {
			if upTo(key) {
				goOn = visit(key, value)
			}
			return goOn
		})
		if err != nil {
			return err
		}
	}
	upTo(nil)
	return nil
}

// before reports whether an iteration in that direction comes to a before b.
func before(a, b []byte, down bool) bool {
	if down {
		return bytes.Compare(a, b) > 0
	}
	return bytes.Compare(a, b) < 0
}

// first returns the next part of all queues, or nil if they are empty. Of equal keys, the one in the first queue
// counts.
func first(queues []*queue, down bool) *unappliedPart {
	var next *unappliedPart
	for _, q := range queues {
		if p := q.next(); p != nil && (next == nil || before(p.key, next.key, down)) {
			next = p
		}
	}
	return next
}

// queue returns the parts of a span one after the other. It reads them from the tree in batches.
type queue struct {
	from  *unapplied
	span  engine.Span // the rest, which is still to be read from the tree
	down  bool
	taken []unappliedPart // the current batch, in room
	room  []unappliedPart
	each  int // size of the next batch; zero at the end
}

// maxTaken is the largest batch. The first one has one part, since most iterations are short, and each next one twice
// as many.
const maxTaken = 32

func newQueue(from *unapplied, span engine.Span, down bool) *queue {
	return &queue{from: from, span: span, down: down, each: 1}
}

// next returns the first part, or nil if there is none.
func (q *queue) next() *unappliedPart {
	if len(q.taken) == 0 && q.each > 0 {
		q.take()
	}
	if len(q.taken) == 0 {
		return nil
	}
	return &q.taken[0]
}

// skip removes the first part if it has that key.
func (q *queue) skip(key []byte) {
	if len(q.taken) > 0 && bytes.Equal(q.taken[0].key, key) {
		q.taken = q.taken[1:]
	}
}

func (q *queue) take() {
	if cap(q.room) < q.each {
		q.room = make([]unappliedPart, q.each)
	}
	q.taken = q.room[:0]
	visit := func(p unappliedPart) bool {
		if q.down && bytes.Equal(p.key, q.span.End) {
			return true
		}
		if !q.span.Contains(p.key) {
			return false
		}
		q.taken = append(q.taken, p)
		return len(q.taken) < q.each
	}
	if q.down {
		q.from.DescendLessOrEqual(unappliedPart{key: q.span.End}, visit)
	} else {
		q.from.AscendGreaterOrEqual(unappliedPart{key: q.span.Start}, visit)
	}
	if len(q.taken) < q.each {
		q.each = 0 // that was all
		return
	}
	q.each = min(2*q.each, maxTaken)
	if last := q.taken[len(q.taken)-1].key; q.down {
		q.span.End = last
	} else {
		q.span.Start = append(last[:len(last):len(last)], 0)
	}
}
