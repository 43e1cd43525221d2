package harness

import (
	"context"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
)

// pool holds the shared clusters that no test is using.
var pool struct {
	sync.Mutex
	idle []*sharedCluster
}

type sharedCluster struct {
	*localcluster.Cluster
	dir   string
	epoch katakv.Epoch // when the cluster became ready
}

// Borrow returns a ready cluster with default options and no keys, for the test's exclusive use. Later tests reuse the
// cluster unless this one fails.
//
// Only keys are reset. Use [Start] for a test that injects faults, changes settings or users, loads scripts, sends
// fixed request ids, or reads cumulative metrics or logs.
func Borrow(t *testing.T) *localcluster.Cluster {
	t.Helper()
	c := takeIdle()
	for c != nil && !c.reusable(t.Context()) {
		t.Log("discarding a shared cluster that has changed")
		c.discard()
		c = takeIdle()
	}
	fresh := c == nil
	if fresh {
		c = startShared(t)
	}
	t.Cleanup(func() { c.release(t) })
	WaitReady(t, c.Cluster)
	if fresh {
		c.epoch = View(t, c.Nodes[0]).Epoch
	}
	// A fresh cluster is flushed too, so that a test starts from the same state in any order.
	Do(t, Dial(t, c.Nodes[0].Plain), "FLUSHALL")
	SameChecksums(t, c.Cluster) // followers have applied the flush
	return c.Cluster
}

func startShared(t *testing.T) *sharedCluster {
	t.Helper()
	dir, err := os.MkdirTemp("", "katakv-shared-") //nolint:usetesting // outlives the test
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	c, err := localcluster.Start(ctx, localcluster.Options{Binary: Executable, Dir: dir})
	if err != nil {
		_ = os.RemoveAll(dir)
		t.Fatal(err)
	}
	return &sharedCluster{Cluster: c, dir: dir}
}

// takeIdle removes a cluster from the pool. It returns nil if the pool is empty.
func takeIdle() *sharedCluster {
	pool.Lock()
	defer pool.Unlock()
	if len(pool.idle) == 0 {
		return nil
	}
	c := pool.idle[0]
	pool.idle = pool.idle[1:]
	return c
}

// reusable reports whether all nodes answer, the cluster map is unchanged, and leaders are still on all nodes.
func (c *sharedCluster) reusable(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	leadsNothing := func(n adminapi.NodeRow) bool { return n.Leads == 0 }
	for _, n := range c.Nodes {
		var view adminapi.ClusterView
		err := adminapi.Fetch(ctx, n.HTTP, "/v1/cluster", &view)
		if err != nil || view.Epoch != c.epoch || slices.ContainsFunc(view.Nodes, leadsNothing) {
			return false
		}
	}
	return true
}

// release returns the cluster to the pool, or discards it if the test has failed.
func (c *sharedCluster) release(t *testing.T) {
	checkNoPanics(t, c.Cluster)
	if t.Failed() {
		for _, n := range c.Nodes {
			t.Logf("the end of shared node %d's log:\n%s", n.ID, n.LogTail())
		}
		c.discard()
		return
	}
	pool.Lock()
	defer pool.Unlock()
	pool.idle = append(pool.idle, c)
}

func (c *sharedCluster) discard() {
	c.Stop()
	_ = os.RemoveAll(c.dir) // a leftover temporary directory affects no test
}

// stopShared stops the shared clusters after the last test.
func stopShared() {
	for c := takeIdle(); c != nil; c = takeIdle() {
		c.discard()
	}
}
