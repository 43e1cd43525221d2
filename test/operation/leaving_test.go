package operation

import (
	"bytes"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// mentions counts the places at which a reply has a node's id.
func mentions(reply client.Value, id []byte) (count int) {
	if bytes.Equal(reply.Bytes, id) {
		return 1
	}
	for _, element := range reply.Elems {
		count += mentions(element, id)
	}
	return count
}

// TestLeadersMoveAtTheStartOfAShutdown: a cluster client must be redirected while the node still answers, because the
// address of a deleted pod drops packets.
func TestLeadersMoveAtTheStartOfAShutdown(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 6, ServeArgs: []string{"--shutdown-delay=10m"}})
	t.Cleanup(func() { harness.KillAll(t, c) })
	harness.SpreadLeaders(t, c)
	leaving := c.Nodes[0]
	id := harness.Do(t, harness.Dial(t, leaving.Cluster), "CLUSTER", "MYID").Bytes
	if mentions(harness.Do(t, harness.Dial(t, leaving.Cluster), "CLUSTER", "SLOTS"), id) == 0 {
		t.Fatal("CLUSTER SLOTS lacks the node before its shutdown")
	}
	if err := syscall.Kill(leaving.PID(), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		conn := harness.Dial(t, n.Cluster)
		harness.Eventually(t, func() error {
			slots := mentions(harness.Do(t, conn, "CLUSTER", "SLOTS"), id)
			shards := mentions(harness.Do(t, conn, "CLUSTER", "SHARDS"), id) // it remains a master without slots
			if slots != 0 || shards != 1 {
				return fmt.Errorf("node %d names it %d times in SLOTS, and %d times in SHARDS", n.ID, slots, shards)
			}
			return nil
		})
	}
	conn := harness.Dial(t, leaving.Cluster)
	harness.Eventually(t, func() error {
		for i := range 50 {
			_, err := conn.Do(t.Context(), "SET", harness.Key(i), i)
			if got := fmt.Sprint(err); !strings.Contains(got, "MOVED") {
				return fmt.Errorf("%s: got %s, want MOVED", harness.Key(i), got)
			}
		}
		return nil
	})
	harness.WriteAll(t, leaving.Plain, "forwarded")
}

// TestPostponedShutdownKeepsLeading: a node may wait for a day while a quorum depends on it.
func TestPostponedShutdownKeepsLeading(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 6, ServeArgs: []string{"--shutdown-quorum-wait=1h"}})
	waiting, down := c.Nodes[0], c.Nodes[2]
	t.Cleanup(func() { _, _ = waiting.Kill(), c.Nodes[1].Kill() }) // a graceful stop would wait
	if err := down.Kill(); err != nil {
		t.Fatal(err)
	}
	harness.WaitForFailover(t, c, down)
	if err := syscall.Kill(waiting.PID(), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	harness.WaitForLog(t, waiting, "shutdown is postponed")
	harness.Eventually(t, func() error {
		if harness.Leads(t, waiting, waiting.ID) == 0 {
			return fmt.Errorf("node %d leads no shard", waiting.ID)
		}
		return nil
	})
}
