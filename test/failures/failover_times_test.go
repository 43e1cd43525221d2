package failures

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/failover"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// failoverFault is what befalls the node that leads.
type failoverFault struct {
	name         string
	strike, mend func(*localcluster.Node) error
	planned      bool
}

// TestFailoverTimes measures how long the shards that a node leads take no writes when it is killed, when it stands
// still, and when it is stopped in order and started again. What must hold in any time is in failover_test.go.
func TestFailoverTimes(t *testing.T) {
	require.Measurement(t)
	c := harness.StartFaulty(t, localcluster.Options{})
	for _, fault := range []failoverFault{
		{"killed", (*localcluster.Node).Kill, (*localcluster.Node).Start, false},
		{"paused", (*localcluster.Node).Pause, (*localcluster.Node).Resume, false},
		{"restarted", (*localcluster.Node).Terminate, (*localcluster.Node).Start, true},
	} {
		t.Run(fault.name, func(t *testing.T) { fault.measure(t, c) })
	}
	harness.SameChecksums(t, c)
}

// TestFailoverTimesWhenCutOff is TestFailoverTimes for a node that lives, and whose network is cut: nothing passes between
// it and anybody else, in either direction, and nothing is refused. Clients are on the other side.
func TestFailoverTimesWhenCutOff(t *testing.T) {
	require.Measurement(t)
	network := harness.NewNetwork(t, 3)
	options := localcluster.Options{}
	for id := 1; id <= network.Nodes(); id++ {
		options.Hosts = append(options.Hosts, network.Addr(id).String())
	}
	options.Wrap = func(n *localcluster.Node, cmd *exec.Cmd) error { return network.Wrap(cmd, n.ID) }
	c := harness.StartFaulty(t, options)
	failoverFault{
		name:   "cut off",
		strike: func(n *localcluster.Node) error { return network.IsolateAll(n.ID) },
		mend:   func(*localcluster.Node) error { return network.Heal() },
	}.measure(t, c)
	harness.SameChecksums(t, c)
}

// measure makes trials, each with another node, and reports the longest pause of each.
func (fault failoverFault) measure(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	var gaps failover.Gaps
	harness.SpreadLeaders(t, c) // each victim must lead some shards
	for trial := range 20 {
		victim, other := c.Nodes[trial%len(c.Nodes)], c.Nodes[(trial+1)%len(c.Nodes)]
		waitBalanced(t, c, victim)
		ws := harness.NewWriters(harness.View(t, other), fmt.Sprint(fault.name, trial))
		ws.Avoid(victim.Plain)
		ws.Start()
		gaps = append(gaps, fault.befall(t, ws, victim))
		if err := fault.mend(victim); err != nil {
			t.Fatal(err)
		}
		harness.WaitReady(t, c)
		waitConnected(t, c) // A fault before all connections are there again is a second one at a time.
		ws.WaitProgress(t, 20)
		ws.Halt()
		if fault.planned && ws.Failures() > 0 {
			t.Errorf("%d writes through other nodes failed when node %d was stopped in order", ws.Failures(), victim.ID)
		}
		ws.Check(t)
	}
	t.Logf("%s: %v", fault.name, slices.Sorted(slices.Values(gaps)))
	require.Durations(t, "no writes when the leading node is "+fault.name, gaps)
}

// befall lets the fault strike a node, and returns the longest pause of those shards that the node led.
func (fault failoverFault) befall(t *testing.T, ws *harness.Writers, victim *localcluster.Node) (longest time.Duration) {
	t.Helper()
	ws.WaitProgress(t, 20)
	led, _ := leadsNow(t, victim)
	ws.TakeGaps()
	if err := fault.strike(victim); err != nil {
		t.Fatal(err)
	}
	ws.WaitProgress(t, 20)
	gaps := ws.TakeGaps()
	for _, id := range led {
		longest = max(longest, gaps[id])
	}
	return longest
}

// leadsNow returns which shards of keys a node leads, as it says itself, and how many there are.
func leadsNow(t *testing.T, n *localcluster.Node) (led []katakv.ShardID, all int) {
	t.Helper()
	for _, s := range harness.View(t, n).Shards {
		if s.Slots == nil {
			continue
		}
		all++
		if s.Leader == katakv.NodeID(n.ID) {
			led = append(led, s.ID)
		}
	}
	return led, all
}

// waitConnected waits until every node has all its connections to its peers.
func waitConnected(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	harness.Eventually(t, func() error {
		for _, n := range c.Nodes {
			if up := harness.MetricRows(t, n, "katakv_peer_connected"); slices.Contains(up, 0) {
				return fmt.Errorf("node %d lacks peer connections: %v", n.ID, up)
			}
		}
		return nil
	})
}

// waitBalanced waits until a node leads its share again.
func waitBalanced(t *testing.T, c *localcluster.Cluster, n *localcluster.Node) {
	t.Helper()
	harness.Eventually(t, func() error {
		led, all := leadsNow(t, n)
		if len(led) < all/len(c.Nodes) {
			return fmt.Errorf("node %d leads %d of %d shards", n.ID, len(led), all)
		}
		return nil
	})
}
