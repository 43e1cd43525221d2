package memory

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// cluster has each node in a control group of its own.
type cluster struct {
	*localcluster.Cluster
	// confine has a function for each node that makes a command run in its group.
	confine []func(*exec.Cmd)
}

// start starts a cluster with the default settings, and a limit for each node.
func start(t *testing.T, nodes, mib int) *cluster {
	t.Helper()
	c := &cluster{}
	for range nodes {
		c.confine = append(c.confine, newGroup(t, mib))
	}
	c.Cluster = harness.Start(t, localcluster.Options{
		Nodes: nodes,
		Wrap: func(n *localcluster.Node, cmd *exec.Cmd) error {
			// The node sizes itself, and shares its limit with no other.
			isSize := func(variable string) bool { return strings.HasPrefix(variable, "KATAKV_MEMORY=") }
			cmd.Env = append(slices.DeleteFunc(cmd.Env, isSize), "KATAKV_LOCAL_NODES=1")
			c.confine[n.ID-1](cmd)
			return nil
		},
	})
	return c
}

// run runs a load to its end.
func (c *cluster) run(t *testing.T, l load) *result {
	t.Helper()
	return c.runUntil(t, nil, l)[0]
}

// runUntil runs loads at the same time, until they have ended or wait returns. wait may be nil. Meanwhile a small client
// must be served, and afterwards all nodes must be alive.
func (c *cluster) runUntil(t *testing.T, wait func([]*result), loads ...load) (results []*result) {
	t.Helper()
	small := harness.Dial(t, c.Nodes[0].Plain)
	running, stop := context.WithCancel(t.Context())
	var clients, watcher sync.WaitGroup
	watcher.Go(func() { serveSmallClient(running, t, small) })
	for i := range loads {
		r := &result{}
		results = append(results, r)
		clients.Go(func() { loads[i].run(running, c.Nodes, r) })
	}
	if wait == nil {
		clients.Wait()
	} else {
		wait(results)
	}
	stop()
	clients.Wait()
	watcher.Wait()
	for i, r := range results {
		t.Logf("%v: %v", &loads[i], r)
	}
	c.checkAlive(t)
	return results
}

// checkAlive checks that no node has died, and that each takes a write once it has worked off the load.
func (c *cluster) checkAlive(t *testing.T) {
	t.Helper()
	for _, n := range c.Nodes {
		harness.Eventually(t, func() error {
			if !n.Running() {
				t.Fatalf("node %d has died", n.ID)
			}
			conn, err := client.Dial(t.Context(), n.Plain, client.Options{})
			if err != nil {
				return err
			}
			defer conn.Close()
			_, err = conn.Do(t.Context(), "SET", "alive", n.ID)
			return err
		})
	}
}

// serveSmallClient writes and reads a small value ten times a second. Overload may delay or refuse a command, but the
// client must get through again within [harness.Patience].
func serveSmallClient(running context.Context, t *testing.T, conn *client.Conn) {
	ticker := time.NewTicker(100 * time.Millisecond)
	defer ticker.Stop()
	served, longest := time.Now(), time.Duration(0)
	for running.Err() == nil {
		<-ticker.C
		ctx, cancel := context.WithDeadline(t.Context(), served.Add(harness.Patience))
		_, err := conn.Do(ctx, "SET", "small", "value")
		if err == nil {
			_, err = conn.Do(ctx, "GET", "small")
		}
		expired := ctx.Err() != nil
		cancel()
		switch {
		case err == nil:
			longest, served = max(longest, time.Since(served)), time.Now()
		case expired || conn.Err() != nil:
			t.Errorf("the small client is not served: %v", err)
			return
		}
	}
	t.Logf("the small client has waited for up to %v", longest.Round(time.Millisecond))
}

// restartLast kills the last node, and starts it again.
func (c *cluster) restartLast(t *testing.T) {
	t.Helper()
	n := c.Nodes[len(c.Nodes)-1]
	if !n.Running() {
		return // checkAlive reports that
	}
	err := errors.Join(n.Kill(), n.Start())
	if err != nil {
		t.Error(err)
	}
}

// crash kills all nodes, and checks that they start again.
func (c *cluster) crash(t *testing.T) {
	t.Helper()
	harness.KillAll(t, c.Cluster)
	harness.StartAll(t, c.Cluster)
	harness.WaitReady(t, c.Cluster)
	c.checkAlive(t)
}
