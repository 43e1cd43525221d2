package node_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

// moveAll stops all nodes and makes each listen somewhere else the next time.
func (c *cluster) moveAll() {
	for i, n := range c.nodes {
		n.Stop()
		c.cfgs[i].Advertised.Peer = ""
		c.cfgs[i].Join = nil
	}
}

// awaitAddresses waits until nodes know from the cluster map where they are.
func (c *cluster) awaitAddresses(nodes ...int) {
	c.t.Helper()
	require.Eventually(c.t, patience, func() error {
		for _, i := range nodes {
			m := c.nodes[i].Topology().Map
			for _, j := range nodes {
				self, want := c.nodes[j].Topology().Self, c.cfgs[j].Advertised.Peer
				if have := m.Node(self).Addresses.Peer; have != want {
					return fmt.Errorf("node %d thinks that %v is at %s, not %s", i+1, self, have, want)
				}
			}
		}
		return nil
	})
}

// TestAllNodesMove starts a cluster on other addresses. The nodes that lead the cluster map know of each other only from a third
// one that has no replica of it.
func TestAllNodesMove(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	c.change(placement.Change{SetHold: &placement.SetHold{Hold: true}}) // else the fourth gets replicas
	seed := c.addEmpty()
	c.awaitReady(seed)
	c.write(0, "a", 20)
	c.moveAll()
	c.start(seed)
	for i := range 2 { // a majority
		c.cfgs[i].Join = []string{c.cfgs[seed].Advertised.Peer}
		c.start(i)
	}
	for _, i := range []int{seed, 0, 1} {
		c.awaitReady(i)
		c.check(i, "a", 20)
	}
	c.awaitAddresses(seed, 0, 1)
}

// TestNodesSwapAddresses gives each node the address of the next one, as containers get them that are started in another order.
func TestNodesSwapAddresses(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	c.write(0, "a", 20)
	for _, n := range c.nodes {
		n.Stop()
	}
	first := c.cfgs[0].Advertised
	for i := range c.cfgs {
		if i+1 < len(c.cfgs) {
			c.cfgs[i].Advertised = c.cfgs[i+1].Advertised
		} else {
			c.cfgs[i].Advertised = first
		}
	}
	for i := range c.nodes {
		c.start(i)
	}
	for i := range c.nodes {
		c.awaitReady(i)
		c.check(i, "a", 20)
	}
	c.awaitAddresses(0, 1, 2)
}
