package indexer

import (
	"github.com/katakv/katakv/internal/store/search/segment"
)

const (
	// unreservedWork is what a step may index without a reservation, so that a query after a few small writes waits for
	// no other step.
	unreservedWork = 32 << 10
	// stepCopies is the memory of a step for each byte of its work: the builder, and then its segment.
	stepCopies = 2
	// textExpansion is the memory for each byte of a document while it is analyzed: its tokens, terms and postings.
	textExpansion = 10
)

// reserve raises the memory of the current step to at least bytes. It returns what it has before it waits, so that
// steps cannot deadlock. If the update stops meanwhile, it sets u.err and returns false.
func (u *update) reserve(bytes int) bool {
	if bytes <= u.reserved {
		return true
	}
	u.releaseMemory()
	release, ok := u.x.cfg.Reserve(bytes, u.goOn)
	if !ok {
		u.err = segment.ErrStopped
		return false
	}
	u.reserved, u.release = bytes, release
	return true
}

func (u *update) releaseMemory() {
	if u.release != nil {
		u.release()
	}
	u.reserved, u.release = 0, nil
}

// dropDocument frees the buffers that refer to the last document. A query keeps its update until it has ended.
func (u *update) dropDocument() {
	u.pairs, u.value = nil, value{}
	if u.analyzer != nil {
		u.analyzer.Reset()
	}
}
