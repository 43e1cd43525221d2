package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/ops/slowness"
	"github.com/katakv/katakv/internal/testbed/simcheck"
)

// SlowComponent is the component of one node that is slow after all other faults have ended.
type SlowComponent string

// The components.
const (
	SlowNothing SlowComponent = ""
	SlowDisk    SlowComponent = "disk"
	SlowLink    SlowComponent = "link"
	LossyLink   SlowComponent = "lossy link"
)

const (
	// slowShare is the share of plans with a slow component, among those that cut no node off.
	slowShare = 0.1
	// slowLatency is the mean latency of that component: ten times that of the slowest healthy network.
	slowLatency = 300 * time.Millisecond
	// lossyShare is the share of packets that a lossy link loses.
	lossyShare = 0.1
	// avoidTime is how long a slow node may keep its leaders.
	avoidTime = 30 * time.Second
)

// monitorLatency runs the detector of slowness, as a real node does.
func (n *Node) monitorLatency() {
	monitor := reactor.LatencyMonitor{Reactor: n.reactor, Packets: n.controlPackets}
	n.logWrites = slowness.Writes{}
	n.every(slowness.Interval, kindTick, func() {
		_, probeDisk := monitor.Step(n.logWrites, 0)
		n.logWrites = slowness.Writes{}
		if probeDisk && !n.writing {
			took := n.disk.syncTime()
			n.after(took, kindSync, func() { n.logWrites.Add(took, 0) })
		}
	})
}

// slowDown sets the mean latency of the node's disk or links; zero repairs it.
func (n *Node) slowDown(component SlowComponent, latency time.Duration) {
	n.cluster.logf("the %s of %v takes %v more", component, n.id, latency)
	if component == SlowDisk {
		n.disk.slow = 2 * latency
	} else {
		n.cluster.network.lag[n.id] = latency
	}
}

// slowNodes returns the nodes that this one reports as slow.
func (n *Node) slowNodes() (ids []katakv.NodeID) {
	for _, s := range n.reactor.Health().Slow {
		ids = append(ids, s.Node)
	}
	return ids
}

// dataLeaders counts the data shards that the node leads. A disk with only the meta shard may never be written.
func (n *Node) dataLeaders() (count int) {
	for _, s := range n.core.Status() {
		if s.Leads && s.Shard != katakv.MetaShard {
			count++
		}
	}
	return count
}

// awaitAvoided simulates until all nodes report a node as slow, and other nodes lead all shards.
func (c *Cluster) awaitAvoided(slow *Node) error {
	unaware := func(n *Node) bool { return n.up && !slices.Contains(n.slowNodes(), slow.id) }
	for end := c.Now() + avoidTime; c.Now() < end; {
		if err := c.Run(probeInterval); err != nil {
			return err
		}
		if slow.core.Leading() == 0 && c.allLedExcept(slow) && !slices.ContainsFunc(c.nodes, unaware) {
			return nil
		}
	}
	return fmt.Errorf("%v has been slow for %v: it leads %d shards, and reports %v as slow",
		slow.id, avoidTime, slow.core.Leading(), slow.slowNodes())
}

// checkSlowNode slows down the node with the most leaders while the clients run. It must lose its leaders, and every
// shard must then accept writes while the node is still slow. That needs a quorum of healthy nodes.
func (r *run) checkSlowNode() error {
	impaired := func(n *Node) bool { return !n.reachable() || n.stopping || len(n.slowNodes()) > 0 }
	if r.plan.Slow == SlowNothing || r.expendable() <= 0 || slices.ContainsFunc(r.nodes, impaired) {
		return nil
	}
	// Random delays and stalls would make the other nodes slow too.
	r.network.makeReliable()
	r.opts.Disk.Stall = 0
	slow := slices.MaxFunc(r.nodes, func(a, b *Node) int { return a.dataLeaders() - b.dataLeaders() })
	if r.plan.Slow == LossyLink {
		slow.losePackets(lossyShare)
		defer slow.losePackets(0)
	} else {
		slow.slowDown(r.plan.Slow, slowLatency)
		defer slow.slowDown(r.plan.Slow, 0)
	}
	if err := r.awaitAvoided(slow); err != nil {
		return err
	}
	return r.AwaitWrites(simcheck.NewLiveness(acceptTime, r.convergeLimit()))
}
