package sim

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// receive handles a message from a peer.
func (n *Node) receive(from katakv.NodeID, m wire.Message) {
	n.admit(sourceOf(from), func() {
		if batch, ok := m.(*wire.RaftBatch); ok {
			n.cluster.network.catchUps.received(n, batch)
		}
		if transfer, ok := m.(*wire.IndexTransfer); ok {
			n.search.receiveTransfer(from, transfer)
		} else if !n.receiveWritten(from, m) {
			n.reactor.Receive(from, m)
		}
	})
}

// pulse sends probes, ends the lease grants that have expired, and schedules its next call.
func (n *Node) pulse() {
	next := n.reactor.Pulse()
	n.afterPeriodic(n.clock.takes(next-n.now())+time.Microsecond, kindPulse, n.pulse) // rounded up
}

// refused records that a node refuses connections.
func (n *Node) refused(node katakv.NodeID) {
	n.reactor.Watch(func(w *liveness.Watch) { w.Refused(n.now(), node) })
}

// peerDown handles the loss of the connections to a node.
func (n *Node) peerDown(peer katakv.NodeID) {
	if !n.up {
		return
	}
	n.admit(sourceOf(peer), func() {
		n.cluster.network.catchUps.disconnected(n, peer)
		n.streamsDown(peer)
		n.reactor.PeerDown(peer, wire.ClassLog)
		n.reactor.PeerDown(peer, wire.ClassBulk)
	})
}
