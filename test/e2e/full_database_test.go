package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// Every node reports a database that rejects writes, not only the node of the rejected client.
func TestFullDatabaseIsAProblem(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 3})
	harness.Change(t, c, "set", "max-bytes=3:1MiB")
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "SELECT", 3)
	harness.Eventually(t, func() error {
		if _, err := conn.Do(t.Context(), "RPUSH", "list", strings.Repeat("x", 200_000)); !strings.Contains(fmt.Sprint(err), "OOM") {
			return fmt.Errorf("got %q, want OOM", fmt.Sprint(err))
		}
		return nil
	})
	for _, n := range c.Nodes {
		harness.Eventually(t, func() error {
			if found := fmt.Sprint(harness.View(t, n).Problems); !strings.Contains(found, "Database 3 is full") {
				return fmt.Errorf("node %d reports %s", n.ID, found)
			}
			return nil
		})
	}
}
