package failures_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestCutoverAfterTheTargetLostKeys restarts the targets of an import and of an export without keys that they had
// acknowledged. A cutover must not report success without these keys.
func TestCutoverAfterTheTargetLostKeys(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	node, snapshot := c.Nodes[0], t.TempDir()
	whileDown(t, c, func() error { return os.CopyFS(snapshot, os.DirFS(node.Data)) })
	redis := startSource(t)
	fill(t, redis.addr, "key")
	in := []string{"import", redis.url(), "--addr", node.Plain, "--state", filepath.Join(t.TempDir(), "state")}
	run := startImport(t, in...)
	run.waitToFollow(t)
	whileDown(t, c, func() error {
		if err := os.RemoveAll(node.Data); err != nil {
			return err
		}
		return os.CopyFS(node.Data, os.DirFS(snapshot))
	})
	cluster := harness.Dial(t, node.Plain)
	awaitKeyCount(t, cluster, sourceKeys)
	run.interrupt(t)
	startImport(t, append(in, "--switch", "--writers-stopped")...).wantSuccess(t)

	harness.Change(t, c, "set", "feed=true")
	harness.Do(t, cluster, "FUNCTION", "LOAD", "#!lua name=one\nredis.register_function('one', function() return 1 end)")
	out := []string{
		"export", redis.url(), "--overwrite", "--addr", node.Plain, "--state", filepath.Join(t.TempDir(), "state"),
	}
	run = startImport(t, append(out, "--follow")...)
	run.waitToFollow(t)
	harness.Do(t, cluster, "SET", "followed", 1)
	awaitKey(t, harness.Dial(t, redis.addr), "followed")
	redis.restartEmpty(t)
	awaitKeyCount(t, harness.Dial(t, redis.addr), sourceKeys+1)
	run.interrupt(t)
	redis.restartEmpty(t)
	startImport(t, append(out, "--switch")...).wantSuccess(t)
	back := harness.Dial(t, redis.addr)
	wantKeyCount(t, back, sourceKeys+1)
	if got := harness.Do(t, back, "FCALL", "one", 0).Int; got != 1 {
		t.Errorf("the exported function returns %d", got)
	}
}
