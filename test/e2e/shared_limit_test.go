package e2e_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestSharedLimit fills databases whose shards have different leaders.
func TestSharedLimit(t *testing.T) {
	const limitKeys = 200 // of 10 KB each
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 6})
	harness.SpreadLeaders(t, c)
	harness.Change(t, c, "set", "max-bytes=all:2MiB", "maxmemory-policy=all:allkeys-lru")
	harness.WantTold(t, "status", harness.Change(t, c, "status"), "All databases: limit 2MiB, policy allkeys-lru")
	conns := map[int]*client.Conn{}
	for _, database := range []int{0, 1, 9, 15} {
		conns[database] = harness.Dial(t, c.Nodes[0].Plain)
		harness.DoIdempotent(t, conns[database], "SELECT", database)
	}
	value := strings.Repeat("v", 10<<10)
	fill := func(database, count int) {
		for i := range count {
			harness.DoIdempotent(t, conns[database], "SET", harness.Key(i), value)
		}
	}
	size := func(database int) int64 { return harness.DoIdempotent(t, conns[database], "DBSIZE").Int }
	awaitFull := func() {
		harness.Eventually(t, func() error {
			if keys := size(0) + size(1) + size(9) + size(15); keys > limitKeys+5 || keys < limitKeys*3/4 {
				return fmt.Errorf("the databases have %d keys, want about %d", keys, limitKeys)
			}
			return nil
		})
	}
	fill(1, 2*limitKeys) // one database may use all of the limit
	awaitFull()
	fill(9, 20)
	fill(0, limitKeys)
	awaitFull()
	if size(1) > limitKeys*3/4 || size(0) < limitKeys/4 {
		t.Errorf("database 1 keeps %d keys, and leaves %d to database 0", size(1), size(0))
	}

	backup := filepath.Join(t.TempDir(), "backup")
	harness.Change(t, c, "backup", backup)
	harness.DoIdempotent(t, conns[15], "CONFIG", "SET", "maxmemory", "1", "maxmemory-policy", "noeviction")
	harness.Eventually(t, func() error {
		if _, err := conns[15].Do(t.Context(), "SET", "key", 1); err == nil || !strings.HasPrefix(err.Error(), "OOM") {
			return fmt.Errorf("a write to an empty database got %q, want OOM", fmt.Sprint(err))
		}
		return nil
	})
	harness.WantTold(t, "INFO", harness.RedisCLI(t, c.Nodes[1].Plain, "INFO", "memory"), "maxmemory:1\r")

	harness.DoIdempotent(t, conns[0], "FLUSHALL")
	harness.Change(t, c, "set", "max-bytes=all:1536KiB", "maxmemory-policy=all:allkeys-lru")
	harness.WantFailure(t, 1, "for all databases", "restore", backup, "--addr", c.Nodes[0].HTTP)
	harness.Change(t, c, "set", "max-bytes=all:2MiB")
	harness.Change(t, c, "restore", backup)
	awaitFull()
}
