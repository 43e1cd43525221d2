package core

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// promises are those between this node and others: not to vote against the leaders on a node. A promise covers all
// shards of a pair of nodes, so all replicas share this struct.
type promises struct {
	core *Core
	// given holds, by node, the session of the promise that this node has given and that still lasts.
	given map[katakv.NodeID]wire.Session
	// received holds the promises of other nodes. The map is never changed, only replaced.
	received map[katakv.NodeID]replica.Promise
}

// Given returns the session of the promise that this node has given to the node of a member; zero: there is none.
func (p *promises) Given(member katakv.ReplicaID) wire.Session { return p.given[p.core.nodeOf[member]] }

// Received returns the newest promises of other nodes.
func (p *promises) Received() map[katakv.NodeID]replica.Promise { return p.received }

// Node returns the node of a member, according to the map.
func (p *promises) Node(member katakv.ReplicaID) katakv.NodeID { return p.core.nodeOf[member] }

// Suspects reports whether the node of a member is suspected to be dead.
func (p *promises) Suspects(member katakv.ReplicaID) bool {
	return len(p.core.suspects) > 0 && p.core.suspects[p.core.nodeOf[member]]
}

// Quiet reports whether promises from an earlier run of this node may still last.
func (p *promises) Quiet() bool { return p.core.now.Monotonic < p.core.cfg.QuietUntil }

// SetPromises sets the promises of other nodes. Call it before SetTime. The core keeps the map, which must not change
// any more. A new session means that the other node was cut off or has restarted, so leaders here check their followers
// there.
func (c *Core) SetPromises(received map[katakv.NodeID]replica.Promise) {
	before := c.promises.received
	c.promises.received = received
	for node, p := range received {
		if p.Session == before[node].Session {
			continue
		}
		for _, r := range c.replicasOn[node] {
			c.members[r.Shard].Wake()
		}
	}
}

// BeginPromise records that this node promises another one, in a session that has just begun, not to vote against
// leaders there. Replicas that follow such a leader then neither vote nor campaign. Call BeginPromise before the
// promise is sent.
func (c *Core) BeginPromise(node katakv.NodeID, session wire.Session) {
	c.promises.given[node] = session
}

// EndPromise reports that the promise to a node has ended, together with its session. If suspect is set, the node may
// be dead, and the shards that it led get other leaders.
func (c *Core) EndPromise(node katakv.NodeID, suspect bool) {
	delete(c.promises.given, node)
	for _, p := range c.replicasOn[node] {
		m := c.members[p.Shard]
		followed := m.Election.Release(p.Replica) || m.Leadership().Leader == p.Replica
		if followed && suspect {
			m.Election.ForgetLeader()
			c.campaignAtOnce(m, p.Replica)
		}
		c.markDirty(m)
	}
}
