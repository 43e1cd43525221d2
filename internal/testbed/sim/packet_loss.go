package sim

import (
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/liveness"
	"github.com/katakv/katakv/internal/raft/wire"
)

// retransmissionTimeout is the shortest one of Linux.
const retransmissionTimeout = 200 * time.Millisecond

// retransmit decides whether the packet of a message is lost, and returns how long TCP then takes to repair that.
func (w *network) retransmit(from, to katakv.NodeID, class wire.Class) time.Duration {
	lost := chance(w.rng, max(w.loss[from], w.loss[to]))
	if class != wire.ClassControl {
		if lost {
			return retransmissionTimeout
		}
		return 0
	}
	count := &w.link(from, to).control
	count.Total++
	if !lost {
		return 0
	}
	count.Lost++
	return liveness.ProbeInterval / 2 // the next probe or answer reveals the loss
}

// controlPackets returns the counters of the node's control connections with a peer.
func (n *Node) controlPackets(peer katakv.NodeID) wire.Packets {
	w := n.cluster.network
	return wire.Packets{Sent: w.link(n.id, peer).control, Received: w.link(peer, n.id).control}
}

// losePackets sets the share of the node's packets that are lost; zero repairs its links.
func (n *Node) losePackets(share float64) {
	n.cluster.logf("%v loses %.0f %% of its packets", n.id, 100*share)
	n.cluster.network.loss[n.id] = share
}
