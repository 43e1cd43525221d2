package sentinel

import (
	"slices"
	"strings"
)

// Most clients get an empty list of replicas, because they reject a replica whose ROLE is master.
//
// StackExchange.Redis needs the opposite. When a failover names a node that it does not know, it adds that node but
// keeps the former master, and alternates between them, which reorders pipelined writes. Among nodes that it knows from
// the start it elects one, and elects again whenever a connection fails or is restored. So it gets all other nodes.

// electingHandshake identifies StackExchange.Redis, which sends no CLIENT SETINFO to a sentinel. It probes all kinds of
// server with these consecutive commands, although a sentinel has no replication section.
var electingHandshake = [...][]string{{"sentinel", "masters"}, {"info", "replication"}}

// handshake is the number of commands of electingHandshake that a client has sent.
type handshake int

// observe matches a client's next command against the handshake of StackExchange.Redis, which needs its own reply to
// SENTINEL REPLICAS. h counts the consecutive matches. A complete match is permanent.
func (h *handshake) observe(words []string) {
	switch {
	case h.elects():
	case slices.EqualFunc(words, electingHandshake[*h], strings.EqualFold):
		*h++
	default:
		*h = 0
	}
}

// elects reports whether the client chooses its own master among the listed nodes.
func (h *handshake) elects() bool { return int(*h) == len(electingHandshake) }

// replicas answers SENTINEL REPLICAS. Most clients get an empty list, because they reject a replica whose ROLE is
// master. StackExchange.Redis gets all other nodes, because it fails over correctly only to nodes that it already
// knows.
func (c *conn) replicas(args []string) {
	switch v := c.viewOf(args[0]); {
	case v == nil:
	case c.handshake.elects():
		// This client may choose any node as its master, so the monitor must assume that this node has clients.
		c.server.electable.Store(true)
		c.w.ArrayHeader(len(v.candidates))
		for _, candidate := range v.candidates {
			c.describeReplica(candidate, v.master)
		}
	default:
		c.w.StringArray()
	}
}
