package reactor

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/raft/core"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Receive dispatches a message from a peer to the cores, the router, the failure detector or the host. The node must
// have a cluster map. Raft messages may block until their core's queue has capacity, which delays the later messages of
// the same connection.
func (m *Reactor) Receive(from katakv.NodeID, message wire.Message) {
	switch msg := message.(type) {
	case *wire.RaftBatch:
		m.receiveRaft(from, msg)
	case *wire.Forward:
		if msg.Invalid != nil {
			m.Reply(router.Frame{To: from, Message: &wire.ForwardReply{ID: msg.ID, Err: msg.Invalid}})
		} else if !m.host.Read(from, msg) {
			m.Forward(from, msg)
		}
	case *wire.ForwardReply:
		m.Route(func(r *router.Router) { r.ForwardReply(m.host.Monotonic(), from, msg) })
	case *wire.Probe:
		m.Watch(func(w *liveness.Watch) { w.Probe(m.host.Boot(), from, msg) })
		m.Route(func(r *router.Router) { r.RecordPeerClock(from, msg.Sent, m.host.Boot()) })
	case *wire.ProbeAnswer:
		m.Watch(func(w *liveness.Watch) {
			w.Answer(m.host.Boot(), from, msg)
			m.recordWall(from, msg)
		})
	case *wire.Gossip:
		m.receiveGossip(from, msg)
	case *wire.MapRequest:
		m.answerMapRequest(from, msg)
	case *wire.MapReply:
		m.receiveMap(from, msg)
	case *wire.SnapshotChunk:
		m.host.Chunk(from, msg)
	case *wire.SnapshotQuery:
		m.host.Queried(from, msg)
	case *wire.SnapshotAck:
		m.host.Acknowledged(from, msg)
	}
}

// Forward gives a peer's forward to the router.
func (m *Reactor) Forward(from katakv.NodeID, f *wire.Forward) {
	m.Route(func(r *router.Router) { r.Forward(m.host.Monotonic(), from, f) })
}

// Reply sends a peer an answer that was made without the router. If the transport's queue is full, the router keeps the
// answer and sends it later.
func (m *Reactor) Reply(f router.Frame) {
	if !m.host.Send(f.To, f.Message) {
		m.Route(func(r *router.Router) { r.Unsent(f) })
	}
}

// receiveRaft divides a peer's Raft messages among the cores that own their shards.
func (m *Reactor) receiveRaft(from katakv.NodeID, batch *wire.RaftBatch) {
	cores := m.host.Cores()
	if len(cores) == 1 {
		cores[0].Put(Event{From: from, Raft: batch})
		return
	}
	byCore := make([]*wire.RaftBatch, len(cores))
	for _, item := range batch.Items {
		i := CoreOf(item.Shard, len(cores))
		if byCore[i] == nil {
			byCore[i] = &wire.RaftBatch{Control: batch.Control}
		}
		byCore[i].Items = append(byCore[i].Items, item)
	}
	for i, coreBatch := range byCore {
		if coreBatch != nil {
			cores[i].Put(Event{From: from, Raft: coreBatch})
		}
	}
}

// LastGossip returns the newest gossip of a node; nil: there is none yet.
func (m *Reactor) LastGossip(id katakv.NodeID) *wire.Gossip {
	m.locks.Router.Lock()
	defer m.locks.Router.Unlock()
	return m.lastGossip[id]
}

// PeerDown handles the loss of one class of connection to a peer. Forwarded requests use the bulk connection, so its
// loss goes to the router. The loss of the log connection goes to the cores. The host handles the snapshots that were
// in transfer. The peer is also probed, because it may be partitioned from this node alone, and then no other node
// reports it.
func (m *Reactor) PeerDown(node katakv.NodeID, class wire.Class) {
	m.Watch(func(w *liveness.Watch) { w.StartProbing(m.host.Boot(), []katakv.NodeID{node}) })
	switch class {
	case wire.ClassBulk:
		m.Route(func(r *router.Router) { r.PeerDown(node) })
	case wire.ClassLog:
		m.onEveryCore(func(c *core.Core) { c.PeerUnreachable(node) })
	}
}
