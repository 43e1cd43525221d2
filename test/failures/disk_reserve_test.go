package failures

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// fullCluster is a cluster whose nodes each have a small disk of their own.
type fullCluster struct {
	*localcluster.Cluster
	*filling
	conn *client.Conn
}

func startOnSmallDisks(t *testing.T, nodes, shards int) *fullCluster {
	dir := t.TempDir()
	options := localcluster.Options{Dir: filepath.Join(dir, "cluster"), Nodes: nodes, Shards: shards}
	for i := range nodes {
		mount := filepath.Join(dir, fmt.Sprint("disk", i))
		harness.SmallDisk(t, harness.Sized(128, 1280), mount)
		options.DataDirs = append(options.DataDirs, filepath.Join(mount, "data"))
	}
	c := harness.Start(t, options)
	return &fullCluster{
		Cluster: c, conn: harness.Dial(t, c.Nodes[0].Plain),
		filling: &filling{Bulk: &harness.Bulk{Count: 1 << 20, ValueBytes: 128 << 10, Prefix: "fill:", Seed: 6}},
	}
}

// fill writes until a write and its retry are both refused.
func (c *fullCluster) fill(t *testing.T) {
	t.Helper()
	for before := -1; len(c.acked) > before; {
		before = len(c.acked)
		harness.Eventually(t, func() error {
			if err := c.untilRefused(t, c.Nodes[0].Plain); !diskFull.MatchString(fmt.Sprint(err)) {
				harness.CheckAlive(t, c.Cluster)
				return fmt.Errorf("after %d values: got %w, want %s", len(c.acked), err, diskFull)
			}
			return nil
		})
	}
}

// take returns the keys of the oldest values, which the test no longer expects to find.
func (c *fullCluster) take(count int) (keys []any) {
	for _, i := range c.acked[:count] {
		keys = append(keys, c.Key(i))
	}
	c.acked = c.acked[count:]
	return keys
}

// awaitRecovery waits until a quarter of the disk was written again, and checks that nothing else was lost.
func (c *fullCluster) awaitRecovery(t *testing.T) {
	t.Helper()
	conn := harness.Dial(t, c.Nodes[0].Plain)
	for range harness.Sized(128, 1280) << 20 / 4 / c.ValueBytes {
		harness.Eventually(t, func() error {
			_, err := conn.Do(t.Context(), "SET", c.Key(c.next), c.Value(c.next))
			return err
		})
		c.acked, c.next = append(c.acked, c.next), c.next+1
	}
	harness.CheckAlive(t, c.Cluster)
}

// TestDeletionsFreeFullDisk fills the disks, frees them with commands alone, and fills them again.
func TestDeletionsFreeFullDisk(t *testing.T) {
	t.Parallel()
	for _, size := range []struct{ nodes, shards int }{{1, 1}, {3, 4}} {
		t.Run(fmt.Sprint(size.nodes, " nodes"), func(t *testing.T) {
			c := startOnSmallDisks(t, size.nodes, size.shards)
			harness.Do(t, c.conn, "HSET", "hash", "a", 1, "b", 2)
			harness.Do(t, c.conn, "RPUSH", "list", "a", "b", "c")
			harness.Do(t, c.conn, "FT.CREATE", "index", "PREFIX", 1, "hash", "SCHEMA", "a", "NUMERIC")
			c.fill(t)
			harness.DoIdempotent(t, c.conn, "FT.DROPINDEX", "index")
			for full := false; !full; { // until compactions have not made room meanwhile
				c.fill(t)
				c.deleteInEveryWay(t)
				_, err := c.conn.Do(t.Context(), "SET", "probe", "")
				full = err != nil
			}
			harness.Figure(t, "values of 128 KiB on the full disk", float64(len(c.acked)), "")
			for range len(c.acked) / 3 / 10 {
				harness.DoIdempotent(t, c.conn, append([]any{"UNLINK"}, c.take(10)...)...)
				for _, key := range c.take(10) {
					harness.DoIdempotent(t, c.conn, "PEXPIRE", key, 1)
				}
			}
			c.awaitRecovery(t)
			c.check(t, c.Nodes[0].Plain)

			c.fill(t)
			harness.DoIdempotent(t, c.conn, "FLUSHALL")
			c.acked = nil
			c.awaitRecovery(t)
			harness.KillAll(t, c.Cluster)
			harness.StartAll(t, c.Cluster)
			harness.WaitReady(t, c.Cluster)
			c.check(t, c.Nodes[0].Plain)
			harness.SameChecksums(t, c.Cluster)
		})
	}
}

// TestFastFillLeavesSpaceForCompactions fills a disk in memory with pipelines, faster than the node compacts.
func TestFastFillLeavesSpaceForCompactions(t *testing.T) {
	t.Parallel()
	const pipeline = 100
	mount := t.TempDir()
	mountMemoryDisk(t, mount, 200)
	dirs := []string{filepath.Join(mount, "data")}
	cluster := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, DataDirs: dirs})
	c := &fullCluster{
		Cluster: cluster, conn: harness.Dial(t, cluster.Nodes[0].Plain),
		filling: &filling{Bulk: &harness.Bulk{ValueBytes: 10_000, Prefix: "fill:", Seed: 7}},
	}
	grow := func(values int) { // the first refusal comes at about half of the disk, until logs are deleted
		for len(c.acked) < values {
			harness.Eventually(t, func() error {
				err := c.writePipeline(t, pipeline)
				if err != nil {
					harness.Do(t, c.conn, "DBSIZE") // its scan keeps compacted tables from being deleted
				}
				return err
			})
		}
	}
	grow(13_000)
	for range len(c.acked) / 2 / pipeline {
		harness.DoIdempotent(t, c.conn, append([]any{"DEL"}, c.take(pipeline)...)...)
	}
	grow(10_000)
	c.check(t, c.Nodes[0].Plain)
}

// writePipeline writes values in one pipeline. It returns the last refusal.
func (c *fullCluster) writePipeline(t *testing.T, count int) error {
	t.Helper()
	var part []int
	for ; len(part) < count; c.next++ {
		part = append(part, c.next)
		if err := c.conn.Send("SET", c.Key(c.next), c.Value(c.next)); err != nil {
			t.Fatal(err)
		}
	}
	_, err := harness.Receive(c.conn, part, func(i int, _ client.Value) { c.acked = append(c.acked, i) })
	if c.conn.Err() != nil {
		t.Fatalf("after %d values: %v", len(c.acked), err)
	}
	return err
}

// deleteInEveryWay sends each kind of deletion once. Together they free little space.
func (c *fullCluster) deleteInEveryWay(t *testing.T) {
	t.Helper()
	const script = "for _, key in ipairs(KEYS) do redis.call('del', key) end return #KEYS"
	for _, args := range [][]any{
		{"HDEL", "hash", "a"},
		{"LPOP", "list"},
		{"LTRIM", "list", 0, 0},
		append([]any{"EVAL", script, 3}, c.take(3)...),
	} {
		harness.DoIdempotent(t, c.conn, args...)
	}
	harness.Do(t, c.conn, "MULTI")
	for _, key := range c.take(3) {
		harness.Do(t, c.conn, "DEL", key)
	}
	harness.Do(t, c.conn, "HDEL", "hash", "b")
	if replies := harness.Do(t, c.conn, "EXEC").Elems; len(replies) != 4 || replies[2].Int != 1 {
		t.Errorf("a transaction of deletions: got %v", replies)
	}
	withIDs, err := client.Open(t.Context(), client.Config{Addresses: []string{c.Nodes[0].Plain}})
	if err != nil {
		t.Fatal(err)
	}
	defer withIDs.Close()
	keys := c.take(3)
	if deleted, err := withIDs.Do(t.Context(), append([]any{"DEL"}, keys...)...); err != nil || deleted.Int != 3 {
		t.Errorf("DEL with a request id: got %v, %v, want 3", deleted, err)
	}
}

// TestCacheEvictsOnFullDisk writes more than the disk holds to a cache whose size limit is larger than the disk.
func TestCacheEvictsOnFullDisk(t *testing.T) {
	t.Parallel()
	c := startOnSmallDisks(t, 1, 2)
	harness.Change(t, c.Cluster, "set", "max-bytes=1TiB", "maxmemory-policy=allkeys-lru")
	for range 5 {
		c.awaitRecovery(t)
	}
	if info := string(harness.Do(t, c.conn, "INFO", "stats").Bytes); strings.Contains(info, "evicted_keys:0\r") {
		t.Errorf("no eviction is counted:\n%s", info)
	}
	if keys := harness.Do(t, c.conn, "DBSIZE").Int; keys < int64(len(c.acked)/5) {
		t.Errorf("only %d of %d keys are left", keys, len(c.acked))
	}
}
