package kv

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
)

const (
	// minGapParts is how many deleted parts an iteration must have passed before their span is worth remembering.
	minGapParts = 8
	// maxGaps covers both ends of a few collections. Every write of a part is compared with all gaps.
	maxGaps = 8
)

// gaps are spans that the entry being made has emptied. Without them, each ZPOPMIN of a script would pass all elements
// that the earlier ones have removed.
type gaps struct {
	spans []engine.Span
	// passed counts the entry's deletions that iterations have passed.
	passed int
}

// trim removes the known gap from the beginning of an iteration. The result may end before it starts.
func (g *gaps) trim(span engine.Span, down bool) engine.Span {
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

// add records that an iteration through a span has found no part before first.
func (g *gaps) add(span engine.Span, down bool, first []byte) {
	gap := engine.Span{Start: bytes.Clone(span.Start), End: bytes.Clone(first)}
	if down {
		gap = engine.Span{Start: slices.Concat(first, []byte{0}), End: bytes.Clone(span.End)}
	}
	g.spans = slices.DeleteFunc(g.spans, func(old engine.Span) bool { return gap.Contains(old.Start) })
	g.spans = append(g.spans[max(len(g.spans)+1-maxGaps, 0):], gap)
}

// fill forgets the gaps in which a part is written.
func (g *gaps) fill(key []byte) {
	g.spans = slices.DeleteFunc(g.spans, func(gap engine.Span) bool { return gap.Contains(key) })
}
