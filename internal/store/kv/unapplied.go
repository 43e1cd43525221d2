package kv

import (
	"bytes"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/kv/subkeytree"
)

// ordered returns the subkeys that the pending entry has written or deleted, sorted, for scans of collections. The tree
// is built on demand, and each call adds only the writes since the last one.
func (w *writes) ordered() *subkeytree.Positions {
	if w.unapplied == nil {
		w.unapplied, w.inOrder, w.gaps = subkeytree.NewPositions(&w.list), 0, subkeytree.Gaps{}
	}
	for ; w.inOrder < len(w.list); w.inOrder++ {
		if next := &w.list[w.inOrder]; layout.IsSubkey(next.Key) && next.Effect != layout.EffectDeleteRange {
			w.unapplied.Add(w.inOrder)
		}
	}
	return w.unapplied
}

// ordered returns the subkeys that proposed entries have written or deleted, for scans of collections. The index is
// built on demand, and each call adds only the entries since the last one.
func (o *overlay) ordered() *subkeytree.Proposed {
	for ; o.inOrder < len(o.layers); o.inOrder++ {
		o.unapplied.Add(o.layers[o.inOrder].index, o.layers[o.inOrder].effects)
	}
	return &o.unapplied
}

// merge scans the subkeys in a span, in descending order if down is set. It merges the engine's subkeys with the writes
// of the proposed and pending entries. The span must lie within one collection, which was created at the index created.
// The deletion of a whole collection needs no attention: nobody reads its subkeys again.
func (v *view) merge(span engine.Span, down bool, created katakv.Index, visit func(key, value []byte) bool) error {
	if v.pending == nil {
		if down {
			return v.reader.ScanDown(span, visit)
		}
		return v.reader.Scan(span, visit)
	}
	// Gaps are spans that the pending entry is known to have emptied. The scan skips them, and records a new one if it
	// passes many deleted subkeys before its first result. Otherwise repeated pops would take quadratic time.
	pending, known := v.pending.ordered(), &v.pending.gaps
	rest, passed, found := known.Trim(span, down), known.Passed, false
	if bytes.Compare(rest.Start, rest.End) >= 0 {
		return nil
	}
	return v.mergeAhead(rest, down, created, v.pending.ranges, func(key, value []byte) bool {
		// After a refusal, subkeys may be missing, so the gap is not known to be empty.
		if !found && known.Passed-passed >= subkeytree.MinGapSubkeys && v.refusal == nil {
			known.Add(span, down, key)
		}
		found = true
		return visit(key, value)
	}, pending.NewCursor(rest, down), v.overlay.ordered().NewCursor(rest, down))
}

// scanValue is an ascending merge. isApplied says that the engine has the value's latest state, which saves the time
// and memory of sorting the unapplied writes.
func (v *view) scanValue(
	span engine.Span, creation katakv.Revision, isApplied bool, visit func(key, value []byte) bool,
) error {
	if isApplied {
		return v.reader.Scan(span, visit)
	}
	return v.merge(span, false, creation.Index(), visit)
}

// mergeAhead scans the subkeys of one collection in a span, and merges the engine's with unapplied writes. ahead are
// cursors over those writes, newest first. It leaves out what the range deletions of proposed entries, and those in
// pendingRanges, have deleted. created is the index at which the collection was created.
func (v *view) mergeAhead(
	span engine.Span, down bool, created katakv.Index, pendingRanges []engine.Span,
	visit func(key, value []byte) bool, ahead ...*subkeytree.Cursor,
) error {
	deleted, spans := v.deletedIn(span, pendingRanges), []engine.Span{span}
	if deleted != nil {
		spans = deleted.remainder(span, down)
	}
	resolve := func(p subkeytree.Subkey) subkeytree.Subkey {
		// A proposed entry has written the subkey, and a later entry's range deletion may hide it.
		if p.Index != 0 {
			p.Present = p.Present && !deleted.hide(&p)
			return p
		}
		// The pending entry replaces writes in place, so its tree only has their positions.
		w := &v.pending.list[p.At]
		if p.Present, p.Value = w.Effect == layout.EffectPut, w.Value; !p.Present {
			v.pending.gaps.Passed++
		}
		return p
	}
	if created > v.meta.Applied { // the engine holds no subkey of the collection yet
		spans = nil
	}
	m := subkeytree.Merge{Down: down, Cursors: ahead, Resolve: resolve, Visit: visit}
	return m.Run(v.reader, spans...)
}

// An entry may delete a range of a collection's subkeys, and later commands may read and write there again.
//
// Invariant: the last write of a subkey in an entry is its state after the entry. So the entry's ranges hide only what
// older entries and the engine hold.

// recordRange must be called before the deletion of a range of subkeys is appended to the list. It remembers the range,
// so that reads skip what older entries and the engine hold there.
func (w *writes) recordRange(span engine.Span) {
	if _, name := layout.SplitSubkey(span.Start); len(name) == 0 { // a whole value, which nobody reads again
		return
	}
	// Reads treat the entry's last write of a subkey as final, whatever its ranges are. So subkeys that the entry has
	// written in this range need deletions of their own.
	for written := w.ordered().NewCursor(span, false); written.Key() != nil; written.Advance() {
		if w.list[written.At()].Effect == layout.EffectPut {
			w.delete(written.Key())
		}
	}
	w.ranges = append(w.ranges, engine.Span{Start: bytes.Clone(span.Start), End: bytes.Clone(span.End)})
	w.afterRanges = len(w.list) + 1
}

// hides reports whether the entry deletes a range with a key.
func (w *writes) hides(key []byte) bool {
	return within(w.cleared, key) || len(w.ranges) > 0 && layout.IsSubkey(key) && within(w.ranges, key)
}

// deletedRanges are ranges that unapplied entries delete.
type deletedRanges []clearing

// deletedIn returns the unapplied range deletions that overlap a span, each with the index of its entry: those of the
// proposed entries, and those among pendingRanges. A scan of the engine must skip them.
func (v *view) deletedIn(span engine.Span, pendingRanges []engine.Span) (all deletedRanges) {
	add := func(c clearing) {
		for i, s := range c.spans {
			if s.Overlaps(span) {
				all = append(all, clearing{c.index, c.spans[i : i+1]})
			}
		}
	}
	for _, c := range v.overlay.cleared {
		add(c)
	}
	add(clearing{v.pending.index, pendingRanges})
	return all
}

// hide reports whether a later entry deletes a subkey that a proposed one has written.
func (all deletedRanges) hide(p *subkeytree.Subkey) bool {
	for _, c := range all {
		if c.index > p.Index && within(c.spans, p.Key) {
			return true
		}
	}
	return false
}

// remainder returns what is left of a span without the deleted ranges, in the order of an iteration.
func (all deletedRanges) remainder(span engine.Span, down bool) (spans []engine.Span) {
	var deleted []engine.Span
	for _, c := range all {
		deleted = append(deleted, c.spans...)
	}
	return subkeytree.Remainder(span, deleted, down)
}
