package operation

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestRaiseValueLimit runs the command that the error for a large value names. The new limit holds at once on open
// connections, on a node that joins, and after a restart with the original flag.
func TestRaiseValueLimit(t *testing.T) {
	t.Parallel()
	options := localcluster.Options{Dir: t.TempDir(), Nodes: 3, Shards: 3, MaxValueBytes: 1 << 10}
	c := harness.Start(t, options)
	value := strings.Repeat("v", 100<<10)
	var open []*client.Conn
	for _, n := range c.Nodes {
		cluster := harness.Dial(t, n.Cluster)
		harness.Do(t, cluster, "KATA", "CROSSSLOT", "ON")
		open = append(open, harness.Dial(t, n.Plain), cluster)
	}
	for _, conn := range open {
		_, err := conn.Do(t.Context(), "MSET", "a", value, "b", value)
		harness.WantTold(t, "a large value", fmt.Sprint(err), "over the limit", "'katakv set max-value-bytes=1MiB'")
	}
	harness.Change(t, c, "set", "max-value-bytes=1MiB")
	for _, conn := range open {
		harness.Do(t, conn, "MSET", "a", value, "b", value)
	}
	checkValueLimit(t, c.Nodes, value)
	for limit, refusal := range map[string]string{"512KiB": "cannot be lowered", "65MiB": "at most 64MiB"} {
		harness.WantFailure(t, 1, refusal, "set", "max-value-bytes="+limit, "--addr", c.Nodes[0].HTTP)
	}

	c.Stop()
	c = harness.Start(t, options)
	harness.Join(t, c)
	checkValueLimit(t, c.Nodes, value)
}

// checkValueLimit checks that each node stores the value by every kind of write, and refuses one over 1 MiB.
func checkValueLimit(t *testing.T, nodes []*localcluster.Node, value string) {
	t.Helper()
	const script = "redis.call('set', KEYS[1], string.rep('v', ARGV[1])) return redis.call('strlen', KEYS[1])"
	for _, n := range nodes {
		conn, key := harness.Dial(t, n.Plain), fmt.Sprint("key", n.ID)
		harness.Do(t, conn, "SET", key, value)
		harness.Do(t, conn, "APPEND", key, value)
		harness.Do(t, conn, "RESTORE", key, 0, harness.Do(t, conn, "DUMP", key).Text(), "REPLACE")
		for _, other := range []string{key, "other slot"} {
			if got := harness.Do(t, conn, "EVAL", script, 2, key, other, len(value)).Int; got != int64(len(value)) {
				t.Errorf("node %d: a script stored %d bytes, want %d", n.ID, got, len(value))
			}
		}
		for size, want := range map[int]int{1 << 20: http.StatusOK, 1<<20 + 1: http.StatusRequestEntityTooLarge} {
			harness.Eventually(t, func() error {
				answer, err := harness.HTTPDo(http.MethodPut, n.HTTP, harness.KeyPath(key), make([]byte, size))
				if err == nil && answer.Status != want {
					err = fmt.Errorf("PUT of %d bytes at node %d: got %d, want %d", size, n.ID, answer.Status, want)
				}
				return err
			})
		}
	}
}
