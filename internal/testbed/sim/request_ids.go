package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv/internal/base/requestid"
)

const (
	// sequencedShare of the clients use sequences of request ids, as the Go client does. The others choose their own.
	sequencedShare = 0.6
	// lateShare of the acknowledged requests have one more attempt, which was held up on its way to a node for up to
	// maxAttemptDelay.
	lateShare       = 0.1
	maxAttemptDelay = 2 * time.Second
)

// requestIDs gives request ids to the writes of one client.
type requestIDs struct {
	cluster *Cluster
	client  int
	rng     *rand.Rand
	pool    *requestid.Pool // nil if the client uses ordinary ids
	held    map[string]requestid.ID
	issued  int
}

func newRequestIDs(c *Cluster, client int) *requestIDs {
	r := &requestIDs{cluster: c, client: client, rng: newRand(c.opts.Seed, fmt.Sprintf("ids of client %d", client))}
	if chance(r.rng, sequencedShare) {
		r.pool, r.held = requestid.NewPool(fmt.Sprintf("client %08d:", client)), make(map[string]requestid.ID)
	}
	return r
}

// next returns the id for a new request.
func (r *requestIDs) next() string {
	if r.pool == nil {
		r.issued++
		return fmt.Sprintf("client %d, request %d", r.client, r.issued)
	}
	id := r.pool.Acquire()
	r.held[id.String()] = id
	return id.String()
}

// release must be called when the outcome of a request is known.
func (r *requestIDs) release(id string) {
	if held, ok := r.held[id]; ok {
		delete(r.held, id)
		r.pool.Release(held)
	}
}

// delayAttempt sometimes delivers one more attempt of an acknowledged request, usually after later requests of the
// client. It must have no effect. It is sent no later than until, when the client would have stopped retrying.
func (r *requestIDs) delayAttempt(until time.Duration, send func(*Node)) {
	c := r.cluster
	delay := between(r.rng, time.Millisecond, maxAttemptDelay)
	if !chance(r.rng, lateShare) || c.queue.now+delay >= until {
		return
	}
	c.after(delay, kindClient, uint64(r.client), func() {
		if n := c.anyNode(r.rng); n != nil {
			send(n)
		}
	})
}
