package failures

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/system"
	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// loadConnections, each with a connection to every node, and loadPipeline keep far more operations in flight than
// three nodes can serve on a small machine, of values as large as records are.
const loadConnections = 256

const loadPipeline = 16

const loadValueBytes = 1 << 10

const loadKeys = 50_000

const loadReads = 50 // percent

// burners is how many processes that only compute run beside: one a processor.
var burners = runtime.NumCPU()

// TestNoElectionUnderFullLoad counts elections while nothing is wrong except that the machine has far more to do than it can:
// clients with thousands of operations in flight, and processes that compute. What is asserted is what never depends on
// how fast the machine is: nothing that was acknowledged is lost, all replicas are equal in the end, and no node blames
// its network.
func TestNoElectionUnderFullLoad(t *testing.T) {
	require.Measurement(t)
	c := harness.StartFaulty(t, localcluster.Options{})
	harness.Eventually(t, func() error { return misplaced(harness.View(t, c.Nodes[0])) }) // who leads is moved before, not meanwhile
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "load")
	ws.Start()
	burn(t, burners)
	ws.WaitProgress(t, 1)
	before := terms(t, c)
	result, err := bench.Run(t.Context(), bench.Config{
		Addrs: clusterAddrs(c), Cluster: true, Connections: loadConnections, Pipeline: loadPipeline, ValueBytes: loadValueBytes,
		Keys: loadKeys, ReadPercent: loadReads, Duration: 10 * time.Minute, Seed: 1,
	})
	if err != nil {
		t.Fatal(err)
	}
	elections := uint64(0)
	for shard, term := range terms(t, c) {
		elections += uint64(term - before[shard])
	}
	longest := 0.0
	for _, n := range c.Nodes {
		longest = max(longest, slices.Max(harness.MetricRows(t, n, "katakv_probe_gap_longest_seconds")))
		wantReliableNetwork(t, n)
	}
	ws.Halt()
	ws.Check(t)
	harness.SameChecksums(t, c)
	harness.Figure(t, "elections under full load", float64(elections), "")
	harness.Figure(t, "longest time without an answered probe", 1000*longest, "ms")
	harness.Figure(t, "operations per second under full load", result.OperationsPerSecond, "1/s")
	t.Logf("%d processes that compute; failures: %v, %v", burners, result.Errors, result.FirstErrors)
}

// wantReliableNetwork checks that a node has never given up its leaders for packet loss or outages.
func wantReliableNetwork(t *testing.T, n *localcluster.Node) {
	t.Helper()
	log, err := os.ReadFile(n.Log)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(log, []byte("repair its network")) {
		t.Errorf("node %d has blamed its network:\n%s", n.ID, log)
	}
}

// burn runs processes that only compute until the end of the test.
func burn(t *testing.T, count int) {
	t.Helper()
	for range count {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
		release, err := system.StartChild(cmd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Wait() // it was killed
			release()
		})
	}
}

// terms returns the newest term of each shard.
func terms(t *testing.T, c *localcluster.Cluster) map[katakv.ShardID]katakv.Term {
	t.Helper()
	newest := map[katakv.ShardID]katakv.Term{}
	for _, n := range c.Nodes {
		var answer struct{ Replicas []adminapi.ReplicaRow }
		if err := adminapi.Fetch(t.Context(), n.HTTP, "/v1/replicas", &answer); err != nil {
			t.Fatal(err)
		}
		for _, r := range answer.Replicas {
			newest[r.Shard] = max(newest[r.Shard], r.Term)
		}
	}
	return newest
}

// misplaced says which shard is not led from where it should be.
func misplaced(v *adminapi.ClusterView) error {
	for _, s := range v.Shards {
		if s.Leader != s.PreferredLeader {
			return fmt.Errorf("%v is led by %v, not by %v", s.ID, s.Leader, s.PreferredLeader)
		}
	}
	return nil
}

func clusterAddrs(c *localcluster.Cluster) []string {
	var addrs []string
	for _, n := range c.Nodes {
		addrs = append(addrs, n.Cluster)
	}
	return addrs
}
