package core

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/replica"
	"github.com/katakv/katakv/internal/raft/wire"
)

// grants are the lease grants between this node and others. The granting node does not vote against leaders on the
// other one. A grant covers all shards of a pair of nodes, so all replicas share this struct.
type grants struct {
	core *Core
	// given holds, by node, the series of the grant that this node has given and that still lasts.
	given map[katakv.NodeID]wire.GrantSeries
	// received holds the grants of other nodes. The map is never changed, only replaced.
	received map[katakv.NodeID]replica.Grant
}

// Given returns the series of the grant that this node has given to the node of a member; zero: there is none.
func (p *grants) Given(member katakv.ReplicaID) wire.GrantSeries {
	return p.given[p.core.nodeOf[member]]
}

// Received returns the newest grants of other nodes.
func (p *grants) Received() map[katakv.NodeID]replica.Grant { return p.received }

// Node returns the node of a member, according to the map.
func (p *grants) Node(member katakv.ReplicaID) katakv.NodeID { return p.core.nodeOf[member] }

// Suspects reports whether the node of a member is suspected to be dead.
func (p *grants) Suspects(member katakv.ReplicaID) bool {
	return len(p.core.suspects) > 0 && p.core.suspects[p.core.nodeOf[member]]
}

// Busy reports whether the node of a member reports large work.
func (p *grants) Busy(member katakv.ReplicaID) bool { return p.core.busy[p.core.nodeOf[member]] }

// SetBusy sets whether another node reports large work, such as a long script.
func (c *Core) SetBusy(node katakv.NodeID, busy bool) { c.busy[node] = busy }

// OldGrantsMayHold reports whether lease grants from an earlier run of this node may still last.
func (p *grants) OldGrantsMayHold() bool { return p.core.now.Monotonic < p.core.cfg.OldGrantsUntil }

// SetGrants sets the lease grants that other nodes have given to this one. Call it before SetTime. The core keeps the
// map, which must not change any more.
//
// A grant in a new series means that the other node was unreachable or has restarted. Quiesced leaders with a follower
// on that node are woken, so that they check that follower again.
func (c *Core) SetGrants(received map[katakv.NodeID]replica.Grant) {
	before := c.grants.received
	c.grants.received = received
	for node, p := range received {
		if p.Series == before[node].Series {
			continue
		}
		for _, r := range c.replicasOn[node] {
			c.members[r.Shard].Wake()
		}
	}
}

// BeginGrant records that this node has begun a series of lease grants to another node. Replicas that follow a leader
// on that node then neither vote nor campaign. Call BeginGrant before the grant is sent.
func (c *Core) BeginGrant(node katakv.NodeID, series wire.GrantSeries) {
	c.grants.given[node] = series
}

// EndGrant reports that this node's lease grant to another node has ended, together with its series. Replicas that
// follow a leader on that node may vote and campaign again. If suspect is set, the node may be dead, and elections for
// the shards that it led begin at once.
func (c *Core) EndGrant(node katakv.NodeID, suspect bool) {
	// Until here, replicas vote against a leader on that node only if it has given up its lease, or a later leader has
	// replaced it. This event may arrive late, which only prolongs the grant. It must never come while a lease can
	// still rely on the grant.
	delete(c.grants.given, node)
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
