package sim

import (
	"math"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// nodeFaults is what the check of failovers knows of the faults of a node.
type nodeFaults struct {
	// life, pauseCount and offset, which is that of its clock from true time, are those of the last inspection.
	life, pauseCount int
	offset           time.Duration

	impaired  time.Duration   // when it was last down, paused or slow
	lateUntil time.Duration   // when the last of its late messages arrives
	pauses    []time.Duration // when its recent pauses were last seen
}

func (f *failovers) node(id katakv.NodeID) *nodeFaults {
	if f.nodes[id] == nil {
		f.nodes[id] = &nodeFaults{}
	}
	return f.nodes[id]
}

// inspect records the node's present faults, and those that have come and gone since the last call.
func (k *nodeFaults) inspect(n *Node) {
	now := n.cluster.queue.now
	offset := n.now() - now
	pauses := max(n.pauses-k.pauseCount, 0)
	if offset-k.offset > failoverInterval { // a clock that jumps ahead looks like a pause
		pauses++
	}
	for range pauses {
		k.pauses = append(k.pauses, now)
	}
	if n.paused && len(k.pauses) > 0 {
		k.pauses[len(k.pauses)-1] = now // the node notices a pause at its end
	}
	k.pauses = slices.DeleteFunc(k.pauses, func(at time.Duration) bool { return now-at > starvedMemory })
	if pauses > 0 || n.life != k.life || !n.running() || n.slowed() {
		k.impaired = now
	}
	k.life, k.pauseCount, k.offset = n.life, n.pauses, offset
}

// running reports whether the node takes part in elections.
func (n *Node) running() bool { return n.up && !n.paused && !n.stopping }

// slowed reports whether a fault slows down the node's processor, disk or links.
func (n *Node) slowed() bool {
	c := n.cluster
	return n.resuming || n.passDelay != normalPassDelay || c.network.lag[n.id] > 0 ||
		n.disk.slow > 0 || n.disk.fault != diskGood || n.writing && n.now()-n.syncBegan > 2*c.opts.Disk.MaxSync
}

// linked reports whether messages pass between two nodes in both directions.
func (c *Cluster) linked(a, b *Node) bool {
	return a == b || c.network.link(a.id, b.id).cuts == 0 && c.network.link(b.id, a.id).cuts == 0
}

// dividedMembers are the nodes of a shard, divided into a quorum that runs and is fully connected, and failed nodes,
// which do not run or have no link with that quorum. Both are nil if there is no such division.
type dividedMembers struct {
	quorum, failed []*Node
	// failedAreHeard says that messages of a failed node still reach the quorum.
	failedAreHeard bool
	configured     katakv.Epoch
}

func (m *dividedMembers) equal(other *dividedMembers) bool {
	return slices.Equal(m.quorum, other.quorum) && m.failedAreHeard == other.failedAreHeard &&
		m.configured == other.configured
}

// matter reports whether the quorum depends on the messages from one node to another.
func (m *dividedMembers) matter(from, to *Node) bool {
	return slices.Contains(m.quorum, to) &&
		(slices.Contains(m.quorum, from) || from.cluster.network.link(from.id, to.id).cuts == 0)
}

// divideMembers looks for a working quorum among the nodes of a shard.
func (c *Cluster) divideMembers(shard *placement.Shard) dividedMembers {
	var members []*Node
	for _, r := range shard.Replicas {
		if n := c.node(r.Node); n != nil {
			members = append(members, n)
		}
	}
	for _, first := range members {
		m := dividedMembers{configured: shard.Configured}
		for _, n := range members {
			if first.running() && n.running() && c.linked(first, n) {
				m.quorum = append(m.quorum, n)
			} else {
				m.failed = append(m.failed, n)
			}
		}
		if c.isQuorum(shard, m.quorum) && c.separated(m.quorum, m.failed) {
			m.failedAreHeard = slices.ContainsFunc(m.failed, func(n *Node) bool { return c.heardByAny(n, m.quorum) })
			return m
		}
	}
	return dividedMembers{}
}

// heardByAny reports whether a node's probes reach any of some others.
func (c *Cluster) heardByAny(n *Node, others []*Node) bool {
	return n.up && !n.paused &&
		slices.ContainsFunc(others, func(other *Node) bool { return c.network.link(n.id, other.id).cuts == 0 })
}

// separated reports whether each node of a group has a link with all the others, and with no running node outside.
func (c *Cluster) separated(group, outside []*Node) bool {
	return !slices.ContainsFunc(group, func(a *Node) bool {
		return slices.ContainsFunc(group, func(b *Node) bool { return !c.linked(a, b) }) ||
			slices.ContainsFunc(outside, func(b *Node) bool { return b.running() && c.linked(a, b) })
	})
}

// isQuorum reports whether some nodes have a majority of a shard's voters, not counting those that a split has not
// created yet. During a move, they must also have one of the previous configuration, which some of them may still use.
func (c *Cluster) isQuorum(shard *placement.Shard, nodes []*Node) bool {
	majority := func(voters []katakv.ReplicaID) bool {
		present := 0
		for _, n := range nodes {
			r, ok := shard.ReplicaOn(n.id)
			hasState := ok && c.witness.logs.Last(simcheck.Member{Shard: shard.ID, Replica: r.ID}).Index > 0
			if hasState && slices.Contains(voters, r.ID) {
				present++
			}
		}
		return 2*present > len(voters)
	}
	if shard.Splitting {
		return false // it has not had a leader yet
	}
	configurations := c.witness.configs.Around(shard.ID, math.MaxInt64)
	if shard.Move == nil {
		configurations = configurations[:1]
	}
	for _, config := range configurations {
		if !majority(config.Voters) || len(config.Outgoing) > 0 && !majority(config.Outgoing) {
			return false
		}
	}
	return true
}
