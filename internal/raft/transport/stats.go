package transport

import (
	"cmp"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
)

// PeerStats has counters of one class of messages between this node and another, since Start.
type PeerStats struct {
	Node  katakv.NodeID
	Class wire.Class

	Connected   bool   // for sending
	Connects    uint64 // how often a connection for sending was made
	Sent        uint64 // messages written
	SentBytes   uint64
	Writes      uint64 // system calls that wrote them
	Dropped     uint64 // messages refused by Send or lost with a connection
	QueuedBytes int

	Received      uint64 // messages
	ReceivedBytes uint64
}

// Stats returns the counters of all nodes and classes that have had a connection or an attempt, by node and class.
func (t *Transport) Stats() []PeerStats {
	senders, byPeer := map[peerClass]*sender{}, map[peerClass]*PeerStats{}
	t.mu.RLock()
	for l, s := range t.mu.senders {
		senders[l] = s
		byPeer[l] = &PeerStats{Node: l.node, Class: l.class}
	}
	for l, r := range t.mu.receivers {
		if byPeer[l] == nil {
			byPeer[l] = &PeerStats{Node: l.node, Class: l.class}
		}
		byPeer[l].Received, byPeer[l].ReceivedBytes = r.messages.Load(), r.bytes.Load()
	}
	t.mu.RUnlock()
	// Each queue has its own lock, which is never taken while the transport's lock is held.
	for l, s := range senders {
		s.stats(byPeer[l])
	}
	all := make([]PeerStats, 0, len(byPeer))
	for _, s := range byPeer {
		all = append(all, *s)
	}
	slices.SortFunc(all, func(a, b PeerStats) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Class, b.Class))
	})
	return all
}
