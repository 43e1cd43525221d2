package client

import (
	"context"
	crand "crypto/rand"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/backoff"
)

// retryDelays are the pauses between attempts. A new leader is usually elected within a fraction of a second, and
// retries must not overload a cluster that is down.
var retryDelays = backoff.Exponential{First: 4 * time.Millisecond, Max: 500 * time.Millisecond}

// maxRedirects is how many redirects in a row are followed without a pause: one to the leader, and one more if the
// leader has just changed. Nodes that redirect to each other need time to agree.
const maxRedirects = 2

// lockedRand is the client's source of random numbers, for jitter and the choice of nodes.
type lockedRand struct {
	mu sync.Mutex
	r  *rand.Rand
}

func newLockedRand() *lockedRand {
	var seed [32]byte
	_, _ = crand.Read(seed[:]) // never fails
	return &lockedRand{r: rand.New(rand.NewChaCha8(seed))}
}

func (d *lockedRand) below(n int) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.r.IntN(n)
}

// jitter returns a random duration from half of pause to pause, so that clients that failed together retry at different
// times.
func (d *lockedRand) jitter(pause time.Duration) time.Duration {
	return pause/2 + time.Duration(d.below(int(pause/2)+1))
}

// sleep waits for pause, with jitter. It returns an error if ctx ends or the client is closed meanwhile.
func (c *Client) sleep(ctx context.Context, pause time.Duration) error {
	timer := time.NewTimer(c.random.jitter(pause))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return causeOf(ctx)
	case <-c.lifetime.Done():
		return ErrClosed
	}
}
