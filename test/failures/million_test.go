package failures

import (
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestMillionKeys loads a million keys of 128 bytes and reports what they cost.
func TestMillionKeys(t *testing.T) {
	require.Measurement(t)
	c := harness.StartFaulty(t, localcluster.Options{})
	all := &harness.Bulk{Count: 1_000_000, ValueBytes: 128, Prefix: "key:", Seed: require.Seed(t)}
	began := time.Now()
	all.Write(t, c.Nodes...)
	took := time.Since(began).Seconds()
	harness.Figure(t, "load time", took, "s")
	harness.Figure(t, "keys loaded in a second", float64(all.Count)/took, "")
	var disk int64
	for _, n := range c.Nodes {
		disk += harness.DiskBytes(t, n.Data)
	}
	harness.Figure(t, "disk bytes per key on all nodes", float64(disk)/float64(all.Count), "bytes")
	harness.CheckMemory(t, c, "resident memory")

	harness.KillAll(t, c)
	began = time.Now()
	harness.StartAll(t, c)
	firstRead(t, c.Nodes[0], all, began)
	harness.WaitReady(t, c)
	harness.Figure(t, "restart to leaders for all shards", time.Since(began).Seconds(), "s")
	all.Read(t, c.Nodes...)
	harness.CheckMemory(t, c, "resident memory after restart and reading")
}

// firstRead reads through a node that is starting until a key is there.
func firstRead(t *testing.T, n *localcluster.Node, all *harness.Bulk, began time.Time) {
	t.Helper()
	harness.Eventually(t, func() error {
		conn, err := client.Dial(t.Context(), n.Plain, client.Options{})
		if err != nil {
			return err
		}
		defer conn.Close()
		value, err := conn.Do(t.Context(), "GET", all.Key(0))
		if err == nil && string(value.Bytes) != string(all.Value(0)) {
			t.Fatalf("the first read after the restart gave %v", value)
		}
		return err
	})
	harness.Figure(t, "restart to first read", time.Since(began).Seconds(), "s")
}
