package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// maxSilence is how long a node may leave all its requests unanswered before it is suspected. It is well below the time
// that the cluster needs to replace a leader that hangs. A wrong suspicion only costs a probe.
const maxSilence = 250 * time.Millisecond

// rank orders nodes by their health. Where several nodes will do, the client takes one of the lowest rank.
type rank int

const (
	rankHealthy  rank = iota
	rankDegraded      // it answers, but does not reach the leaders of all slots, as during a network partition
	rankSuspect       // a connection has failed or hangs, and the node has not answered since
)

// health is the failure detector for one node. It does not depend on the deadlines of calls, which may all be shorter
// than any timeout of the client.
//
// A node becomes suspect when a connection fails, or after maxSilence without an answer. Any answer clears that. Calls
// avoid a suspect node, so the answer usually belongs to a probe, which runs in the background.
type health struct {
	// sendProbe makes one round trip to the node. It must end by itself.
	sendProbe func()

	suspect  atomic.Bool // stored under mu
	degraded atomic.Bool

	mu struct {
		sync.Mutex
		silentSince time.Time   // when the first request after the last answer began; zero if there is none
		timer       *time.Timer // calls checkSilence; nil unless it is pending
		probing     bool
		verdict     chan struct{} // closed by the next answer, or when the probe ends; nil unless a probe runs
	}
}

func (h *health) rank() rank {
	switch {
	case h.suspect.Load():
		return rankSuspect
	case h.degraded.Load():
		return rankDegraded
	}
	return rankHealthy
}

// expectAnswer records that a request begins.
func (h *health) expectAnswer() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.mu.silentSince.IsZero() {
		return
	}
	h.mu.silentSince = time.Now()
	// Answers do not stop the timer, so a busy client starts only one for each maxSilence.
	if h.mu.timer == nil {
		h.mu.timer = time.AfterFunc(maxSilence, h.checkSilence)
	}
}

// checkSilence suspects and probes the node if it has been silent for maxSilence.
func (h *health) checkSilence() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.mu.silentSince.IsZero() {
		h.mu.timer = nil
		return
	}
	if left := maxSilence - time.Since(h.mu.silentSince); left > 0 {
		h.mu.timer.Reset(left)
		return
	}
	h.mu.timer = nil
	h.suspect.Store(true)
	h.probeLocked()
}

// recordAnswer records that the node has answered a request, even if with an error.
func (h *health) recordAnswer() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.silentSince = time.Time{}
	if h.suspect.Load() {
		h.suspect.Store(false)
	}
	h.announceLocked()
}

// recordFailure records that a connection to the node could not be made, or has broken.
func (h *health) recordFailure() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.suspect.Store(true)
}

// probe starts a probe unless one is running. The channel is closed once the node has answered any request, or the
// probe has failed.
func (h *health) probe() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.probeLocked()
	if h.mu.verdict == nil {
		h.mu.verdict = make(chan struct{})
	}
	return h.mu.verdict
}

func (h *health) probeLocked() {
	if h.mu.probing {
		return
	}
	h.mu.probing = true
	go func() {
		h.sendProbe()
		h.mu.Lock()
		defer h.mu.Unlock()
		h.mu.probing = false
		h.announceLocked()
	}()
}

// announceLocked wakes the callers of [health.probe].
func (h *health) announceLocked() {
	if h.mu.verdict != nil {
		close(h.mu.verdict)
		h.mu.verdict = nil
	}
}

// healthiest returns the first node of the lowest rank among count addresses, which it tries in a circle from start.
func (c *Client) healthiest(count, start int, addr func(int) string) *node {
	best := c.node(addr(start))
	for i := 1; i < count && best.health.rank() != rankHealthy; i++ {
		n := c.node(addr((start + i) % count))
		if n.health.rank() < best.health.rank() {
			best = n
		}
	}
	return best
}

// awaitSuspect holds a batch back from a suspect node while a probe checks that node. An attempt that hangs there would
// use up the time of its calls, and leave their writes in doubt. Meanwhile it follows the map, which soon names new
// leaders if the node has really failed.
//
// It reports whether to send the batch now. Otherwise the calls are left for the next round, or ctx has ended. The
// batch is also sent after a failed probe, so that a suspicion never keeps calls from a node that is merely slow.
func (e *execution) awaitSuspect(ctx context.Context, b *nodeBatch) (send bool) {
	verdict := b.node.health.probe()
	for {
		// The channel is taken before the routes are read, so that no refresh is missed.
		refreshed, _ := e.client.refresh()
		if e.hasBetterNode(b) {
			return false
		}
		if send || !b.node.health.suspect.Load() {
			return true
		}
		select {
		case <-verdict:
			send = true
		case <-refreshed:
		case <-time.After(minRefresh):
		case <-ctx.Done():
			e.failAll(b, b.calls, b.node.unsent("wait for an answer from", causeOf(ctx)))
			return false
		}
	}
}

// hasBetterNode reports whether the latest routes send a call of the batch to another node that is not suspect. Going
// from one suspect node to another would only bypass the pauses between attempts.
func (e *execution) hasBetterNode(b *nodeBatch) bool {
	latest := e.client.routes.Load()
	return slices.ContainsFunc(b.calls, func(k *call) bool {
		n := e.chooseNode(latest, k)
		return n != b.node && !n.health.suspect.Load()
	})
}
