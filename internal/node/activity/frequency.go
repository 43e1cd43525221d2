package activity

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// frequencyLife is how long the cluster's access counts are cached: redis-cli --hotkeys asks for every key.
const frequencyLife = time.Second

type frequencies struct {
	mu      sync.Mutex // held while the nodes are queried, so that callers share one query
	uses    map[key]int64
	expires time.Duration
}

// Frequency answers OBJECT FREQ: it estimates Redis's logarithmic LFU counter of a key from all nodes' samples of the
// last minutes. It is zero for a key that is not among the hottest. The samples are cached for frequencyLife, because
// redis-cli --hotkeys asks for every key.
func (h *Hub) Frequency(ctx context.Context, db uint8, name []byte) int64 {
	f := &h.frequencies
	f.mu.Lock()
	defer f.mu.Unlock()
	if clock.Monotonic() >= f.expires {
		responses, _ := h.gather(ctx, Cluster, query{Kind: queryKeyHistory})
		f.uses, f.expires = make(map[key]int64), clock.Monotonic()+frequencyLife
		for _, r := range responses {
			for _, k := range r.KeyHistory {
				f.uses[k.Key] += k.Weight
			}
		}
	}
	uses := f.uses[newKey(db, name)]
	if uses == 0 {
		return 0
	}
	// Redis's counter starts at 5, and its i-th increment takes 10i uses on average. So n increments take about 5n²
	// uses.
	return min(5+int64(math.Sqrt(float64(uses)/5)), math.MaxUint8)
}
