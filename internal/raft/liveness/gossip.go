package liveness

import (
	"slices"
	"time"

	"github.com/katakv/katakv"
)

// A node sends gossip about itself to the others, in messages of its own. The answers to probes confirm which version
// each node has received, so that gossip is sent again only to nodes that missed it.

// gossipRetryInterval is after what time gossip is sent again to a node that has not confirmed it: a round trip on a
// busy machine.
const gossipRetryInterval = 200 * time.Millisecond

// gossipState is what a peer and this node have of each other's gossip.
type gossipState struct {
	lastSent  time.Duration // when this node's gossip was last sent to the peer
	wanted    uint64        // the oldest version of this node's gossip that is enough for the peer
	confirmed uint64        // the version of this node's gossip that the peer has confirmed
	received  uint64        // the version of the peer's gossip that this node has
}

// SetGossipVersion announces a new version of this node's gossip, to be sent to the nodes in only, or to all if only is
// nil. Each of those nodes is listed in Effects.SendGossipTo repeatedly, until its answer to a probe confirms the
// version. Versions must rise, also across restarts.
func (w *Watch) SetGossipVersion(now time.Duration, version uint64, only []katakv.NodeID) {
	w.gossipVersion = max(w.gossipVersion, version)
	for _, p := range w.peers {
		if only == nil || slices.Contains(only, p.node) {
			p.gossip.wanted = w.gossipVersion
			w.sendGossip(now, p)
		}
	}
}

// GossipReceived says that this node has received a version of a peer's gossip. Its answers to the peer's probes then
// confirm that.
func (w *Watch) GossipReceived(from katakv.NodeID, version uint64) {
	if p := w.peer(from); p != nil {
		p.gossip.received = max(p.gossip.received, version)
	}
}

// Connected reports that a connection to a peer was established. Gossip that the peer has not confirmed is sent again,
// since earlier messages may have been lost.
func (w *Watch) Connected(now time.Duration, node katakv.NodeID) {
	if p := w.peer(node); p != nil && p.gossip.confirmed < p.gossip.wanted {
		w.sendGossip(now, p)
	}
}

// gossipConfirmed records which version of this node's gossip a peer has, according to its answer to a probe. It
// reports whether that version is recent enough. If not, it sends the gossip again, at most once in
// gossipRetryInterval, since the last one may still be on its way.
func (w *Watch) gossipConfirmed(now time.Duration, p *peer, version uint64) bool {
	p.gossip.confirmed = version
	if version >= p.gossip.wanted {
		return true
	}
	if now-p.gossip.lastSent >= gossipRetryInterval {
		w.sendGossip(now, p)
	}
	return false
}

// Confirmed returns the version of this node's gossip that a peer's current process has confirmed; zero: none.
func (w *Watch) Confirmed(node katakv.NodeID) uint64 {
	if p := w.peer(node); p != nil {
		return p.gossip.confirmed
	}
	return 0
}

func (w *Watch) sendGossip(now time.Duration, p *peer) {
	w.startProbing(now, p) // the answer confirms the gossip
	p.gossip.lastSent = now
	w.out.SendGossipTo = append(w.out.SendGossipTo, p.node)
}
