package node

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// host is a node as its machine sees it: a [machine.Host].
type host struct{ *Node }

// Cores returns the core loops.
func (h host) Cores() []machine.Core {
	if m := h.backend.Load(); m != nil {
		return m.cores
	}
	return nil
}

// Monotonic reads a clock.
func (host) Monotonic() time.Duration { return clock.Monotonic() }

// Boot reads a clock.
func (host) Boot() time.Duration { return clock.Boot() }

// Time reads the clocks.
func (host) Time() replica.Time {
	return replica.Time{Monotonic: clock.Boot(), Wall: clock.Wall().UnixMilli()}
}

// Send hands a message to the transport.
func (h host) Send(to katakv.NodeID, message wire.Message) bool { return h.transport.Send(to, message) }

// Chunk gives a part of a snapshot to the receiver.
func (h host) Chunk(from katakv.NodeID, c *wire.SnapshotChunk) {
	h.receiver.chunk(h.backend.Load(), from, c)
}

// Acknowledged gives an acknowledgement to the sender of a snapshot.
func (h host) Acknowledged(from katakv.NodeID, ack *wire.SnapshotAck) {
	h.senders.acknowledged(from, ack)
}

// Answer wakes the caller that waits for a batch.
func (host) Answer(batch *router.Batch) { batch.Caller.(*waiter).done <- struct{}{} }

// Publish stores a view of the cluster unless a newer one is stored: the effects of concurrent callers may arrive out
// of order.
func (h host) Publish(t *router.Topology) {
	for {
		have := h.topology.Load()
		if have != nil && have.Version >= t.Version || h.topology.CompareAndSwap(have, t) {
			return
		}
	}
}

// Answered returns how many operations the replicas of this node have answered.
func (h host) Answered() uint64 { return h.survey.total() }

// SetPromises stores the promises of other nodes for the cores, and for reads with tickets.
func (h host) SetPromises(promises map[katakv.NodeID]replica.Promise) { h.promises.Store(&promises) }

// Promises returns the promises of other nodes.
func (h host) Promises() map[katakv.NodeID]replica.Promise { return *h.promises.Load() }

// Judged logs that a node is suspected, or answers again.
func (h host) Judged(v liveness.Verdict) {
	h.signalMembersChanged()
	if v.Suspect {
		h.logSilence(v.Node)
	} else {
		h.cfg.Logger.Info("a node answers again", "node", v.Node)
	}
}

// Adopt adopts a cluster map in another goroutine.
func (h host) Adopt(encoded []byte) { h.mapChanged(encoded) }

// AdoptMap adopts a cluster map in another goroutine.
func (h host) AdoptMap(m *placement.Map) { h.group.Start(func() { h.adopt(m) }) }
