package subkeytree

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// MinGapSubkeys is how many deleted subkeys an iteration must have passed before their span is worth remembering.
	MinGapSubkeys = 8
	// maxGaps covers both ends of a few collections. Every write of a subkey is compared with all gaps.
	maxGaps = 8
)

// Gaps are spans that the pending entry has emptied. Without them, each ZPOPMIN of a script would pass all elements
// that the earlier ones have removed.
type Gaps struct {
	spans []engine.Span
	// Passed counts the entry's deletions that iterations have passed.
	Passed int
}

// Trim shortens the span of a scan over subkeys, so that the scan starts after a range that the pending entry is known
// to have emptied. Repeated pops then do not step over all earlier deletions again. down is set for a descending scan,
// which starts at span.End. The result may end before it starts.
func (g *Gaps) Trim(span engine.Span, down bool) engine.Span {
	for _, gap := range g.spans {
		switch {
		case !down && gap.Contains(span.Start):
			span.Start = gap.End
		case down && bytes.Compare(gap.Start, span.End) < 0 && bytes.Compare(span.End, gap.End) <= 0:
			span.End = gap.Start
		}
	}
	return span
}

// Add records a range that the pending entry has emptied, so that later scans can skip it. The range reaches from where
// a scan of span has started to first, the first subkey that the scan has found, exclusively. The new gap replaces
// those that start within it, and only the newest maxGaps are kept.
func (g *Gaps) Add(span engine.Span, down bool, first []byte) {
	gap := engine.Span{Start: bytes.Clone(span.Start), End: bytes.Clone(first)}
	if down {
		gap = engine.Span{Start: slices.Concat(first, []byte{0}), End: bytes.Clone(span.End)}
	}
	g.spans = slices.DeleteFunc(g.spans, func(old engine.Span) bool { return gap.Contains(old.Start) })
	g.spans = append(g.spans[max(len(g.spans)+1-maxGaps, 0):], gap)
}

// Fill forgets the gaps in which a subkey is written.
func (g *Gaps) Fill(key []byte) {
	g.spans = slices.DeleteFunc(g.spans, func(gap engine.Span) bool { return gap.Contains(key) })
}

// Remainder subtracts unapplied range deletions from the span of a scan. It returns the pieces that must still be read
// from the engine, in the order of the scan: descending if down is set. It sorts deleted, whose spans must all overlap
// span.
func Remainder(span engine.Span, deleted []engine.Span, down bool) (spans []engine.Span) {
	slices.SortFunc(deleted, func(a, b engine.Span) int { return bytes.Compare(a.Start, b.Start) })
	// The sentinel at span.End yields the piece after the last deletion.
	for _, d := range append(deleted, engine.Span{Start: span.End}) {
		if bytes.Compare(span.Start, d.Start) < 0 {
			spans = append(spans, engine.Span{Start: span.Start, End: d.Start})
		}
		if bytes.Compare(span.Start, d.End) < 0 {
			span.Start = d.End
		}
	}
	if down {
		slices.Reverse(spans)
	}
	return spans
}
