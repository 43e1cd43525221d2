package node

import (
	"time"

	"github.com/katakv/katakv"
)

// ClockOffsetOf returns how far a node's wall clock is ahead of this node's; zero if that is unknown.
func (n *Node) ClockOffsetOf(id katakv.NodeID) time.Duration { return n.machine.ClockOffset(id) }

// CertificateExpiryOf returns when a node's TLS certificate expires; zero if it has reported none.
func (n *Node) CertificateExpiryOf(id katakv.NodeID) time.Time {
	var seconds uint64
	if id == n.Topology().Self {
		seconds = n.certificateExpiry()
	} else if gossip := n.machine.LastGossip(id); gossip != nil {
		seconds = gossip.CertificateExpiry
	}
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(int64(seconds), 0).UTC()
}

// certificateExpiry returns the value for this node's gossip.
func (n *Node) certificateExpiry() uint64 {
	if n.cfg.CertificateExpiry == nil {
		return 0
	}
	return uint64(n.cfg.CertificateExpiry().Unix())
}
