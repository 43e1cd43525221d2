package sim

import (
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/kv/dbsize"
	"github.com/katakv/katakv/internal/store/kv/inventory"
	"github.com/katakv/katakv/internal/store/kv/layout"
	"github.com/katakv/katakv/internal/store/raftlog"
)

// host implements [reactor.Host] and [reactor.Core] for a simulated node, which has one core. It shows all effects to
// the witness.
type host struct{ *Node }

// Cores returns the node's core.
func (h host) Cores() []reactor.Core { return []reactor.Core{h} }

// Monotonic reads the node's clock.
func (h host) Monotonic() time.Duration { return h.now() }

// Boot returns the same clock.
func (h host) Boot() time.Duration { return h.now() }

// Time returns all clocks.
func (h host) Time() replica.Time { return h.time() }

// Send passes a message to the network.
func (h host) Send(to katakv.NodeID, message wire.Message) bool {
	w := h.cluster.witness
	switch msg := message.(type) {
	case *wire.ProbeAnswer:
		if w.leases.probeAnswered(h.Node, msg) {
			// Runs in the next pass, in which the core learns of the grant series as well.
			h.tellCore(func(*core.Core) { w.leases.seriesBegan(h.Node, msg.Series) })
		}
	case *wire.Gossip:
		w.leadershipClaimed(h.Node, msg.Leading)
	}
	h.cluster.network.send(h.id, to, message)
	return true
}

// Chunk receives a chunk of a snapshot.
func (h host) Chunk(from katakv.NodeID, chunk *wire.SnapshotChunk) { h.receiveChunk(from, chunk) }

// Queried answers the sender of a snapshot.
func (h host) Queried(from katakv.NodeID, query *wire.SnapshotQuery) {
	h.answerQuery(streamKey{from, query.Stream})
}

// Acknowledged receives the progress of a snapshot stream from its receiver.
func (h host) Acknowledged(from katakv.NodeID, ack *wire.SnapshotAck) {
	h.snapshotAcknowledged(from, ack)
}

// Answer calls the function that waits for a batch.
func (host) Answer(batch *router.Batch) { batch.Caller.(func())() }

// Publish shows the witness the leaders that the router knows.
func (h host) Publish(*router.Topology) { h.cluster.witness.leadersPublished(h.Node) }

// Topology returns the router's view.
func (h host) Topology() *router.Topology { return h.router.Topology() }

// Answered returns how many requests the node's replicas have answered.
func (h host) Answered() uint64 { return h.answers }

// SetGrants stores the lease grants of the other nodes.
func (h host) SetGrants(grants map[katakv.NodeID]replica.Grant) { h.grants = grants }

// Grants returns the stored lease grants.
func (h host) Grants() map[katakv.NodeID]replica.Grant { return h.grants }

// ClockChanged logs a step of the wall clock.
func (h host) ClockChanged(change reactor.ClockChange) {
	h.cluster.logf("the clock of %v: %+v", h.id, change)
}

// Judged logs that the failure detector suspects a node.
func (h host) Judged(v liveness.Verdict) {
	if v.Suspect {
		h.cluster.logf("%v suspects %v", h.id, v.Node)
	}
}

// Adopt decodes a cluster map and adopts it.
func (h host) Adopt(encoded []byte) {
	m, err := placement.Decode(encoded)
	if err != nil {
		h.cluster.fail(fmt.Errorf("%v: %w", h.id, err))
		return
	}
	h.AdoptMap(m)
}

// AdoptMap switches to a newer cluster map in the order of a real node: the map is on disk before the cores get it, and
// the router comes last.
func (h host) AdoptMap(m *placement.Map) {
	n := h.Node
	n.adoptLater(func() {
		if m.Epoch <= n.savedMap.Epoch {
			return
		}
		n.savedMap = m
		n.reactor.SetMap(m)
		n.tellCore(func(*core.Core) { n.coreMap = m })
		n.cluster.witness.mapAdopted(n)
		n.adoptLater(func() {
			if m.Epoch > n.router.Topology().Map.Epoch {
				n.reactor.ApplyMap(n.id, m)
				n.controlSoon()
			}
		})
	})
}

// adoptLater runs the next step of an adoption, after a delay of up to Options.MapDelay.
func (n *Node) adoptLater(step func()) {
	if c := n.cluster; c.opts.MapDelay > 0 {
		n.after(between(c.rng, 0, c.opts.MapDelay), kindMap, step)
		return
	}
	step()
}

// Own returns the part of the node's gossip that the reactor does not know.
func (h host) Own() wire.Gossip {
	return wire.Gossip{
		Stopping: h.stopping, Measured: h.measured, DiskNearlyFull: h.disk.nearlyFull, Clients: h.clientLoad.gossip,
		Reindexing: h.reindexing(), Indexes: h.indexGossip(), DiskReserve: h.disk.reserve,
	}
}

// Put queues an event for the next pass.
func (h host) Put(e reactor.Event) bool {
	if len(h.events) == 0 {
		h.oldestEvent = h.now()
	}
	h.events = append(h.events, e)
	h.Wake()
	return true
}

// PutLater puts an event after a time by the node's clock.
func (h host) PutLater(after time.Duration, e reactor.Event) {
	h.after(h.clock.takes(after), kindPass, func() { h.Put(e) })
}

// Busy returns false: large commands take no simulated time.
func (h host) Busy() bool { return false }

// WaitingSince returns when the oldest waiting event arrived, 0 if none waits.
func (h host) WaitingSince() time.Duration {
	if len(h.events) == 0 {
		return 0
	}
	return h.oldestEvent
}

// tellCore runs a function on the core in the next pass.
func (n *Node) tellCore(f func(*core.Core)) {
	host{n}.Put(reactor.Event{Do: func(c *core.Core) error { f(c); return nil }})
}

// Submit queues requests for the next pass.
func (h host) Submit(requests []*replica.Request) {
	for _, r := range requests {
		h.cluster.witness.submitted(h.Node, r)
		h.Put(reactor.Event{Request: r})
	}
}

// Wake schedules a pass, unless one is scheduled already.
func (h host) Wake() {
	n := h.Node
	if n.passing {
		return
	}
	n.passing = true
	n.after(n.passDelay, kindPass, func() {
		n.passing = false
		n.runPass()
	})
}

// runPass lets the core process all waiting events.
func (n *Node) runPass() {
	events := n.events
	n.events = nil
	if err := n.reactor.RunPass(host{n}, n.core, events); err != nil {
		n.cluster.fail(fmt.Errorf("%v: %w", n.id, err))
		return
	}
	if n.observeSoon {
		n.observeSoon = false
		n.cluster.witness.observe(n)
	}
}

// Passed handles the effects of a pass and shows them to the witness.
func (h host) Passed(fx core.Effects) {
	h.passUpdates = h.cluster.witness.passed(h.Node, &fx)
	h.cluster.network.catchUps.passed(h.Node, &fx)
	h.cluster.network.failovers.passed(h.Node, &fx)
	h.cluster.evicting.recordSizes(h.id, fx.Sizes)
	h.completed(fx.Completions)
	h.reportsMade(fx.Written)
	h.audited(&fx)
}

// Write queues a batch for the log.
func (h host) Write(batch *raftlog.Batch, seq uint64) {
	h.waiting = append(h.waiting, pendingBatch{batch: batch, seq: seq, updates: h.passUpdates})
	h.write()
}

// Stream sends a snapshot.
func (h host) Stream(s core.SnapshotSend) { h.sendSnapshot(s) }

// RunLongRead answers a long read at once: its view of the engine does not change. A search has no view yet.
func (h host) RunLongRead(c *replica.LongRead) {
	if c.Request().Searches() {
		h.search.answerLater(c)
		return
	}
	done := c.Answer(func() bool { return true })
	if c.NeedsLeader() {
		h.Put(reactor.Event{Request: done.Request})
		return
	}
	h.reactor.Answered(nil, []replica.Completion{done})
}

// Measure counts what databases hold after a random delay, so that writes come between.
func (h host) Measure(m *dbsize.Measure) {
	measured, err := m.Run(func() bool { return true })
	h.cluster.fail(err)
	h.after(between(h.cluster.rng, 0, 10*h.cluster.opts.Disk.MaxSync), kindMeasure, func() {
		h.tellCore(func(c *core.Core) { c.Measured(measured) })
	})
}

// Stalled reports whether the current sync has taken longer than limit.
func (h host) Stalled(limit time.Duration) bool { return h.writing && h.now()-h.syncBegan > limit }

// Do executes background work, such as the installation of a snapshot, after a random delay.
func (h host) Do(w *reactor.Work) {
	n, c := h.Node, h.cluster
	takes := between(c.rng, c.opts.Disk.MinSync, 10*c.opts.Disk.MaxSync)
	if w.Install != nil {
		c.timedReads.snapshotInstalling(n, w.Install.Shard, takes+c.opts.Disk.MaxSync)
	}
	for _, gone := range w.Destroyed {
		c.logf("%v destroys %v of %v", n.id, gone.Replica, gone.Shard)
	}
	n.after(takes, kindInstall, func() {
		if n.crashIfAt(crashBeforeSync) {
			return
		}
		if err := w.Run(n.disk.engine); err != nil {
			n.diskFailed(err)
			return
		}
		n.workDurable(w)
		if n.crashIfAt(crashAfterSync) {
			return
		}
		// The core learns of it later. Until then, passes run on a state of the engine that the core does not know.
		n.after(between(c.rng, 0, c.opts.Disk.MaxSync), kindInstall, func() {
			if w.Install != nil {
				n.tellCore(func(*core.Core) { delete(n.replaced, w.Install.Shard) })
			}
			n.reactor.Finished(h, w)
		})
	})
}

// workDurable shows the witness the state that finished work has made durable.
func (n *Node) workDurable(w *reactor.Work) {
	c := n.cluster
	if w.Install != nil {
		meta, err := layout.ReadMeta(n.disk.engine, w.Install.Shard)
		c.fail(err)
		c.installs++
		c.witness.snapshotInstalled(n, w.Install.Shard, &meta)
		n.replaced[w.Install.Shard] = true
	}
	for _, shard := range w.Divided {
		meta, err := layout.ReadMeta(n.disk.engine, shard)
		c.fail(err)
		c.logf("%v has split %v off at index %d", n.id, shard, meta.Applied)
		c.witness.replicaSplitOff(&inventory.ShardMeta{Shard: shard, Meta: meta})
		c.splitOff(shard, meta.Applied)
	}
}
