package indexer

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv/internal/store/search/vector"
)

const (
	// mergeWidth is how many segments of similar size are merged while writes continue. maxMergeWidth bounds the
	// inputs of any merge.
	mergeWidth, maxMergeWidth = 8, 128
	// tinyEntries is the size below which all segments count as equal, since fixed costs dominate.
	tinyEntries = 4
	// An idle partition rewrites a segment if the smaller ones add up to 1/idleShare of it.
	idleShare = 8
	// A segment is rewritten once one entry in deletedShare is deleted.
	deletedShare = 3

	// Documents are added to a graph once they amount to 1/busyGraphShare of it, or 1/idleGraphShare when idle. That
	// copies the graph, but until then every query scans them.
	busyGraphShare, idleGraphShare, minIdleGraphEntries = 4, 50, 64

	// maxSegmentBytes bounds the time and the extra disk space that one merge takes.
	maxSegmentBytes = 1 << 30
	// mergeEntryBytes is the heap that a merge takes for each entry, without graphs.
	mergeEntryBytes = 64
)

// limits bound the result of a merge.
type limits struct{ bytes, entries int }

// fitting returns the longest prefix of segments that one merge can take: its live entries and their estimated bytes
// stay within the limits, and it has at most maxMergeWidth segments.
func (l limits) fitting(segments []segmentRef) []segmentRef {
	for i := range segments {
		c := &segments[i]
		l.bytes, l.entries = l.bytes-c.bytes/c.entries*c.live(), l.entries-c.live()
		if l.bytes < 0 || l.entries < 0 || i == maxMergeWidth {
			return segments[:i]
		}
	}
	return segments
}

func bySize(a, b segmentRef) int { return cmp.Compare(a.live(), b.live()) }

// pickTier implements size-tiered merging. It returns the longest run of the smallest segments whose merge is several
// times larger than each input, so that a document is copied a logarithmic number of times. If writes have paused
// (idle), it accepts much less growth, to leave queries few segments. Like all pick functions, it takes segments sorted
// by size.
func (l limits) pickTier(segments []segmentRef, idle bool) (picked []segmentRef) {
	smaller, fitting := 0, l.fitting(segments)
	for i := range fitting {
		entries := max(segments[i].live(), tinyEntries)
		if i+1 >= mergeWidth && smaller >= entries*(mergeWidth/2) || idle && smaller*idleShare >= entries {
			picked = segments[:i+1]
		}
		smaller += entries
	}
	return picked
}

// pickSparse returns the first segment in which at least one entry in deletedShare is deleted, or nil. Merging that
// segment alone reclaims the space.
func pickSparse(segments []segmentRef) []segmentRef {
	for i := range segments {
		if c := &segments[i]; (c.entries-c.live())*deletedShare >= c.entries {
			return segments[i : i+1]
		}
	}
	return nil
}

// pickGraph selects the inputs of a merge that produces an HNSW vector graph, or returns nil. graphs are the segments
// that have a graph, and plain those that queries must scan; both are sorted by size. Usually it returns the smallest
// graph segment with the plain segments to insert into it. If that graph is full or there is none, it returns plain
// segments for a new graph.
func (l limits) pickGraph(plain, graphs []segmentRef, idle bool) []segmentRef {
	// Merging two graphs rebuilds one, so that is only for those that splits or deletions have made small.
	half := limits{l.bytes / 2, l.entries / 2}
	if small := half.fitting(graphs); len(small) > 1 {
		return small
	}
	if len(plain) == 0 {
		return nil
	}
	if len(graphs) > 0 {
		// Extending a graph copies it, so it waits for a number of new documents in proportion to its size.
		wanted := max(vector.MinGraphRows, graphs[0].live()/busyGraphShare)
		if idle {
			wanted = max(minIdleGraphEntries, graphs[0].live()/idleGraphShare)
		}
		picked := l.fitting(slices.Concat(graphs[:1], plain))
		if len(picked) > 1 && sizeOf(picked[1:]).entries >= wanted {
			return picked
		}
		if len(picked) > min(len(plain), maxMergeWidth-1) { // the graph has capacity, but too few documents wait
			return nil
		}
	}
	if picked := l.fitting(plain); sizeOf(picked).entries >= vector.MinGraphRows {
		return picked
	}
	// The smaller segments are too few for a graph, but the largest one may be enough on its own.
	if largest := l.fitting(plain[len(plain)-1:]); sizeOf(largest).entries >= vector.MinGraphRows {
		return largest
	}
	return nil
}
