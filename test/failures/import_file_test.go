package failures

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestImportFilesOfRedis imports each file of a Redis data directory.
func TestImportFilesOfRedis(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	redis := harness.Dial(t, require.LatestRedis(t, "--dir", dir, "--appendonly", "yes"))
	harness.Do(t, redis, "SET", "early", 1)
	harness.Do(t, redis, "BGREWRITEAOF")
	harness.Eventually(t, func() error {
		if !strings.Contains(harness.Do(t, redis, "INFO", "persistence").Text(), "aof_rewrite_in_progress:0") {
			return errors.New("the AOF rewrite is still running")
		}
		return nil
	})
	harness.Do(t, redis, "SET", "late", 1)
	harness.Do(t, redis, "ARSET", "sparse", 100_000, "short", 7, "3.5", strings.Repeat("compressible", 20))
	harness.Do(t, redis, "ARINSERT", "appended", "x", "y")
	harness.Do(t, redis, "SAVE")

	n := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}).Nodes[0]
	target := harness.Dial(t, n.Plain)
	const aof = "appendonlydir/appendonly.aof."
	for _, step := range []struct {
		args string
		code int
		says []string
		keys int64
	}{
		{"appendonlydir", 1, []string{"arrays (2 keys: 'appended', 'sparse')", "BGREWRITEAOF"}, 0},
		{aof + "manifest", 1, []string{"arrays (2 keys: 'appended', 'sparse')", "BGREWRITEAOF"}, 0},
		{aof + "2.incr.aof", 1, []string{"append-only", "Import the directory"}, 0},
		{aof + "2.base.rdb", 1, []string{"append-only", "Import the directory", "--aof-base"}, 0},
		{aof + "2.base.rdb --aof-base", 0, nil, 1},
		{"dump.rdb", 1, []string{"sparse", "appended", "array"}, 2},
	} {
		args := strings.Fields(step.args)
		r := harness.RunKatakv(t, append([]string{"import", filepath.Join(dir, args[0]), "--addr", n.Plain}, args[1:]...)...)
		if keys := harness.Do(t, target, "DBSIZE").Int; r.Code != step.code || keys != step.keys {
			t.Errorf("%s: got %d keys, want %d and exit code %d: %+v", step.args, keys, step.keys, step.code, r)
		}
		for _, text := range step.says {
			if !strings.Contains(r.Stdout+r.Stderr, text) {
				t.Errorf("%s: the output lacks %q: %+v", step.args, text, r)
			}
		}
	}
}
