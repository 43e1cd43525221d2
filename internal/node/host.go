package node

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/engine"
)

// host implements [reactor.Host], and the Host interfaces of the components.
type host struct{ *Node }

// Cores returns the core loops.
func (h host) Cores() []reactor.Core {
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
func (h host) Time() replica.Time {
	uptime := clock.Boot()
	return replica.Time{
		Monotonic: uptime, Wall: clock.Wall().UnixMilli(), JustBooted: uptime < reactor.BootPeriod,
		LoadTime: h.cfg.LoadTime,
	}
}

// Send hands a message to the transport.
func (h host) Send(to katakv.NodeID, message wire.Message) bool { return h.transport.Send(to, message) }

// Broadcast sends a message to all other nodes, and returns for how many the transport has accepted it.
func (h host) Broadcast(m wire.Message) (sent int) {
	t := h.Topology()
	if t.Map == nil {
		return 0
	}
	for i := range t.Map.Nodes {
		if id := t.Map.Nodes[i].ID; id != t.Self && h.transport.Send(id, m) {
			sent++
		}
	}
	return sent
}

// Peers implements [channels.Network]. It returns the other nodes, and those of them that are suspected to be down.
func (h host) Peers() (all, suspects []katakv.NodeID) {
	t := h.Topology()
	if t.Map == nil {
		return nil, nil
	}
	suspects, _ = h.reactor.PeerStates()
	return t.Map.Others(t.Self), suspects
}

// Engine returns the state engine. It is open from the first cluster map until the node's goroutines have ended.
func (h host) Engine() engine.Engine { return h.backend.Load().engine }

// Failing reports whether the node has failed.
func (h host) Failing() bool { return h.failing.Load() }

// Leading returns the shards that this node leads.
func (h host) Leading() []wire.Leading {
	h.routerMu.Lock()
	defer h.routerMu.Unlock()
	return h.router.Leading()
}

// ReportWritten turns the cores' reports of written keys on or off. Client-side caching needs them for invalidations.
func (h host) ReportWritten(wanted bool) {
	for _, c := range h.backend.Load().loops {
		c.Put(reactor.Event{Do: func(state *core.Core) error { state.ReportWritten(wanted); return nil }})
	}
}

// HistoryRead lets a shard trim its change history before an index.
func (h host) HistoryRead(shard katakv.ShardID, next katakv.Index) {
	cores := h.Cores()
	cores[reactor.CoreOf(shard, len(cores))].Put(reactor.Event{Do: func(c *core.Core) error {
		c.HistoryRead(shard, next)
		return nil
	}})
}

// Chunk gives a chunk of a snapshot to the receiver.
func (h host) Chunk(from katakv.NodeID, c *wire.SnapshotChunk) {
	h.receiver.Chunk(from, c)
}

// Queried lets the receiver of a snapshot report its position.
func (h host) Queried(from katakv.NodeID, query *wire.SnapshotQuery) {
	h.receiver.Queried(from, query)
}

// Acknowledged gives an acknowledgement to the sender of a snapshot.
func (h host) Acknowledged(from katakv.NodeID, ack *wire.SnapshotAck) {
	h.sender.Acknowledged(from, ack)
}

// Answer wakes the caller that waits for a batch.
func (host) Answer(batch *router.Batch) { batch.Caller.(caller).answered() }

// Publish stores a view of the cluster unless a newer one is stored: the effects of concurrent callers may arrive out
// of order.
func (h host) Publish(t *router.Topology) {
	for {
		have := h.topology.Load()
		if have != nil && have.Version >= t.Version {
			return
		}
		if have != nil {
			h.lostSlots.record(have, t) // first, so that a listing finds the slots in one place or the other
		}
		if h.topology.CompareAndSwap(have, t) {
			if have != nil && have.Map != t.Map {
				h.accessStats.shareWithSplits(t.Map)
			}
			return
		}
	}
}

// Answered returns how many operations the replicas of this node have answered.
func (h host) Answered() uint64 { return h.survey.total() }

// SetGrants stores the lease grants of other nodes, for the cores and for reads under read leases.
func (h host) SetGrants(grants map[katakv.NodeID]replica.Grant) { h.grants.Store(&grants) }

// Grants returns the lease grants of other nodes.
func (h host) Grants() map[katakv.NodeID]replica.Grant { return *h.grants.Load() }

// ClockChanged logs a jump of the wall clock, and what key expiry does about it: it ignores the jump at first, and
// follows the new time only if the jump lasts.
func (h host) ClockChanged(change reactor.ClockChange) {
	log := h.cfg.Logger.With("step", change.Distance.Round(time.Second))
	switch change.Outcome {
	case reactor.ClockHeld:
		log.Warn("the wall clock has stepped; key expiry keeps the previous time until the step proves to last: " +
			"check NTP")
	case reactor.ClockReverted:
		log.Info("the wall clock is back at the previous time; key expiry did not follow its step")
	case reactor.ClockFollowed:
		log.Warn("the step of the wall clock has lasted; this node uses the new time")
	}
}

// Judged is called when the failure detector begins or ceases to suspect a node. It logs the change and notifies
// package clientaffinity.
func (h host) Judged(v liveness.Verdict) {
	h.Steering.SignalMembersChanged()
	if v.Suspect {
		h.logSuspected(v.Node)
	} else {
		h.cfg.Logger.Info("a node is reachable again", "node", v.Node)
	}
}

// AdoptMap adopts a cluster map in another goroutine.
func (h host) AdoptMap(m *placement.Map) { h.group.Start(func() { h.adopt(m) }) }
