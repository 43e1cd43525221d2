package wire

import "encoding/binary"

// Clients is the part of a node's gossip that concerns its clients.
type Clients struct {
	// Sentinel is the advertised address of the node's Sentinel port; empty: it has none.
	Sentinel string
	// SentinelUsed says that a client has asked this or another sentinel of the cluster for the master.
	SentinelUsed bool
	// Leaving says that a graceful shutdown has begun. The node still serves until [Gossip.Stopping].
	Leaving bool
	// Postponed says that a leaving node keeps running because a quorum depends on it. It is
	// encoded after [Gossip.Busy].
	Postponed bool
	// NeedsHandOff says that removing the node would disturb clients. A drained node clears it after dismissing them.
	NeedsHandOff bool
	Load
}

// Leaves reports whether the sender is shutting down, and has not postponed that. It then transfers its leaderships,
// and must not get new ones.
func (m *Gossip) Leaves() bool { return m.Stopping || m.Clients.Leaving && !m.Clients.Postponed }

// Load is the traffic that a node's clients currently send.
type Load struct {
	// Plain and Other are the operations per second that arrive at the plain port and at the other ports.
	Plain, Other uint64
	// Strained says that the node is short of CPU or cache, and that leading fewer shards would help.
	Strained bool
}

// appendClients encodes Clients:
//
//	sentinel(text) sentinel-used(1 B) leaving(1 B) needs-hand-off(1 B) plain other (uvarints) strained(1 B)
func appendClients(dst []byte, c *Clients) []byte {
	dst = appendBool(appendBool(appendText(dst, c.Sentinel), c.SentinelUsed), c.Leaving)
	dst = appendBool(dst, c.NeedsHandOff)
	return appendBool(binary.AppendUvarint(binary.AppendUvarint(dst, c.Plain), c.Other), c.Strained)
}

func (d *decoder) clients() Clients {
	return Clients{
		Sentinel: d.text(), SentinelUsed: d.bool(), Leaving: d.bool(), NeedsHandOff: d.bool(),
		Load: Load{Plain: d.uvarint(), Other: d.uvarint(), Strained: d.bool()},
	}
}
