package failures

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/failover"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestNoAckedWriteLost kills a node with kill -9 under writers on keys of all shards and starts it again.
func TestNoAckedWriteLost(t *testing.T) {
	require.Measurement(t)
	c := harness.StartFaulty(t, localcluster.Options{})
	seed := require.Seed(t)
	t.Logf("seed %d", seed)
	victims := rand.New(rand.NewPCG(seed, 1)).Perm(len(c.Nodes))
	const perPhase = 200 // acknowledgements of each writer
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "writer")
	ws.Start()
	defer ws.Halt()
	ws.WaitProgress(t, perPhase)

	var led, others, back failover.Gaps
	for _, victim := range victims {
		n := c.Nodes[victim]
		leaders := harness.View(t, n).Shards
		ws.TakeGaps()
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
		ws.WaitProgress(t, perPhase)
		gaps := ws.TakeGaps()
		for _, s := range leaders {
			gap, ok := gaps[s.ID]
			switch {
			case !ok: // the meta shard has no writers
			case s.Leader == katakv.NodeID(n.ID):
				led = append(led, gap)
			default:
				others = append(others, gap)
			}
		}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		harness.WaitReady(t, c)
		ws.WaitProgress(t, perPhase)
		for _, gap := range ws.TakeGaps() {
			back = append(back, gap)
		}
	}
	ws.Halt()
	ws.Check(t)
	harness.SameChecksums(t, c)
	require.Durations(t, "longest gap of a shard led by the killed node", led)
	require.Durations(t, "longest gap of a shard led elsewhere", others)
	require.Durations(t, "longest gap while the node comes back", back)
}

// TestAllNodesKilled kills all nodes at once in the middle of writes, several times.
func TestAllNodesKilled(t *testing.T) {
	require.Measurement(t)
	c := harness.StartFaulty(t, localcluster.Options{})
	const perPhase = 100
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "writer")
	defer ws.Halt()
	var outages failover.Gaps
	for range 10 {
		ws.Start()
		ws.WaitProgress(t, perPhase)
		ws.TakeGaps()
		harness.KillAll(t, c)
		harness.StartAll(t, c)
		ws.WaitProgress(t, 1)
		for _, gap := range ws.TakeGaps() {
			outages = append(outages, gap)
		}
		ws.Halt()
		harness.WaitReady(t, c)
		ws.Check(t)
		if t.Failed() {
			return
		}
	}
	harness.SameChecksums(t, c)
	require.Durations(t, "longest gap of a shard when all nodes are killed and started", outages)
}

// TestLaggingNodeCatchesUp stops one node while many writes pass. Small values leave the missing entries in
// memory, and large ones on disk, and the node gets them. If the others have restarted, it gets snapshots.
func TestLaggingNodeCatchesUp(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name       string
		valueBytes int
		bySnapshot bool
		serve      []string
		stop, back func(*localcluster.Node) error
	}{
		{"killed", 128, false, nil, (*localcluster.Node).Kill, (*localcluster.Node).Start},
		{"paused", harness.Sized(4096, 1024), false, []string{"--memory", "384MiB"}, (*localcluster.Node).Pause, (*localcluster.Node).Resume},
		{"paused while the others restart", 1024, true, []string{"--memory", "96MiB"}, (*localcluster.Node).Pause, (*localcluster.Node).Resume},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := harness.StartFaulty(t, localcluster.Options{ServeArgs: test.serve})
			all := &harness.Bulk{Count: harness.Sized(20_000, 200_000), ValueBytes: test.valueBytes, Prefix: "lag:", Seed: require.Seed(t)}
			lagging := c.Nodes[2]
			if err := test.stop(lagging); err != nil {
				t.Fatal(err)
			}
			all.Write(t, c.Nodes[0], c.Nodes[1])
			if test.bySnapshot {
				for _, n := range c.Nodes[:2] {
					if err := errors.Join(n.Restart(), n.WaitAnswering(t.Context())); err != nil {
						t.Fatal(err)
					}
				}
			}
			began := time.Now()
			if err := test.back(lagging); err != nil {
				t.Fatal(err)
			}
			harness.SameChecksums(t, c)
			harness.Figure(t, "time to catch up, node "+test.name, time.Since(began).Seconds(), "s")
			logged := loggedBytes(t, c.Nodes[0], lagging) / float64(all.Count*all.ValueBytes)
			harness.Figure(t, "share of the writes in its log, node "+test.name, logged, "")
			if bySnapshot := logged < 1; bySnapshot != test.bySnapshot {
				t.Errorf("its log holds %.1f of the writes, want snapshots instead of entries: %v", logged, test.bySnapshot)
			}
			all.Read(t, lagging)
		})
	}
}

// loggedBytes returns what a node has written to its log since it was started. A node publishes its counters from
// time to time: those that count a write made now count all that came before it.
func loggedBytes(t *testing.T, other, n *localcluster.Node) float64 {
	t.Helper()
	published := harness.Metric(t, n, "katakv_log_records_total")
	harness.Do(t, harness.Dial(t, other.Plain), "SET", "marker", "")
	harness.Eventually(t, func() error {
		if harness.Metric(t, n, "katakv_log_records_total") == published {
			return fmt.Errorf("node %d publishes no new counters", n.ID)
		}
		return nil
	})
	return harness.Metric(t, n, "katakv_log_written_bytes_total")
}
