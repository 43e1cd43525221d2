package failures

import (
	"context"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func TestKillLeaderFailsOver(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	harness.WriteAll(t, c.Nodes[0].Plain, "before ")
	victim := c.Nodes[1]
	if harness.Leads(t, c.Nodes[0], victim.ID) == 0 {
		t.Fatalf("node %d leads nothing: its loss would show nothing", victim.ID)
	}
	if err := victim.Kill(); err != nil {
		t.Fatal(err)
	}
	killed := time.Now()
	conn := harness.Dial(t, c.Nodes[0].Plain)
	for i := range harness.ManyKeys {
		setAfterLoss(t, conn, i)
	}
	require.Figure(t, "all shards written after the loss", float64(time.Since(killed).Milliseconds()), "ms")
	harness.ReadAll(t, c.Nodes[2].Plain, "after ")
	if n := harness.Leads(t, c.Nodes[0], victim.ID); n != 0 {
		t.Errorf("%d shards are still said to be led by the dead node", n)
	}

	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	if err := victim.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	harness.ReadAll(t, victim.Plain, "after ")
	harness.SameChecksums(t, c)
}

// setAfterLoss writes one key; its leader may have died with the request, which then is sent again.
func setAfterLoss(t *testing.T, conn *client.Conn, i int) {
	t.Helper()
	harness.Eventually(t, func() error {
		_, err := conn.Do(t.Context(), "SET", harness.Key(i), "after "+harness.Key(i))
		return err
	})
}

// TestResume stops a cluster in order, kills the next run whole, and finds all data after either.
func TestResume(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := harness.Start(t, localcluster.Options{Dir: dir, Shards: 5})
	harness.WriteAll(t, c.Nodes[0].Plain, "first ")
	c.Stop()

	c = harness.Start(t, localcluster.Options{Dir: dir})
	if !c.Resumed {
		t.Error("the second run did not find the first")
	}
	harness.ReadAll(t, c.Nodes[1].Plain, "first ")
	harness.WriteAll(t, c.Nodes[1].Plain, "second ")
	for _, n := range c.Nodes {
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	c.Stop()

	c = harness.Start(t, localcluster.Options{Dir: dir})
	harness.ReadAll(t, c.Nodes[2].Plain, "second ")
	harness.SameChecksums(t, c)
}

// TestPlannedStopIsNotNoticed stops a node in order while clients of another one write: none sees an error.
func TestPlannedStopIsNotNoticed(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	stopped := make(chan error, 1)
	go func() { stopped <- c.Nodes[2].Terminate() }()
	for round, done := 0, false; !done || round < 2; round++ {
		select {
		case err := <-stopped:
			if err != nil {
				t.Fatal(err)
			}
			done = true
		default:
		}
		for i := range harness.ManyKeys {
			harness.Do(t, conn, "SET", harness.Key(i), round)
		}
	}
	if n := harness.Leads(t, c.Nodes[0], 3); n != 0 {
		t.Errorf("the stopped node is still said to lead %d shards", n)
	}
}

func TestPausedNodeIsReplacedAndCatchesUp(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 5})
	harness.WriteAll(t, c.Nodes[0].Plain, "before ")
	if err := c.Nodes[1].Pause(); err != nil {
		t.Fatal(err)
	}
	conn := harness.Dial(t, c.Nodes[0].Plain)
	for i := range harness.ManyKeys {
		setAfterLoss(t, conn, i)
	}
	if err := c.Nodes[1].Resume(); err != nil {
		t.Fatal(err)
	}
	harness.ReadAll(t, c.Nodes[1].Plain, "after ")
	harness.SameChecksums(t, c)
}
