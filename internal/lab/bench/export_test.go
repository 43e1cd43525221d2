package bench

import (
	"context"
	"testing"
	"time"
)

// AddLatency makes each round take that long, until the test ends. A server outside the test's bubble takes no virtual
// time by itself.
func AddLatency(t *testing.T, latency time.Duration) {
	executeRound = func(w *worker, ctx context.Context, fresh int) {
		time.Sleep(latency) // virtual time
		w.round(ctx, fresh)
	}
	t.Cleanup(func() { executeRound = (*worker).round })
}
