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
type readLeases struct {
	byShard shardMap[atomic.Pointer[replica.ReadLease]]

	// reading is held for reading while a goroutine reads the engine outside the cores. close waits for it, so that the
	// engine stays open meanwhile.
	reading sync.RWMutex
	closed  atomic.Bool // all read leases are invalid for good
}

// Put stores the current read lease of a shard. It implements [replica.ReadLeases].
func (t *readLeases) Put(shard katakv.ShardID, lease *replica.ReadLease) {
	t.byShard.of(shard).Store(lease)
}

// ReadLease returns the current read lease of a shard, or nil. It implements [router.ReadLeases].
func (t *readLeases) ReadLease(shard katakv.ShardID) *replica.ReadLease {
	place := t.byShard.find(shard)
	if place == nil || t.closed.Load() {
		return nil
	}
	return place.Load()
}

// close invalidates all read leases, and waits for the reads that are under way.
func (t *readLeases) close() {
	// The flag comes first: a reader that gets the lock afterwards finds no read lease, and does not read the engine.
	t.closed.Store(true)
	t.reading.Lock()
	defer t.reading.Unlock()
}

// read is the fast path of strong reads: it answers a batch from the engine on the caller's goroutine, without the
// router and the cores. That needs an unexpired read lease for the shard of every call, so this node must lead them
// all. Otherwise, or if a call writes, read returns false and leaves the batch unchanged for the router.
//
// wall is the wall clock, read after the batch arrived. w provides reusable buffers.
func (n *Node) read(batch *router.Batch, w *waiter, wall time.Time) (answered bool) {
	m := n.backend.Load()
	if m == nil {
		return false
	}
	// A panic in a read command fails only this batch.
	defer panics.Recover("local read", func() {
		batch.Refuse(kv.ErrPanicked)
		answered = true
	})
	// The lock keeps the engine open. It does not exclude the cores, which keep applying entries during the read.
	m.readLeases.reading.RLock()
	defer m.readLeases.reading.RUnlock()
	ahead := m.loader.NewLoan()
	defer ahead.Repay()
	reader := m.readerFor(batch, n.Topology(), ahead)
	// Leases expire by the boot clock, which BootAt derives from the reading that the caller has made anyway. Any time
	// after the batch's arrival will do: a lease that was valid then proves that no other leader had acknowledged a
	// write before the batch arrived. A time from before the arrival would not.
	now := replica.Time{Monotonic: clock.BootAt(wall), Wall: wall.UnixMilli()}
	if n.cfg.LoadTime != 0 {
		now.Wall = 0 // nothing expires while Redis's files are loaded
	}
	// The read is optimistic, as under a seqlock. Begin loads each shard's read lease and checks its expiry, and End
	// checks that the same ones are still published. A core withdraws the read lease before it changes the shard, so
	// success means that all replies come from one applied index of each shard. Otherwise they may mix two states, and
	// are discarded.
	r := w.reading
	if !r.Begin(batch, n.Topology(), m.readLeases, now.Monotonic, *n.grants.Load()) {
		return false
	}
	w.prefetch(m, batch.Calls)
	r.Lender = w.loanFor(batch)
	r.Ahead = nil
	if !batch.FromPeer() { // a wait would hold up the peer's connection
		w.subkeys.of, r.Ahead = m, &w.subkeys
		defer w.subkeys.repay()
	}
	r.Read(reader, now)
	if !r.End(n.Topology().Self, m.readLeases) {
		return false
	}
	n.survey.countLeaseReads(batch.Calls)
	return true
}

// Read is the fast path for strong reads that a peer has forwarded: it answers them under read leases, on the
// transport's goroutine; see [Node.read]. It returns false if the router must handle them instead.
func (h host) Read(from katakv.NodeID, f *wire.Forward) bool {
	batch := router.ForwardedReads(f)
	if batch == nil {
		return false
	}
	w := h.newWaiter()
	defer w.release()
	if !h.read(batch, w, clock.Wall()) {
		return false
	}
	answer, ok := router.AnswerForward(from, f, batch)
	if ok {
		h.reactor.Reply(answer)
	}
	return ok
}
