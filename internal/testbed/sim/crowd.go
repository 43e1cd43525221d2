package sim

import (
	cryptorand "crypto/rand"
	"fmt"
	"io"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// CrowdStep is the unit of time of a [Crowd]: every message arrives, and every sync ends, in the next step.
const CrowdStep = 20 * time.Millisecond

// Crowd simulates very many nodes. It runs the same deciding code as a [Cluster], in larger steps, without disks that
// fail, clients and checkers. It is for questions of size: how long news takes to reach all nodes, and how many bytes.
type Crowd struct {
	now     time.Duration
	nodes   []*crowdNode // by id, from 1
	first   *placement.Map
	newest  *placement.Map
	sent    Traffic
	restore io.Reader
	failed  error
	// measured has for each node measurements of about the usual size.
	measured []wire.Measured
	// gossip is the one that was transmitted last.
	gossip struct {
		sent, received *wire.Gossip
		bytes          int
	}
}

// Traffic counts what nodes have sent.
type Traffic struct {
	// Probes counts probes and answers to them, Messages the rest.
	Probes, Messages int
	// ProbeBytes and Bytes are their sizes with the headers of frames.
	ProbeBytes, Bytes int64
}

// Since returns what was sent after an earlier count.
func (t Traffic) Since(earlier Traffic) Traffic {
	return Traffic{
		Probes: t.Probes - earlier.Probes, Messages: t.Messages - earlier.Messages,
		ProbeBytes: t.ProbeBytes - earlier.ProbeBytes, Bytes: t.Bytes - earlier.Bytes,
	}
}

func (t *Traffic) count(m wire.Message, bytes int) {
	switch m.(type) {
	case *wire.Probe, *wire.ProbeAnswer:
		t.Probes++
		t.ProbeBytes += int64(bytes)
	default:
		t.Messages++
		t.Bytes += int64(bytes)
	}
}

// NewCrowd creates a cluster of nodes in racks of equal size, and starts it. Each rack is a zone.
func NewCrowd(seed uint64, nodes, racks, shards int) (*Crowd, error) {
	list := make([]placement.Node, nodes)
	for i := range list {
		list[i] = placement.Node{
			Addresses: addresses(i%250+1, i/250), Zone: fmt.Sprintf("rack-%d", i%racks),
			FeatureLevel: katakv.MaxFeatureLevel,
		}
	}
	m, err := placement.Bootstrap(katakv.ClusterID(seed|1), list, shards, placement.Settings{Replicas: min(3, nodes)})
	if err != nil {
		return nil, fmt.Errorf("bootstrap: %w", err)
	}
	c := &Crowd{first: m, newest: m, restore: cryptorand.Reader}
	cryptorand.Reader = &seededReader{rng: newRand(seed, "raft")}
	c.measure()
	for i := range m.Nodes {
		n, err := newCrowdNode(c, m.Nodes[i].ID)
		if err != nil {
			c.Close()
			return nil, err
		}
		c.nodes = append(c.nodes, n)
	}
	return c, nil
}

// measure gives every replica some size and load.
func (c *Crowd) measure() {
	c.measured = make([]wire.Measured, len(c.first.Nodes))
	for i := range c.first.Shards {
		for _, r := range c.first.Shards[i].Replicas {
			usages := &c.measured[r.Node-1].Usages
			*usages = append(*usages, wire.Usage{
				Shard: c.first.Shards[i].ID, Bytes: 1 << 30, Reads: 1 << 14, Writes: 1 << 12,
				HalfBytes: 9999, HalfLoad: 9999,
			})
		}
	}
}

// transmit returns a message as its receiver decodes it, and its size. The receivers of one gossip share its lists,
// which nobody changes: else the simulation would hold a million copies of them.
func (c *Crowd) transmit(m wire.Message) (received wire.Message, bytes int, err error) {
	g, isGossip := m.(*wire.Gossip)
	if isGossip && g == c.gossip.sent {
		return new(*c.gossip.received), c.gossip.bytes, nil
	}
	payload := wire.Append(nil, m)
	received, err = wire.Decode(payload)
	bytes = len(payload) + wire.FrameHeaderBytes
	if decoded, ok := received.(*wire.Gossip); ok && err == nil {
		c.gossip.sent, c.gossip.received, c.gossip.bytes = g, new(*decoded), bytes
	}
	return received, bytes, err
}

// Close restores crypto/rand.Reader.
func (c *Crowd) Close() { cryptorand.Reader = c.restore }

// Now returns the simulated time.
func (c *Crowd) Now() time.Duration { return c.now }

// Sent returns what all nodes have sent so far.
func (c *Crowd) Sent() Traffic { return c.sent }

// Run simulates steps until done returns true, at most for limit. It returns how long that took, and whether done was
// true.
func (c *Crowd) Run(limit time.Duration, done func() bool) (took time.Duration, ok bool, err error) {
	for began := c.now; c.now-began < limit; {
		c.now += CrowdStep
		for _, n := range c.nodes {
			n.arrived, n.underway = n.underway, n.arrived[:0]
		}
		for _, n := range c.nodes {
			if n.step(); c.failed != nil {
				return 0, false, c.failed
			}
		}
		if done() {
			return c.now - began, true, nil
		}
	}
	return limit, false, nil
}

// Kill ends the processes of some nodes for good: their addresses refuse connections. With hang they stand still
// instead, and their connections stay open.
func (c *Crowd) Kill(hang bool, nodes ...katakv.NodeID) {
	for _, id := range nodes {
		c.nodes[id-1].down = true
	}
	for _, n := range c.nodes {
		for _, id := range nodes {
			if !hang && !n.down {
				n.refused = append(n.refused, id)
			}
		}
	}
}

// Rack returns the nodes of a rack, counted from 0.
func (c *Crowd) Rack(i int) (nodes []katakv.NodeID) {
	for j := range c.first.Nodes {
		if c.first.Nodes[j].Zone == fmt.Sprintf("rack-%d", i) {
			nodes = append(nodes, c.first.Nodes[j].ID)
		}
	}
	return nodes
}

// Change proposes a change of the cluster map at the node that leads the meta shard.
func (c *Crowd) Change(change placement.Change) {
	for _, n := range c.nodes {
		if t := n.topology; !n.down && t.Leaders[0] == n.id {
			n.propose(change)
			return
		}
	}
}

// Agree reports whether every living node has a map of that epoch, knows a living leader of every shard, the same as
// all others, and takes exactly the nodes for silent that are down.
func (c *Crowd) Agree(epoch katakv.Epoch) bool {
	var leaders []katakv.NodeID
	for _, n := range c.nodes {
		if n.down {
			continue
		}
		t := n.topology
		if t.Map.Epoch < epoch || !c.knowsWhoIsDown(n) {
			return false
		}
		for i, leader := range t.Leaders {
			if leaders != nil && leaders[i] != leader || c.nodes[leader-1].down {
				return false
			}
		}
		leaders = t.Leaders
	}
	return true
}

func (c *Crowd) knowsWhoIsDown(n *crowdNode) bool {
	suspects, _ := n.reactor.PeerStates()
	down := 0
	for _, other := range c.nodes {
		if other.down {
			down++
		}
	}
	for _, id := range suspects {
		if !c.nodes[id-1].down {
			return false
		}
	}
	return len(suspects) == down
}

// Healthy reports whether every living node says that all shards take writes.
func (c *Crowd) Healthy() bool {
	for _, n := range c.nodes {
		if n.down {
			continue
		}
		if h := n.reactor.Health(); h.Problem() != nil {
			return false
		}
	}
	return true
}
