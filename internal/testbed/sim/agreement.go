package sim

import (
	"bytes"
	"fmt"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// compareInterval is the time between two comparisons of the nodes. With many shards, a comparison after every event
// would take minutes.
const compareInterval = 10 * time.Millisecond

// AwaitAgreement simulates until every reachable node uses the cluster map that the meta shard holds, knows the leader
// of each shard, and reports no problem. The time limit starts again after an election, and while controllers are still
// distributing split shards.
func (c *Cluster) AwaitAgreement(patience time.Duration) error {
	var mismatch error
	var next time.Duration
	agreed := func() bool {
		if c.queue.now < next {
			return false
		}
		next = c.queue.now + compareInterval
		if mismatch = c.leaderMismatch(); mismatch == nil {
			mismatch = c.mapMismatch()
		}
		if mismatch == nil && c.opts.Patience == 0 { // otherwise nodes suspect each other again and again
			mismatch = c.misreported()
		}
		return mismatch == nil
	}
	if agreed() {
		return nil
	}
	for end := c.queue.now + c.movesTime(); ; {
		epoch, terms := c.newest().Epoch, c.terms()
		if err := c.RunUntil(patience, agreed); err != nil || mismatch == nil {
			return err
		}
		if c.newest().Epoch == epoch && c.terms() == terms || c.queue.now >= end {
			return mismatch
		}
	}
}

// misreported returns an error if a node reports a problem although every shard accepts writes: a shard without writes,
// a reachable replica that lacks entries, or keys that a transaction has locked for long.
func (c *Cluster) misreported() error {
	for _, n := range c.nodes {
		if !n.reachable() {
			continue
		}
		health := n.reactor.Health()
		if err := health.Problem(); err != nil {
			return fmt.Errorf("%v says: %w", n.id, err)
		}
		for _, l := range health.Lagging {
			if c.nodes[l.Node-1].reachable() {
				return fmt.Errorf("%v says that the replica of %v on %v lacks entries", n.id, l.Shard, l.Node)
			}
		}
		for _, l := range health.Locked {
			return fmt.Errorf("%v says that a transaction has locked keys of %v since %d ms", n.id, l.Shard, l.Since)
		}
	}
	return nil
}

// terms returns the sum of the terms of all running replicas, which grows with each election.
func (c *Cluster) terms() (sum katakv.Term) {
	for _, n := range c.nodes {
		if !n.up {
			continue
		}
		for _, s := range n.core.Status() {
			sum += s.Term
		}
	}
	return sum
}

// leaderMismatch returns an error if a reachable node takes the wrong node for a shard's leader.
func (c *Cluster) leaderMismatch() error {
	leads := make(map[katakv.ShardID]katakv.NodeID)
	terms := make(map[katakv.ShardID]katakv.Term)
	for _, n := range c.nodes {
		if !n.up {
			continue
		}
		for _, s := range n.core.Status() {
			if s.Leads && s.Term > terms[s.Shard] {
				leads[s.Shard], terms[s.Shard] = n.id, s.Term
			}
		}
	}
	for _, n := range c.nodes {
		if !n.reachable() {
			continue
		}
		t := n.router.Topology()
		for i := range t.Map.Shards {
			if id := t.Map.Shards[i].ID; t.Leaders[i] != leads[id] {
				return fmt.Errorf("%v takes %v for the leader of %v, which %v leads in term %d",
					n.id, t.Leaders[i], id, leads[id], terms[id])
			}
		}
	}
	return nil
}

// mapMismatch returns an error if a reachable node uses another map than the meta shard holds.
func (c *Cluster) mapMismatch() error {
	for _, holder := range c.nodes {
		if !holder.reachable() {
			continue
		}
		held, err := layout.ReadMap(holder.disk.engine)
		if err != nil {
			continue // the node has no replica of the meta shard
		}
		for _, n := range c.nodes {
			if n.reachable() && !bytes.Equal(n.savedMap.Encode(), held) {
				return fmt.Errorf("%v uses a cluster map of epoch %d that is not the one the meta shard holds on %v",
					n.id, n.savedMap.Epoch, holder.id)
			}
		}
	}
	return nil
}
