package e2e

import (
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestBroadcastReadsAreStrong checks the rule that keeps a stale value out of a cache after its invalidation.
func TestBroadcastReadsAreStrong(t *testing.T) {
	t.Parallel()
	node := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1}).Nodes[0]
	conn := dialAt(t, node.Plain, "", "EVENTUAL")
	for _, c := range []struct {
		tracking []any
		level    string
	}{{[]any{"ON", "BCAST"}, "strong"}, {[]any{"OFF"}, "eventual"}} {
		harness.Do(t, conn, append([]any{"CLIENT", "TRACKING"}, c.tracking...)...)
		harness.Do(t, conn, "GET", "key")
		if got := last(t, conn)["level"].Text(); got != c.level {
			t.Errorf("after CLIENT TRACKING %v a read has the level %s, want %s", c.tracking, got, c.level)
		}
	}
}
