package failures

import (
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestTenNodesDieInTurn kills every node of ten, one after the other, under clients that write.
// Each comes back before the next one goes.
func TestTenNodesDieInTurn(t *testing.T) {
	require.Measurement(t)
	c := harness.StartFaulty(t, localcluster.Options{Nodes: 10, Shards: 64})
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "ten")
	ws.Start()
	defer ws.Halt()
	ws.WaitProgress(t, 5)
	began := time.Now()
	for _, n := range c.Nodes {
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
		ws.WaitProgress(t, 20) // without it
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		harness.WaitReady(t, c)
	}
	harness.Figure(t, "time of all deaths", time.Since(began).Seconds(), "s")
	ws.Halt()
	ws.Check(t)
	harness.SameChecksums(t, c)
	acked := int64(0)
	for _, w := range ws.All {
		acked += w.Acked.Load()
	}
	harness.Figure(t, "writes acknowledged, and none of them lost", float64(acked), "")
}
