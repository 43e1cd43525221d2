package indexing

import (
	"context"
	"time"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/semaphore"
)

// memoryPatience is how long the queue for memory may stand still. The requests that hold the rest of the account are
// then probably waiting for indexing: queries, or writes under backpressure.
const memoryPatience = time.Second

// stepMemory reserves the memory of indexing steps.
type stepMemory struct {
	account *account.Account
	// oversize has a token while a step exceeds the budget, even one that has stopped waiting for the account.
	oversize semaphore.Semaphore
}

// reserve implements [indexer.Config.Reserve]. If the account stays full, a step that exceeds the budget runs anyway,
// and takes most of what is free, so that further large requests wait.
func (m stepMemory) reserve(bytes int, goOn func() bool) (release func(), ok bool) {
	r := m.account.Indexing.Reserve()
	if bytes <= r.Limit() {
		for r.Resize(context.Background(), bytes, memoryPatience) != nil {
			if !goOn() {
				return nil, false
			}
		}
		return r.Release, true
	}
	hasTurn := m.oversize.Acquire(goOn)
	if !hasTurn {
		return nil, false
	}
	err := r.Resize(context.Background(), bytes, memoryPatience)
	if err != nil {
		r.Force(min(bytes, max(m.account.Free()/4*3, r.Limit())))
	}
	return func() {
		r.Release()
		m.oversize.Release()
	}, true
}
