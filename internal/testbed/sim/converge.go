package sim

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// AwaitLeaders simulates until every shard has a leader on a running node.
func (c *Cluster) AwaitLeaders(patience time.Duration) error {
	return c.awaitLed(patience, c.allLed)
}

// AwaitSuccessors simulates until every shard has a leader on a running node other than node i, counted from 0. A node
// that is cut off believes for a while that it still leads.
func (c *Cluster) AwaitSuccessors(i int, patience time.Duration) error {
	return c.awaitLed(patience, func() bool { return c.allLedExcept(c.nodes[i]) })
}

func (c *Cluster) awaitLed(patience time.Duration, led func() bool) error {
	if err := c.RunUntil(patience, led); err != nil {
		return err
	}
	if !led() {
		return fmt.Errorf("some shards have no leader within %v", patience)
	}
	return nil
}

func (c *Cluster) allLed() bool { return c.allLedExcept(nil) }

// allLedExcept reports whether every shard has a leader on another node than the given one.
func (c *Cluster) allLedExcept(other *Node) bool {
	led := make(map[katakv.ShardID]bool)
	for _, n := range c.nodes {
		if !n.up || n == other {
			continue
		}
		for _, s := range n.core.Status() {
			if s.Leads {
				led[s.Shard] = true
			}
		}
	}
	return len(led) >= len(c.newest().Shards)
}

// probeInterval is how often a write is tried on a shard that has not accepted one.
const probeInterval = 200 * time.Millisecond

// AwaitWrites simulates until every shard has accepted a write, or one has exceeded its time limit.
func (c *Cluster) AwaitWrites(l *simcheck.Liveness) error {
	if c.severed != nil && c.expendable() <= 0 {
		// A quorum may need every remaining disk. Random stalls could then follow each other past any time limit, so no
		// new ones begin until the writes are accepted.
		stall := c.opts.Disk.Stall
		c.opts.Disk.Stall = 0
		defer func() { c.opts.Disk.Stall = stall }()
	}
	var shards []katakv.ShardID
	m := c.nodes[0].savedMap
	for i := range m.Shards {
		if m.Shards[i].Slots != nil {
			shards = append(shards, m.Shards[i].ID)
		}
	}
	l.Healed(c.queue.now, shards)
	left := len(shards)
	rng := newRand(c.opts.Seed, "probes")
	for _, id := range shards {
		c.probe(rng, m.Shard(id), func() {
			left--
			c.fail(l.Accepted(c.queue.now, id))
		})
	}
	return c.RunUntil(acceptTime+probeInterval, func() bool {
		c.fail(l.Check(c.queue.now))
		return left == 0
	})
}

// probe sends writes to a shard through random nodes until one is accepted. Once the faults have ended, that must not
// take long.
func (c *Cluster) probe(rng *rand.Rand, s *placement.Shard, accepted func()) {
	key := []byte(s.Slots.Key("probe"))
	done := false
	var try func()
	try = func() {
		if done {
			return
		}
		c.after(probeInterval, kindProbe, uint64(s.ID), try)
		n := c.anyNode(rng)
		if n == nil {
			return
		}
		b := &router.Batch{Calls: []router.Call{{Operation: command.New("set", key, []byte{'x'})}}}
		n.Execute(b, func() {
			if b.Calls[0].Reply.Kind == command.ReplyOK && !done {
				done = true
				accepted()
			}
		})
	}
	try()
}

// transfersToConverge is how many snapshots a replica can need in sequence: the one in transit when clients stop, a
// current one, and that again if leadership moves meanwhile.
const transfersToConverge = 3

// convergeLimit adds the time for these transfers to convergeTime. With tiny chunks, each can take several seconds.
func (c *Cluster) convergeLimit() time.Duration {
	return convergeTime + transfersToConverge*c.longestTransfer
}

// AwaitConvergence simulates until all reachable replicas of each shard have applied the same index, and then compares
// their contents. No client may write meanwhile.
func (c *Cluster) AwaitConvergence(l *simcheck.Liveness) error {
	l.Quiet(c.queue.now)
	err := c.RunUntil(c.convergeLimit()+probeInterval, func() bool {
		together := c.converged()
		for i := range c.nodes[0].savedMap.Shards {
			if id := c.nodes[0].savedMap.Shards[i].ID; together {
				c.fail(l.Converged(c.queue.now, id))
			}
		}
		if err := l.Check(c.queue.now); err != nil {
			c.fail(fmt.Errorf("%w; replicas stand at %v", err, c.positions()))
		}
		return together
	})
	if err != nil {
		return err
	}
	return c.compareReplicas()
}

// reachable reports whether the node's replicas must become equal to the others.
func (n *Node) reachable() bool { return n.up && !n.severed && !n.mayLag }

// positions returns the applied index of every reachable replica.
func (c *Cluster) positions() map[katakv.ShardID]map[katakv.NodeID]katakv.Index {
	rows := make(map[katakv.ShardID]map[katakv.NodeID]katakv.Index)
	for _, n := range c.nodes {
		if !n.reachable() {
			continue
		}
		for _, s := range n.core.Status() {
			if rows[s.Shard] == nil {
				rows[s.Shard] = make(map[katakv.NodeID]katakv.Index)
			}
			rows[s.Shard][n.id] = s.Applied
		}
	}
	return rows
}

// converged reports whether the reachable replicas of each shard have the same applied index, and every shard has a
// leader.
func (c *Cluster) converged() bool {
	for _, nodes := range c.positions() {
		first := katakv.Index(0)
		for _, index := range nodes {
			if first == 0 {
				first = index
			}
			if index != first {
				return false
			}
		}
	}
	return c.allLed()
}

// compareReplicas checks that the reachable replicas of each shard have the same contents. All must have applied the
// same index.
func (c *Cluster) compareReplicas() error {
	for _, n := range c.nodes {
		if !n.reachable() {
			continue
		}
		for _, s := range n.core.Status() {
			c.witness.compareState(n, s.Shard, s.Replica)
		}
	}
	return c.failed
}

// checksum returns the checksum of a replica's state and its applied index.
func (n *Node) checksum(shard katakv.ShardID) (uint64, katakv.Index, error) {
	sum, index, err := n.cluster.checksum(n.disk.engine, shard)
	if err != nil {
		return 0, 0, fmt.Errorf("checksum of %v on %v: %w", shard, n.id, err)
	}
	return sum, index, nil
}
