package failures_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestPromotionEvictsNothing gives a standby a limit of a fifth of its data, and makes it the primary in every way.
func TestPromotionEvictsNothing(t *testing.T) {
	options := localcluster.Options{Nodes: 1, Shards: 2}
	a, b := harness.Start(t, options), harness.Start(t, options)
	harness.Change(t, a, "set", "feed=true")
	harness.Change(t, b, "set", "follow=katakv://"+a.Nodes[0].Plain)
	keys := harness.Bulk{Count: 5000, ValueBytes: 1000}
	keys.Write(t, a.Nodes[0])
	for _, way := range [][]string{{"switchover", "--force"}, {"promote"}, {"promote", "--force"}, {"set", "follow=none"}} {
		awaitFollowed(t, b, time.Now())
		harness.Change(t, b, "set", "max-bytes=1MiB", "maxmemory-policy=allkeys-lru")
		told := harness.Change(t, b, way...)
		if way[0] == "promote" {
			harness.WantTold(t, "promote", told, "No keys were evicted", "max-bytes=0:1048576")
		}
		if limit := harness.View(t, b.Nodes[0]).Settings.Limits[0]; limit.MaxBytes != 0 {
			t.Fatalf("%v has kept the limit %v", way, limit)
		}
		keys.Read(t, b.Nodes[0])
		if way[0] == "promote" {
			harness.Change(t, a, "demote", "katakv://"+b.Nodes[0].Plain)
		}
		a, b = b, a
	}
}

func TestStandbyFollowsTheSharedLimit(t *testing.T) {
	options := localcluster.Options{Nodes: 1, Shards: 2}
	a, b := harness.Start(t, options), harness.Start(t, options)
	harness.Change(t, a, "set", "feed=true", "max-bytes=all:100MiB", "maxmemory-policy=all:allkeys-lru")
	harness.Change(t, b, "set", "follow=katakv://"+a.Nodes[0].Plain)
	keys := harness.Bulk{Count: 2000, ValueBytes: 1000}
	keys.Write(t, a.Nodes[0])
	awaitFollowed(t, b, time.Now())
	harness.Change(t, b, "set", "max-bytes=all:1MiB")
	harness.WantTold(t, "promote", harness.Change(t, b, "promote"), "No keys were evicted", "max-bytes=all:1048576")
	harness.WantTold(t, "status", harness.Change(t, b, "status"), "All databases: limit 100MiB, policy allkeys-lru")
	keys.Read(t, b.Nodes[0])
}

func TestRestoreEvictsNothing(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	keys, dir := harness.Bulk{Count: 5000, ValueBytes: 1000}, filepath.Join(t.TempDir(), "backup")
	keys.Write(t, c.Nodes[0])
	harness.Change(t, c, "backup", dir)
	harness.DoIdempotent(t, harness.Dial(t, c.Nodes[0].Plain), "FLUSHALL")
	harness.Change(t, c, "set", "max-bytes=1MiB", "maxmemory-policy=allkeys-lru")
	harness.WantFailure(t, 1, "would evict", "restore", dir, "--addr", c.Nodes[0].HTTP)
	harness.Change(t, c, "set", "max-bytes=100MiB")
	harness.Change(t, c, "restore", dir)
	keys.Read(t, c.Nodes[0])
}
