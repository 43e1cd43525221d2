package node_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/engine/pebble"
	"github.com/katakv/katakv/internal/testbed/require"
)

// addEmpty starts one more node with an empty directory, which asks the others to be taken in.
func (c *cluster) addEmpty() int {
	c.t.Helper()
	i := len(c.nodes)
	c.cfgs = append(c.cfgs, node.Config{
		Dir: filepath.Join(c.t.TempDir(), fmt.Sprint(i+1)), TickInterval: c.cfgs[0].TickInterval,
		Join: []string{c.cfgs[1].Advertised.Peer, c.cfgs[0].Advertised.Peer},
	})
	c.nodes = append(c.nodes, nil)
	c.start(i)
	return i
}

func TestJoin(t *testing.T) {
	c := newCluster(t)
	early := c.addEmpty() // nobody can take it in yet
	c.bootstrap()
	c.awaitReady(early)
	id := c.nodes[early].Topology().Self
	if id != 4 {
		t.Fatalf("the node that joined is %v", id)
	}
	c.write(early, "through the new node ", 20)
	for i := range 3 {
		require.Eventually(t, patience, func() error {
			if c.nodes[i].Topology().Map.Node(id) == nil {
				return fmt.Errorf("node %d does not know %v", i+1, id)
			}
			return nil
		})
	}

	// It is the same node after a restart, and whoever asks with its token again gets the same id.
	c.nodes[early].Stop()
	token := c.nodes[0].Topology().Map.Node(id).Token
	again := c.nodes[1].Joiner.Admin(&wire.JoinRequest{Token: token, Addresses: c.cfgs[early].Advertised}).(*wire.JoinReply)
	if again.Node != id || again.Error != "" {
		t.Errorf("the same token: got %v, %q", again.Node, again.Error)
	}
	c.start(early)
	c.awaitReady(early)

	stranger := newCluster(t)
	stranger.id++
	stranger.cfgs[0].Join = []string{c.cfgs[0].Advertised.Peer}
	stranger.bootstrap()
	stranger.nodes[0].Stop()
	stranger.start(0)
	select {
	case err := <-stranger.nodes[0].Failed():
		if !strings.Contains(err.Error(), "remove --join") {
			t.Errorf("a member of another cluster: got %v", err)
		}
	case <-time.After(patience):
		t.Error("a member of another cluster does not notice")
	}

	other := c.nodes[1].Joiner.Admin(&wire.JoinRequest{Token: "another", Addresses: c.cfgs[early].Advertised}).(*wire.JoinReply)
	if !other.Again || !strings.Contains(other.Error, "same peer address") {
		t.Errorf("another node at its address: got %+v", other)
	}
}

// TestRestartOfPreparedNode restarts nodes that had prepared and were not active yet. One that joins goes on by itself.
// A founder must wait until it is activated, since others may not have prepared.
func TestRestartOfPreparedNode(t *testing.T) {
	c := newCluster(t)
	c.bootstrapNode(0, c.firstMap(founders), false)
	c.nodes[0].Stop()
	c.start(0)
	if s := c.nodes[0].Joiner.Admin(&wire.NodeStatusRequest{}).(*wire.NodeStatus); s.Empty || s.Active {
		t.Fatalf("a founder after its restart: got empty %v, active %v, want neither", s.Empty, s.Active)
	}
	c.bootstrap()

	joining, id := c.addPrepared()
	c.start(joining)
	c.awaitReady(joining)
	if got := c.nodes[joining].Topology().Self; got != id {
		t.Errorf("the node that joins: got id %v, want %v", got, id)
	}
}

// addPrepared adds a node that stopped while it joined: its directory says which member it is, but not that it is active.
func (c *cluster) addPrepared() (int, katakv.NodeID) {
	c.t.Helper()
	i := len(c.nodes)
	c.cfgs = append(c.cfgs, node.Config{Dir: filepath.Join(c.t.TempDir(), fmt.Sprint(i+1)), Cores: 1, TickInterval: c.cfgs[0].TickInterval})
	c.nodes = append(c.nodes, nil)
	c.start(i) // to get an address
	c.nodes[i].Stop()
	c.cfgs[i].Join = []string{c.cfgs[0].Advertised.Peer}

	dir, err := datadir.Open(c.cfgs[i].Dir)
	if err != nil {
		c.t.Fatal(err)
	}
	token, err := dir.JoinToken()
	if err != nil {
		c.t.Fatal(err)
	}
	reply := c.nodes[0].Joiner.Admin(&wire.JoinRequest{
		Token: token, Addresses: c.cfgs[i].Advertised, FeatureLevel: katakv.MaxFeatureLevel,
	}).(*wire.JoinReply)
	m, err := placement.Decode(reply.Map)
	if err != nil {
		c.t.Fatalf("%v; the member says %q", err, reply.Error)
	}
	id := datadir.Identity{Cluster: m.Cluster, Node: reply.Node, Cores: 1, Stage: datadir.Prepared}
	if err := dir.Prepare(id); err != nil {
		c.t.Fatal(err)
	}
	engine, err := pebble.Open(dir.StatePath(), pebble.Options{})
	if err != nil {
		c.t.Fatal(err)
	}
	if err := errors.Join(engine.Close(), dir.SetMap(m), dir.SetIdentity(id), dir.Close()); err != nil {
		c.t.Fatal(err)
	}
	return i, reply.Node
}

// TestRemovedNode removes a node that runs and one that is down.
func TestRemovedNode(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	c.change(placement.Change{SetHold: &placement.SetHold{Hold: true}}) // else they get replicas
	running, down := c.addEmpty(), c.addEmpty()
	c.awaitReady(running)
	c.awaitReady(down)
	ids := []katakv.NodeID{c.nodes[running].Topology().Self, c.nodes[down].Topology().Self}
	c.nodes[down].Stop()
	for _, id := range ids {
		c.change(placement.Change{RemoveNode: &placement.RemoveNode{ID: id}})
	}
	c.awaitRemoved(running)
	c.start(down)
	c.awaitRemoved(down)
	for _, i := range []int{running, down} {
		c.nodes[i].Stop()
		if _, err := c.open(i); err == nil || !strings.Contains(err.Error(), "--join") {
			t.Errorf("started once more: got %v", err)
		}
	}
	if r := c.do(0, get("k"))[0]; r.Kind != command.ReplyNil {
		t.Errorf("the others: got %+v", r)
	}
}

// awaitRemoved waits until a node says that it was removed.
func (c *cluster) awaitRemoved(i int) {
	c.t.Helper()
	select {
	case err := <-c.nodes[i].Failed():
		if !strings.Contains(err.Error(), "was removed from cluster") {
			c.t.Errorf("node %d: %v", i+1, err)
		}
	case <-time.After(patience):
		c.t.Fatalf("node %d does not notice that it was removed", i+1)
	}
}
