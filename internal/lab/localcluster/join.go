package localcluster

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// Join starts another node and returns it once it has joined the cluster. It has no replicas yet. No other method of
// the Cluster may be called meanwhile.
func (c *Cluster) Join(ctx context.Context) (*Node, error) {
	if err := c.checkLogin(ctx); err != nil {
		return nil, err
	}
	id := c.Nodes[len(c.Nodes)-1].ID + 1
	for _, n := range c.Lost {
		id = max(id, n.ID+1) // the map keeps the addresses of lost nodes until they are declared dead
	}
	ports, taken, err := choosePorts(&c.options, id, 1)
	if err != nil {
		return nil, err
	}
	c.PortTaken = cmp.Or(c.PortTaken, taken)
	place := layoutNode{ID: id, Joined: true, Addresses: addressesAt(nth(c.options.Hosts, id, loopbackHost), ports)}
	if err := place.assignSentinel(&c.options); err != nil {
		return nil, err
	}
	var peers []string
	for _, other := range c.Nodes {
		peers = append(peers, other.Peer)
	}
	n := c.add(place)
	// A resumed node gets no --join. If its data is lost, its request could take effect after resumeChanged has killed
	// it, and add a member that never answers.
	n.join = strings.Join(peers, ",")
	if err := n.Start(); err != nil {
		return nil, err
	}
	err = n.poll(ctx, func(ctx context.Context) error {
		answer, err := c.client.Ask(ctx, n.Peer, &wire.NodeStatusRequest{})
		if err == nil {
			err = n.checkIdentity(answer)
		}
		if err == nil && !answer.(*wire.NodeStatus).Active {
			err = fmt.Errorf("node %d has not joined yet", n.ID)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("add a node: %w", err)
	}
	c.layoutMu.Lock()
	defer c.layoutMu.Unlock()
	c.layout.Nodes = append(c.layout.Nodes, place)
	return n, c.layout.write(c.options.Dir)
}

// removedMessage is in the last log line of a node that was removed from its cluster.
const removedMessage = "was removed from cluster"

// removeFromLayout removes a node from the layout, so that the next Start does not start it. Its files stay.
func (c *Cluster) removeFromLayout(n *Node) {
	c.layoutMu.Lock()
	defer c.layoutMu.Unlock()
	c.layout.Nodes = slices.DeleteFunc(c.layout.Nodes, func(l layoutNode) bool { return l.ID == n.ID })
	c.layout.Shrunk = true
	if err := c.layout.write(c.options.Dir); err != nil {
		c.notify(Event{Node: n, Err: err})
	}
}

// resumeChanged resumes a cluster whose nodes have joined, left or lost their data since its creation, and checks its
// settings against the options. Nodes with an empty data directory are killed and moved to c.Lost, and [Start] then
// lets as many new nodes join. The nodes that still have their data must be a majority.
func (c *Cluster) resumeChanged(ctx context.Context) error {
	var lost []*Node
	var has *placement.Map
	owner := c.owner()
	for _, n := range c.Nodes {
		answer, err := owner.Ask(ctx, n.Peer, &wire.NodeStatusRequest{})
		if err != nil {
			return fmt.Errorf("check whether node %d has its data: %w", n.ID, err)
		}
		status, ok := answer.(*wire.NodeStatus)
		switch {
		case !ok:
			return fmt.Errorf("node %d answered %T instead of its status", n.ID, answer)
		case status.Empty:
			lost = append(lost, n)
		case has == nil:
			if has, err = placement.Decode(status.Map); err != nil {
				return fmt.Errorf("node %d: %w", n.ID, err)
			}
		}
	}
	if len(lost) > 0 && 2*len(lost) >= len(c.Nodes) {
		return fmt.Errorf("%d of %d nodes have lost their data, and the rest have no quorum: "+
			"restore the directories, or see 'katakv recover --help'",
			len(lost), len(c.Nodes))
	}
	if has != nil {
		if err := bootstrap.CheckSettings(has, c.options.bootstrap()); err != nil {
			return err
		}
	}
	for _, n := range lost {
		if err := n.Kill(); err != nil {
			return err
		}
		c.removeFromLayout(n)
		c.Nodes = slices.DeleteFunc(c.Nodes, func(other *Node) bool { return other == n })
	}
	c.Lost = lost
	return nil
}

// joinAll lets count nodes join. If it fails, it leaves no process running.
func (c *Cluster) joinAll(ctx context.Context, count int) (*Cluster, error) {
	for range count {
		if _, err := c.Join(ctx); err != nil {
			c.Stop()
			return nil, err
		}
	}
	return c, nil
}

// add appends a Node for an entry of the layout, without starting its process.
func (c *Cluster) add(place layoutNode) *Node {
	dir := filepath.Join(c.options.Dir, fmt.Sprintf("node-%d", place.ID))
	n := &Node{
		ID: place.ID, Addresses: place.Addresses, cluster: c, Log: filepath.Join(dir, "log"),
		Data: nth(c.options.DataDirs, place.ID, filepath.Join(dir, "data")), Sentinel: place.Sentinel,
	}
	c.Nodes = append(c.Nodes, n)
	return n
}
