package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// readLeases holds the read leases that a node's replicas have published since the node started, and the reads in
// progress that rely on them.
type readLeases struct {
	published  map[katakv.ShardID]*replica.ReadLease
	rng        *rand.Rand
	unfinished []*leaseRead
}

func newReadLeases(n *Node) *readLeases {
	return &readLeases{
		published: make(map[katakv.ShardID]*replica.ReadLease),
		// The text seeds the generator: changing it changes the run of every seed.
		rng: newRand(n.cluster.opts.Seed, fmt.Sprintf("tickets of %v in life %d", n.id, n.life)),
	}
}

// Put implements [replica.ReadLeases]. In a real node, a lease read runs in parallel with the core. So Put lets some
// unfinished reads continue in the middle of a pass: after the commit to the engine, and before the next read lease is
// published.
func (t *readLeases) Put(shard katakv.ShardID, lease *replica.ReadLease) {
	if lease != nil {
		for _, r := range t.unfinished {
			if chance(t.rng, midPassChance) {
				r.read()
				r.end() // the caller gets the result later
			}
		}
	}
	t.published[shard] = lease
}

// ReadLease implements [router.ReadLeases].
func (t *readLeases) ReadLease(shard katakv.ShardID) *replica.ReadLease { return t.published[shard] }

const (
	// midPassChance is how often a lease read continues in the middle of a pass.
	midPassChance = 0.2
	// uninterruptedShare is how often the three steps of a lease read follow one another without a gap.
	uninterruptedShare = 0.5
	// longestReadGap is the longest time between two steps of a lease read, as if its thread was not scheduled.
	longestReadGap = 2 * time.Millisecond
)

// leaseRead is a batch of strong reads, from a client or forwarded by a peer, that is answered under read leases and
// bypasses the router. It has three steps, between which other events may run: [router.LocalRead.Begin] checks the
// leases, read reads the engine, and end checks the leases again.
type leaseRead struct {
	router.LocalRead
	node               *Node
	began              time.Duration // in true time
	wasRead, ended, ok bool
	by                 *placement.Map // the core's map when the read ended
	// shards are the shards of the calls, applied the indexes of their states when they were read.
	shards  []katakv.ShardID
	applied []katakv.Index
}

// read is the second step: it reads the engine.
func (r *leaseRead) read() {
	if !r.wasRead {
		r.wasRead = true
		r.Read(r.node.disk.engine, r.node.time())
		for _, shard := range r.shards {
			// zero if the replica is gone; then end rejects the read
			meta, _ := layout.ReadMeta(r.node.disk.engine, shard)
			r.applied = append(r.applied, meta.Applied)
		}
	}
}

// end is the third step: it checks the read leases again, and reports whether the result is valid.
func (r *leaseRead) end() bool {
	if !r.ended {
		r.ended, r.ok, r.by = true, r.End(r.node.id, r.node.readLeases), r.node.coreMap
	}
	return r.ok
}

// answered passes an answered batch to the witness, and checks that each reply names the index at which it was read.
func (r *leaseRead) answered(b *router.Batch) {
	r.node.answers++
	r.node.countLeaseReads(b.Calls)
	n, w := r.node, r.node.cluster.witness
	for i, at := range r.applied {
		served := b.Calls[i].Served
		if at != served.Index {
			w.report(fmt.Errorf("%v answers for %v at index %d what it read at %d",
				n.id, served.Shard, served.Index, at))
		}
		w.checkNotQuarantined(n, r.by, served.Shard)
		w.readAnswered(n, served.Shard, served.Index, n.cluster.queue.now-r.began)
	}
}

// Read implements [reactor.Host]: it answers a peer's reads under read leases, without a core. It returns false if the
// leases do not allow that.
func (h host) Read(from katakv.NodeID, f *wire.Forward) bool {
	b := router.ForwardedReads(f)
	if b == nil {
		return false
	}
	forward := func() { h.reactor.Forward(from, f) }
	return h.readWithLeases(b, func() {
		if answer, ok := router.AnswerForward(from, f, b); ok {
			h.reactor.Reply(answer)
		} else {
			forward()
		}
	}, forward)
}

// readClientBatch tries to answer a client's batch under read leases. It returns false if the router must answer it.
func (n *Node) readClientBatch(b *router.Batch, done func()) bool {
	return n.readWithLeases(b, done, func() { n.route(b, done) })
}

// readWithLeases starts to answer a batch under read leases, and returns false if they do not allow it. Otherwise it
// calls one function, now or in a later event: done if the result is valid, instead if the batch must be routed after
// all.
func (n *Node) readWithLeases(b *router.Batch, done, instead func()) bool {
	t := n.readLeases
	r := &leaseRead{node: n, began: n.cluster.queue.now}
	if !r.Begin(b, n.router.Topology(), t, n.now(), n.grants) {
		return false
	}
	for i := range b.Calls {
		shard, _ := n.router.Topology().ShardAt(b.Calls[i].Operation.Slot())
		r.shards = append(r.shards, shard.ID)
	}
	end := func() {
		if r.end() {
			r.answered(b)
			done()
		} else {
			instead()
		}
	}
	if chance(t.rng, uninterruptedShare) {
		r.read()
		end()
		return true
	}
	t.unfinished = append(t.unfinished, r)
	n.after(between(t.rng, 0, longestReadGap), kindRead, func() {
		r.read()
		n.after(between(t.rng, 0, longestReadGap), kindRead, func() {
			t.finished(r)
			end()
		})
	})
	return true
}

func (t *readLeases) finished(r *leaseRead) {
	for i := range t.unfinished {
		if t.unfinished[i] == r {
			t.unfinished = append(t.unfinished[:i], t.unfinished[i+1:]...)
			return
		}
	}
}
