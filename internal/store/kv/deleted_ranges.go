package kv

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/parttree"
)

// An entry may delete a range of a collection's parts, and later commands may read and write there again.
//
// Invariant: the last write of a part in an entry is its state after the entry. So the entry's ranges hide only what
// older entries and the engine hold.

// noteRange must be called before the deletion of a range of parts is appended to the list.
func (w *writes) noteRange(span engine.Span) {
	if _, name := layout.SplitPartKey(span.Start); len(name) == 0 { // nobody reads a deleted value again
		return
	}
	w.ordered().AscendRange(parttree.Part{Key: span.Start}, parttree.Part{Key: span.End}, func(p parttree.Part) bool {
		if w.list[p.At].Effect == layout.EffectPut {
			w.delete(p.Key)
		}
		return true
	})
	w.ranges = append(w.ranges, engine.Span{Start: bytes.Clone(span.Start), End: bytes.Clone(span.End)})
	w.afterRanges = len(w.list) + 1
}

// hides reports whether the entry deletes a range with a key.
func (w *writes) hides(key []byte) bool { return within(w.cleared, key) || within(w.ranges, key) }

// deletedRanges are ranges that unapplied entries delete.
type deletedRanges []clearing

// deletedIn returns the ranges of proposed entries, and those among drafted, that overlap a span.
func (v *view) deletedIn(span engine.Span, drafted []engine.Span) (all deletedRanges) {
	add := func(c clearing) {
		for i, s := range c.spans {
			if overlap(s, span) {
				all = append(all, clearing{c.index, c.spans[i : i+1]})
			}
		}
	}
	for _, c := range v.overlay.cleared {
		add(c)
	}
	add(clearing{v.draft.index, drafted})
	return all
}

func overlap(a, b engine.Span) bool {
	return bytes.Compare(a.Start, b.End) < 0 && bytes.Compare(b.Start, a.End) < 0
}

// hide reports whether a later entry deletes a part that a proposed one has written.
func (all deletedRanges) hide(p *parttree.Part) bool {
	for _, c := range all {
		if c.index > p.Index && within(c.spans, p.Key) {
			return true
		}
	}
	return false
}

// remainder returns the pieces of a span that are not deleted, in the order of an iteration.
func (all deletedRanges) remainder(span engine.Span, down bool) (pieces []engine.Span) {
	var deleted []engine.Span
	for _, c := range all {
		deleted = append(deleted, c.spans...)
	}
	slices.SortFunc(deleted, func(a, b engine.Span) int { return bytes.Compare(a.Start, b.Start) })
	for _, d := range append(deleted, engine.Span{Start: span.End}) {
		if bytes.Compare(span.Start, d.Start) < 0 {
			pieces = append(pieces, engine.Span{Start: span.Start, End: d.Start})
		}
		if bytes.Compare(span.Start, d.End) < 0 {
			span.Start = d.End
		}
	}
	if down {
		slices.Reverse(pieces)
	}
	return pieces
}
