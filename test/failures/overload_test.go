package failures

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/bench"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// normalClients are as many as any cluster serves without refusing one, and overloadFactor how many times as many come then.
const (
	normalClients  = 600
	overloadFactor = 10
)

// TestOverload lets ten times as many clients come as keep the nodes busy, each with a pipeline of writes. Latencies are reported: they
// depend on the machine. What does not: nobody dies, who is refused may try again, nothing that was acknowledged is lost, and afterwards
// nobody is refused. No shard changes its leader either, if the machine does nothing else.
func TestOverload(t *testing.T) {
	c := harness.StartFaulty(t, localcluster.Options{})
	harness.Eventually(t, func() error { return misplaced(harness.View(t, c.Nodes[0])) })
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "overload")
	ws.Start()
	ws.WaitProgress(t, 1)
	before, usual := terms(t, c), time.Duration(harness.Sized(2, 5))*time.Second
	var plain []string
	for _, n := range c.Nodes {
		plain = append(plain, n.Plain)
	}
	load := func(name string, clients int, length time.Duration) *bench.Result {
		result := &bench.Result{}
		for ; result.Writes == nil && len(result.Errors) == 0 && length <= harness.Patience; length *= 2 { // a slow machine needs longer for the first write
			var err error
			result, err = bench.Run(t.Context(), bench.Config{
				Addrs: plain, Connections: clients, Pipeline: 16, ValueBytes: 128, Keys: 100_000,
				Warmup: 2 * time.Second, Duration: length, Timeout: harness.Patience, Seed: 1,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		if result.Writes == nil {
			t.Fatalf("%s: nothing was written: %v", name, result.FirstErrors)
		}
		harness.Figure(t, name+": writes", result.OperationsPerSecond, "1/s")
		harness.Figure(t, name+": p99", result.Writes.P99Micros/1000, "ms")
		t.Logf("%s: failures %v, such as %v", name, result.Errors, result.FirstErrors)
		return result
	}
	normal := load("normal load", normalClients, usual)
	over := load("ten times as many clients", overloadFactor*normalClients, time.Duration(harness.Sized(8, 60))*time.Second)
	awaitClosedPipelines(t, c)
	after := load("normal load again", normalClients, usual)

	harness.Figure(t, "p99 under overload, as a multiple of the normal one", over.Writes.P99Micros/normal.Writes.P99Micros, "")
	harness.CheckAlive(t, c)
	if now := terms(t, c); require.Full() && !maps.Equal(before, now) {
		t.Errorf("leaders changed: terms were %v, are %v", before, now)
	}
	for _, kind := range []string{"ERR", "INTERNAL", "CONNECTION", "TIMEOUT"} {
		if over.Errors[kind] > 0 {
			t.Errorf("under overload: %s", over.FirstErrors[kind])
		}
	}
	if after.Errors["TRYAGAIN"] > 0 {
		t.Errorf("after the overload: %s", after.FirstErrors["TRYAGAIN"])
	}
	ws.WaitProgress(t, 1)
	ws.Halt()
	ws.Check(t)
	harness.SameChecksums(t, c)
}

// awaitClosedPipelines waits for the end of an overload: a node still executes what closed connections have sent, and
// counts them as open until then.
func awaitClosedPipelines(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	harness.Eventually(t, func() error {
		for _, n := range c.Nodes {
			open := harness.Metric(t, n, "katakv_connections")
			if open > normalClients {
				return fmt.Errorf("node %d has %v connections", n.ID, open)
			}
		}
		return nil
	})
}
