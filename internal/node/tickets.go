package node

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv"
)

// readLeases has the read leases of a node's replicas. The cores store them, and readers look them up.
type tickets struct {
	places places[atomic.Pointer[replica.Ticket]]

	// reading is held for reading while a goroutine reads the engine outside the cores. close waits for it, so that the
	// engine stays open meanwhile.
	reading sync.RWMutex
	closed  atomic.Bool // all read leases are invalid for good
}

// Put stores the current read lease of a shard. It implements [replica.ReadLeases].
func (t *tickets) Put(shard katakv.ShardID, ticket *replica.Ticket) { t.places.of(shard).Store(ticket) }

// ReadLease returns the current read lease of a shard, or nil. It implements [router.ReadLeases].
func (t *tickets) Ticket(shard katakv.ShardID) *replica.Ticket {
	place := t.places.find(shard)
	if place == nil || t.closed.Load() {
		return nil
	}
	return place.Load()
}

// close invalidates all read leases, and waits for the reads that are under way.
func (t *tickets) close() {
	t.closed.Store(true)
	t.reading.Lock()
	defer t.reading.Unlock()
}

// read answers a batch of strong reads on the caller's goroutine if the read leases allow that. Else it returns false,
// and the batch is unchanged; what it needs from the disk was read ahead. wall must have been read after it arrived.
func (n *Node) read(batch *router.Batch, w *waiter, wall time.Time) (answered bool) {
	m := n.backend.Load()
	if m == nil {
		return false
	}
	defer panics.Recover("local read", func() {
		batch.Refuse(kv.ErrPanicked)
		answered = true
	})
	m.tickets.reading.RLock()
	defer m.tickets.reading.RUnlock()
	n.readAhead(m, batch)
	now := replica.Time{Monotonic: clock.BootAt(wall), Wall: wall.UnixMilli()}
	if n.cfg.LoadTime != 0 {
		now.Wall = 0
	}
	r := w.reading
	if !r.Begin(batch, n.Topology(), m.tickets, now.Monotonic, *n.promises.Load()) {
		return false
	}
	w.prefetch(m, batch.Calls)
	r.Read(m.engine, now)
	if !r.End(n.Topology().Self, m.tickets) {
		return false
	}
	n.survey.countTicketReads(batch.Calls)
	return true
}

// Read answers a peer's reads on the goroutine that has received them if the read leases allow that.
func (h host) Read(from katakv.NodeID, f *wire.Forward) bool {
	batch := router.ForwardedReads(f)
	if batch == nil {
		return false
	}
	w := waiters.Get().(*waiter)
	defer waiters.Put(w)
	if !h.read(batch, w, clock.Wall()) {
		return false
	}
	answer, ok := router.AnswerForward(from, f, batch)
	if ok {
		h.machine.Reply(answer)
	}
	return ok
}
