package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

const (
	clusterPortShards = 3
	clusterPortKeys   = 300
)

// leadAll moves all leaders to one node, as an application on its plain port would, and waits until all nodes know.
func leadAll(t *testing.T, c *localcluster.Cluster, to *localcluster.Node) {
	t.Helper()
	for shard := 1; shard <= clusterPortShards; shard++ {
		harness.Change(t, c, "lead", fmt.Sprint("s", shard), fmt.Sprint("n", to.ID))
	}
	for _, n := range c.Nodes {
		conn := harness.Dial(t, n.Cluster)
		harness.Eventually(t, func() error {
			ranges, err := conn.ClusterSlots(t.Context())
			for _, r := range ranges {
				if r.First < r.Last && r.Leader != to.Cluster {
					return fmt.Errorf("node %d names %s for the slots from %d", n.ID, r.Leader, r.First)
				}
			}
			return err
		})
	}
}

// masters returns the addresses that a cluster client takes for masters, each with one of its slots.
func masters(t *testing.T, c *localcluster.Cluster) map[string]katakv.Slot {
	t.Helper()
	ranges, err := harness.Dial(t, c.Nodes[0].Cluster).ClusterSlots(t.Context())
	check(t, err)
	found := make(map[string]katakv.Slot)
	for _, r := range ranges {
		found[r.Leader] = r.First
	}
	return found
}

// scanPage counts the keys of one page in found, and returns the next cursor.
func scanPage(t *testing.T, conn *client.Conn, cursor string, found map[string]int) string {
	t.Helper()
	reply := harness.Do(t, conn, "SCAN", cursor, "COUNT", 20)
	for _, key := range reply.Elems[1].Elems {
		found[key.Text()]++
	}
	return reply.Elems[0].Text()
}

// TestClusterListingsWhileLeadersMove moves all leaders to the master that a client has finished.
func TestClusterListingsWhileLeadersMove(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: clusterPortShards})
	(&harness.Bulk{Count: clusterPortKeys, ValueBytes: 1, Prefix: "key:"}).Write(t, c.Nodes...)
	scanned, listed := map[string]int{}, map[string]int{}
	for i, n := range c.Nodes {
		conn := harness.Dial(t, n.Cluster)
		cursor := scanPage(t, conn, "0", scanned)
		if i == 1 { // during the scan of one master, and before that of another
			leadAll(t, c, c.Nodes[0])
		}
		for cursor != "0" {
			cursor = scanPage(t, conn, cursor, scanned)
		}
		for _, key := range harness.Do(t, conn, "KEYS", "*").Elems {
			listed[key.Text()]++
		}
	}
	if len(scanned) != clusterPortKeys || len(listed) != clusterPortKeys {
		t.Errorf("SCAN found %d keys and KEYS %d, want %d", len(scanned), len(listed), clusterPortKeys)
	}

	// Nodes that lead nothing remain masters, and serve the slots that they are named for.
	all := masters(t, c)
	if len(all) != len(c.Nodes) {
		t.Errorf("got the masters %v, want all nodes", all)
	}
	for address, owned := range all {
		conn, key := harness.Dial(t, address), slot.Range{First: owned, Last: owned}.Key("own")
		for _, command := range [][]any{
			{"RPUSH", key, "a"}, {"WATCH", key}, {"MULTI"}, {"RPUSH", key, "b"}, {"EXEC"}, {"BLPOP", key, 0},
		} {
			harness.Do(t, conn, command...)
		}
		if got := harness.Do(t, conn, "LPOP", key).Text(); got != "b" {
			t.Errorf("%s: got %q, want b", address, got)
		}
	}
}

// TestClusterSubscribersGetEachEventOnce has one client subscribe on all masters while the leaders are spread, and
// another while one node leads all shards.
func TestClusterSubscribersGetEachEventOnce(t *testing.T) {
	t.Parallel()
	const keys = 30
	c := harness.Start(t, localcluster.Options{Shards: clusterPortShards})
	writer := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, writer, "CONFIG", "SET", "notify-keyspace-events", "Ex")
	subscribe := func() (onMasters []func() string) {
		for address := range masters(t, c) {
			onMasters = append(onMasters, listen(t, address, 0))
		}
		return onMasters
	}
	early := subscribe()
	leadAll(t, c, c.Nodes[0])
	late, onPlainPort := subscribe(), listen(t, c.Nodes[2].Plain, 0)

	for _, leader := range c.Nodes[:2] {
		leadAll(t, c, leader)
		for i := range keys {
			harness.Do(t, writer, "SET", fmt.Sprint("key:", i), "v", "PX", 1)
		}
		for range keys {
			onPlainPort()
		}
		// A message that a client publishes reaches all nodes, whatever its channel. It follows the leader's events.
		harness.Do(t, harness.Dial(t, leader.Plain), "PUBLISH", "__keyevent@0__:expired", "end")
		for name, subscriptions := range map[string][]func() string{"early": early, "late": late} {
			if events := countEventsUntilEnd(subscriptions...); events != keys {
				t.Errorf("while node %d leads: the %s client got %d events, want %d", leader.ID, name, events, keys)
			}
		}
		if repeated := countEventsUntilEnd(onPlainPort); repeated != 0 {
			t.Errorf("the plain port has repeated %d events", repeated)
		}
	}
}

func countEventsUntilEnd(subscriptions ...func() string) (events int) {
	for _, next := range subscriptions {
		for !strings.HasSuffix(next(), "end\r\n") {
			events++
		}
	}
	return events
}
