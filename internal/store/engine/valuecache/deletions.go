package valuecache

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/engine"
)

// deletionsKept is how many deleted spans are remembered. A segment that has missed more drops all its entries.
const deletionsKept = 64

// deletions are the deleted spans of one cache. Searching all entries at once for those in a span would hold up the
// commit that deletes it, so each segment removes them when it is used the next time.
type deletions struct {
	count atomic.Uint64
	mu    sync.Mutex // guards spans, and is taken after a segment's
	spans [deletionsKept]engine.Span
}

// add adds a span. When it returns, no segment finds a key of the span any more.
func (d *deletions) add(span engine.Span) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.count.Load()
	d.spans[n%deletionsKept] = engine.Span{Start: slices.Clone(span.Start), End: slices.Clone(span.End)}
	d.count.Store(n + 1)
}

// since returns the range deletions that a segment has missed if it has applied the first seen of them, and the total
// number of deletions. ok is false if the ring buffer has overwritten some: the segment must then drop all its entries.
func (d *deletions) since(seen uint64) (spans []engine.Span, count uint64, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	count = d.count.Load()
	if count-seen > deletionsKept {
		return nil, count, false
	}
	for n := seen; n < count; n++ {
		spans = append(spans, d.spans[n%deletionsKept])
	}
	return spans, count, true
}
