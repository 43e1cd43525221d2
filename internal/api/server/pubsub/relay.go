package pubsub

import (
	"crypto/rand"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/activity"
)

// The target of a REDIRECT may be on another node. Keys are still tracked where they are read, and a relay takes the
// invalidations to the target's node, one batch at a time.
//
// In Redis, the failure of the server also disconnects the target, and so makes its client drop the cache. Here the
// target may outlive the tracking connection's node. So it gets an invalidation of all keys if some may be missing:
//
//	a batch is not acknowledged, or the queue is full    with the next batch
//	a tracking connection closes                         with the next batch
//	no batch arrives for relayLease                      from the target's own node
//
// A relay that cannot reach the target's node closes its tracking connections. It does so before the lease ends, so
// that the last invalidation also covers the last reads.

const (
	// relayHeartbeat is the longest pause between two batches.
	relayHeartbeat = 500 * time.Millisecond
	// relayTimeout is how long a batch waits for its acknowledgment.
	relayTimeout = time.Second
	// relayPatience is how long a relay retries. If the target's node has failed, its client has this long to name
	// another target.
	relayPatience = 2 * time.Second
	// relayLease exceeds the longest time from an acknowledged batch until the relay gives up.
	relayLease = relayPatience + 2*relayTimeout
	// maxRelayedBytes bounds the keys that wait for one node, and so the delay that a batch causes to other messages.
	maxRelayedBytes = 4 << 20
	// relayedKeyBytes is about the memory for a waiting key besides its name.
	relayedKeyBytes = 48
)

// relayBatch and relayAck are the bodies of [activity.QueryRedirects].
type (
	relayBatch struct {
		Kind activity.QueryKind
		// Session identifies the lease. It changes after a batch was lost, so the previous lease expires.
		Session string
		// Targets are the ids of all clients that the relay still serves.
		Targets       []uint64
		Invalidations []invalidation
	}
	relayAck struct {
		// Gone are the targets that have disconnected.
		Gone []uint64
	}
	invalidation struct {
		Target uint64
		Keys   []string // nil: all
	}
)

// relays has the relays of a port that have trackers, by the node of their targets.
type relays struct {
	mu     sync.Mutex // a leaf lock, which also guards the state of each relay
	byNode map[katakv.NodeID]*relay
}

// relay sends the invalidations of a port's trackers to one other node.
type relay struct {
	port *Port
	node katakv.NodeID
	wake chan struct{}

	trackers map[*tracker]struct{}
	queue    []invalidation
	bytes    int
	// flushes are the targets that get an invalidation of all keys after the queue.
	flushes map[uint64]struct{}
	// sent is closed once the next batch was acknowledged or has timed out.
	sent chan struct{}
}

// attach adds a tracker to the relay for its target's node, and starts that relay if necessary. It waits for one batch,
// which begins the lease.
func (p *Port) attach(t *tracker) {
	p.relays.mu.Lock()
	r := p.relays.byNode[t.node]
	isNew := r == nil
	if isNew {
		r = &relay{
			port: p, node: t.node, wake: make(chan struct{}, 1), trackers: map[*tracker]struct{}{},
			flushes: map[uint64]struct{}{}, sent: make(chan struct{}),
		}
		if p.relays.byNode == nil {
			p.relays.byNode = make(map[katakv.NodeID]*relay)
		}
		p.relays.byNode[t.node] = r
	}
	t.relay = r
	r.trackers[t] = struct{}{}
	sent := r.sent
	p.relays.mu.Unlock()
	if isNew {
		p.Group.Go(r.run)
	}
	r.wakeUp()
	<-sent
}

func (r *relay) detach(t *tracker) {
	r.port.relays.mu.Lock()
	defer r.port.relays.mu.Unlock()
	delete(r.trackers, t)
	r.wakeUp()
}

func (r *relay) wakeUp() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// push queues an invalidation without blocking. It returns false if the tracker's target has disconnected.
func (r *relay) push(t *tracker, keys []string) bool {
	r.port.relays.mu.Lock()
	defer r.port.relays.mu.Unlock()
	if _, attached := r.trackers[t]; !attached {
		return false
	}
	size := 0
	for _, key := range keys {
		size += len(key) + relayedKeyBytes
	}
	if keys == nil || r.bytes+size > maxRelayedBytes {
		r.flushes[t.redirect] = struct{}{}
	} else {
		r.queue = append(r.queue, invalidation{t.redirect, slices.Clone(keys)})
		r.bytes += size
	}
	r.wakeUp()
	return true
}

// run sends batches until the relay has no trackers.
func (r *relay) run() {
	ctx, session, confirmed := r.port.Context, rand.Text(), clock.Monotonic()
	for {
		batch, sent := r.take()
		batch.Session = session
		began := clock.Monotonic()
		ack := activity.Ask[relayAck](ctx, r.port.Activity, r.node, batch, relayTimeout)
		close(sent)
		switch {
		case len(batch.Targets) == 0:
			return
		case ack != nil:
			confirmed = began
			r.dropGone(ack.Gone)
			clock.SleepUnless(r.wake, relayHeartbeat)
		case ctx.Err() == nil && clock.Monotonic()-confirmed < relayPatience:
			session = rand.Text()
			r.flushAll()
			clock.SleepUnless(r.wake, relayHeartbeat)
		default:
			r.closeTrackers()
		}
	}
}

// take returns the next batch, and the channel to close after it. A batch without targets is the relay's last one.
func (r *relay) take() (batch *relayBatch, sent chan struct{}) {
	r.port.relays.mu.Lock()
	defer r.port.relays.mu.Unlock()
	batch = &relayBatch{Kind: activity.QueryRedirects, Invalidations: r.queue}
	for target := range r.flushes {
		batch.Invalidations = append(batch.Invalidations, invalidation{Target: target})
	}
	for t := range r.trackers {
		batch.Targets = append(batch.Targets, t.redirect)
	}
	slices.Sort(batch.Targets)
	batch.Targets = slices.Compact(batch.Targets)
	if len(batch.Targets) == 0 {
		delete(r.port.relays.byNode, r.node)
	}
	sent = r.sent
	r.queue, r.bytes, r.sent = nil, 0, make(chan struct{})
	clear(r.flushes)
	return batch, sent
}

func (r *relay) flushAll() {
	r.port.relays.mu.Lock()
	defer r.port.relays.mu.Unlock()
	for t := range r.trackers {
		r.flushes[t.redirect] = struct{}{}
	}
}

// dropGone detaches the trackers whose targets have disconnected, and notifies their clients.
func (r *relay) dropGone(targets []uint64) {
	if len(targets) == 0 {
		return
	}
	for _, t := range r.attached() {
		if slices.Contains(targets, t.redirect) {
			r.detach(t)
			t.reportBroken()
		}
	}
}

// closeTrackers closes the tracking connections, whose reads would be cached without invalidations.
func (r *relay) closeTrackers() {
	for _, t := range r.attached() {
		t.own.closeFor(errUnreachableTarget)
		r.push(t, nil)
		r.detach(t)
	}
}

func (r *relay) attached() []*tracker {
	r.port.relays.mu.Lock()
	defer r.port.relays.mu.Unlock()
	return slices.Collect(maps.Keys(r.trackers))
}
