package node_test

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// patience bounds waiting for something that must happen; it is no assertion about speed.
const patience = 60 * time.Second

// cluster is three nodes in this process, over loopback and real files.
type cluster struct {
	t     *testing.T
	id    katakv.ClusterID
	nodes []*node.Node
	cfgs  []node.Config
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	return newClusterWithTimeout(t, patience)
}

// newClusterWithTimeout is newCluster for a test that has to wait until requests expire.
func newClusterWithTimeout(t *testing.T, requestTimeout time.Duration) *cluster {
	t.Helper()
	require.Integration(t) // leases and failure detection run in real time
	c := &cluster{t: t, id: 99}
	dir := t.TempDir()
	for i := range founders {
		c.cfgs = append(c.cfgs, node.Config{
			Dir:            filepath.Join(dir, fmt.Sprint(i+1)),
			Cores:          1 + i, // what peers send is sorted to them, and a split makes replicas for other ones
			TickInterval:   20 * time.Millisecond,
			RequestTimeout: requestTimeout,
		})
		c.nodes = append(c.nodes, nil)
		c.start(i)
	}
	t.Cleanup(func() {
		for _, n := range c.nodes {
			if n != nil {
				n.Stop()
			}
		}
	})
	return c
}

// restart stops all nodes, starts them again and waits until each is ready.
func (c *cluster) restart() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.Stop()
	}
	for i := range c.nodes {
		c.start(i)
	}
	for i := range c.nodes {
		c.awaitReady(i)
	}
}

// start runs node i, on the address it had before if it had one.
func (c *cluster) start(i int) {
	c.t.Helper()
	n, err := c.open(i)
	if err != nil {
		c.t.Fatal(err)
	}
	n.Start()
	c.nodes[i] = n
}

func (c *cluster) open(i int) (*node.Node, error) {
	c.t.Helper()
	cfg := &c.cfgs[i]
	address := "127.0.0.1:0"
	if cfg.Advertised.Peer != "" {
		address = cfg.Advertised.Peer
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		c.t.Fatal(err)
	}
	cfg.Listener = l
	cfg.Advertised = placement.Addresses{Peer: l.Addr().String(), Cluster: "127.0.0.1:1", Plain: "127.0.0.1:2", HTTP: "127.0.0.1:3"}
	return node.Open(*cfg)
}

// founders is how many nodes a cluster begins with.
const founders = 3

func (c *cluster) bootstrap() { c.bootstrapWith(founders) }

// bootstrapWith creates the cluster with so many replicas of each shard. Its first map knows no feature levels, so it
// waits until the level has risen: before that, most commands are refused.
func (c *cluster) bootstrapWith(replicas int) {
	c.t.Helper()
	m := c.firstMap(replicas)
	for _, activate := range []bool{false, true} {
		for i := range founders {
			c.bootstrapNode(i, m, activate)
		}
	}
	for i := range founders {
		c.awaitReady(i)
		require.Eventually(c.t, patience, func() error {
			if level := c.nodes[i].Topology().Map.FeatureLevel; level != katakv.MaxFeatureLevel {
				return fmt.Errorf("node %d takes the feature level for %d", i+1, level)
			}
			return nil
		})
	}
}

func (c *cluster) firstMap(replicas int) *placement.Map {
	c.t.Helper()
	var nodes []placement.Node
	for i := range founders {
		nodes = append(nodes, placement.Node{Weight: 1, Addresses: c.cfgs[i].Advertised, FeatureLevel: katakv.MinFeatureLevel})
	}
	m, err := placement.Bootstrap(c.id, nodes, 6, placement.Settings{Replicas: replicas, MaxValueBytes: 1 << 20})
	if err != nil {
		c.t.Fatal(err)
	}
	return m
}

// bootstrapNode prepares or activates founder i.
func (c *cluster) bootstrapNode(i int, m *placement.Map, activate bool) {
	c.t.Helper()
	request := &wire.BootstrapRequest{Node: m.Nodes[i].ID, Map: m.Encode(), Activate: activate}
	if reply := c.nodes[i].Joiner.Admin(request).(*wire.BootstrapReply); reply.Error != "" {
		c.t.Fatal(reply.Error)
	}
}

func (c *cluster) awaitReady(i int) {
	c.t.Helper()
	require.Eventually(c.t, patience, func() error {
		health := c.nodes[i].Health()
		if err := health.NodeProblem(c.nodes[i].Topology().Self); err != nil {
			return fmt.Errorf("node %d: %w", i+1, err)
		}
		return nil
	})
}

func (c *cluster) do(i int, ops ...command.Operation) []command.Reply {
	c.t.Helper()
	calls := make([]router.Call, len(ops))
	for j := range ops {
		calls[j].Operation = ops[j]
	}
	c.nodes[i].Run(context.Background(), router.Batch{Mode: router.Forward, Calls: calls})
	replies := make([]command.Reply, len(ops))
	for j := range calls {
		replies[j] = calls[j].Reply
	}
	return replies
}

func set(key, value string) command.Operation {
	return command.New("set", []byte(key), []byte(value))
}

func get(key string) command.Operation {
	return command.New("get", []byte(key))
}

// write sets n keys. On a busy machine a node may be suspected for a moment, which leaves the outcome of a forwarded
// write unknown. It is then sent again, as a client would do.
func (c *cluster) write(through int, prefix string, n int) {
	c.t.Helper()
	for i := range n {
		key := fmt.Sprintf("%s%d", prefix, i)
		r := c.do(through, set(key, "value of "+key))[0]
		for attempt := 1; attempt < 3 && r.Err != nil && r.Err.Code == katakv.CodeUnknown; attempt++ {
			c.t.Logf("SET %s: %v", key, r.Err)
			r = c.do(through, set(key, "value of "+key))[0]
		}
		if r.Kind != command.ReplyOK {
			c.t.Fatalf("SET %s: %+v %v", key, r, r.Err)
		}
	}
}

func (c *cluster) check(through int, prefix string, n int) {
	c.t.Helper()
	for i := range n {
		key := fmt.Sprintf("%s%d", prefix, i)
		if r := c.do(through, get(key))[0]; string(r.Bulk) != "value of "+key {
			c.t.Fatalf("GET %s through node %d: %q %v", key, through+1, r.Bulk, r.Err)
		}
	}
}

func TestClusterServesStopsAndResumes(t *testing.T) {
	c := newCluster(t)
	if r := c.do(0, get("a"))[0]; r.Err == nil || r.Err.Prefix() != "LOADING" {
		t.Fatalf("before there is a cluster: %+v", r)
	}
	c.bootstrap()
	c.write(0, "a", 50)
	for i := range c.nodes {
		c.check(i, "a", 50)
	}

	t.Log("one node stops: the others take over")
	c.nodes[2].Stop()
	c.write(0, "b", 50)
	c.check(1, "b", 50)

	t.Log("it comes back")
	c.start(2)
	c.awaitReady(2)
	c.check(2, "a", 50)
	c.check(2, "b", 50)

	t.Log("all stop and come back")
	c.restart()
	for i := range c.nodes {
		c.check(i, "a", 50)
		c.check(i, "b", 50)
	}
	for i, n := range c.nodes {
		select {
		case err := <-n.Failed():
			t.Errorf("node %d failed: %v", i+1, err)
		default:
		}
	}
}

func TestAddressesAreAnnounced(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	c.nodes[1].Stop()
	c.cfgs[1].Advertised.Peer = "" // another port
	c.start(1)
	want := c.cfgs[1].Advertised.Peer
	require.Eventually(t, patience, func() error {
		for i, n := range c.nodes {
			if got := n.Topology().Map.Node(2).Addresses.Peer; got != want {
				return fmt.Errorf("node %d has the address %s, want %s", i+1, got, want)
			}
		}
		return nil
	})
	c.write(1, "x", 20)
	c.check(0, "x", 20)
}

func TestBootstrapRefusesWhatWouldLoseVotes(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	m := c.nodes[0].Topology().Map
	other := *m
	other.Cluster = 100
	tests := []struct {
		name string
		req  wire.BootstrapRequest
		ok   bool
	}{
		{"the same again", wire.BootstrapRequest{Node: 1, Map: m.Encode()}, true},
		{"activation again", wire.BootstrapRequest{Node: 1, Map: m.Encode(), Activate: true}, true},
		{"another node", wire.BootstrapRequest{Node: 2, Map: m.Encode()}, false},
		{"another cluster", wire.BootstrapRequest{Node: 1, Map: other.Encode()}, false},
		{"nonsense", wire.BootstrapRequest{Node: 1, Map: []byte("{")}, false},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			reply := c.nodes[0].Joiner.Admin(&tt.req).(*wire.BootstrapReply)
			if (reply.Error == "") != tt.ok {
				t.Errorf("got %q", reply.Error)
			}
		})
	}
}
