package search

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/search/schema"
)

const (
	// answerCopies is how often a shard's results are in memory: as rows, as the answer, and in a frame. So is a
	// document: in the engine's blocks, as content, and as the fields of a result.
	answerCopies = 3
	// unreservedBytes is what a shard may hold without a reservation, so that small searches touch no shared counter.
	unreservedBytes = 48 << 10
)

// ErrNoMemory is the result of [Answer] if [Holding.Reserve] has failed.
var ErrNoMemory = katakv.Errorf(katakv.CodeTryAgain, "other reads use the memory of a shard's node: retry")

// Holding counts the memory of one call of [Answer]. A nil Holding counts nothing.
type Holding struct {
	// Reserve raises the reservation to a total, and reports whether it could. It must not block.
	Reserve func(bytes int) bool

	results, document int // the highest sizes so far
}

// holdResults reserves the memory of the hits, rows or groups so far.
func (h *Holding) holdResults(bytes int) error {
	if h == nil || bytes <= h.results {
		return nil
	}
	h.results = bytes
	return h.reserve()
}

func (h *Holding) reserve() error {
	total := h.results + h.document
	if total > unreservedBytes && !h.Reserve(total) {
		return ErrNoMemory
	}
	return nil
}

// load returns the value of a live document, and reserves its memory. The size is known only afterwards, but no more
// searches are between the two steps than there are CPUs for them.
func (v *View) load(key []byte) (schema.Content, error) {
	content, err := v.Content(key)
	if err != nil || v.Holding == nil {
		return content, err
	}
	v.Holding.document = max(v.Holding.document, answerCopies*content.Bytes())
	return content, v.Holding.reserve()
}
