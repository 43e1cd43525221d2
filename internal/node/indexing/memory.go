package indexing

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/account"
)

// stallInterval is how often a step checks whether it is still wanted, while the queue for memory stands still.
const stallInterval = 250 * time.Millisecond

// reserve implements [indexer.Config.Reserve]. A step that exceeds the budget runs alone. It does not wait for the rest
// of its memory, which queries may hold while they wait for this step. Instead it takes most of what is free, so that
// further large requests wait.
func reserve(memory *account.Account, bytes int, goOn func() bool) (release func(), ok bool) {
	r := memory.Indexing.Reserve()
	for r.Resize(context.Background(), min(bytes, r.Limit()), stallInterval) != nil {
		if !goOn() {
			return nil, false
		}
	}
	r.Force(min(bytes, r.Bytes()+max(memory.Free(), 0)/4*3))
	return r.Release, true
}
