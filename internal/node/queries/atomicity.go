package queries

import (
	"context"
	"sync"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command/internode"
	"github.com/katakv/katakv/internal/store/search"
	"github.com/katakv/katakv/internal/store/search/gather"
)

// settledIndexes implements [gather.Settled].
type settledIndexes struct {
	mu      sync.RWMutex
	byShard map[katakv.Slot]katakv.Index
}

// Index implements [gather.Settled].
func (t *settledIndexes) Index(first katakv.Slot) katakv.Index {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byShard[first]
}

// Raise implements [gather.Settled].
func (t *settledIndexes) Raise(first katakv.Slot, to katakv.Index) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.byShard[first] = max(t.byShard[first], to)
}

// holdIfNeeded pauses cross-shard transactions if they keep overtaking a search, and reports whether it has.
func (s *Service) holdIfNeeded(c *caller, g *gather.Gather) (bool, error) {
	failures, needed := g.NeedsHold()
	if !needed || c.Gone() {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(c.ctx, c.Timeout-c.elapsed())
	defer cancel()
	id, shards, err := s.cfg.Pins.HoldTransactions(ctx, failures)
	switch {
	case err != nil && c.elapsed() >= c.Timeout:
		return false, search.ErrTimeout
	case err != nil:
		return false, err
	}
	for _, shard := range shards {
		s.settled.Raise(shard.Slots.First, shard.Index)
	}
	g.Held(id)
	return true, nil
}

// leaveHoldOnCapture makes a task leave its shard's hold as soon as it has its view. The caller must call the result
// after the task, which may have ended without one.
func (s *Service) leaveHoldOnCapture(task *gather.Task) (finish func()) {
	step := internode.PinStep{Action: internode.LeaveHold, Slot: task.Slot, ID: task.Hold}
	var leaving sync.WaitGroup
	leave := sync.OnceFunc(func() {
		// An error changes nothing, because holds expire.
		leaving.Go(func() { s.cfg.Execute(s.ctx, router.Batch{Calls: []router.Call{{Operation: step.Operation()}}}) })
	})
	task.Captured = leave
	return func() {
		leave()
		leaving.Wait()
	}
}
