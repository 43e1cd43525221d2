package failures_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestFollowersStopWhenThePrimaryChanges replaces a primary by an empty cluster at the same address, and then rolls that
// one back to a disk snapshot. Each time a standby and an export keep their data until they are told otherwise.
func TestFollowersStopWhenThePrimaryChanges(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	primary := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, Dir: dir})
	standby := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	addr, redis := primary.Nodes[0].Plain, startRedis(t)
	harness.Change(t, primary, "set", "feed=true")
	fill(t, addr, "key")
	wantFollowRefused(t, primary, standby)
	harness.Change(t, standby, "set", "follow=katakv://"+addr)
	export := []string{"export", "redis://" + redis.addr, "--follow", "--addr", addr, "--state", dir + "/state"}
	running := startImport(t, export...)

	followersHave := func(keys int) {
		t.Helper()
		wantKeyCount(t, harness.Dial(t, standby.Nodes[0].Plain), keys)
		wantKeyCount(t, harness.Dial(t, redis.addr), keys)
	}
	catchUp := func(key string, keys int) {
		t.Helper()
		running.waitToFollow(t)
		harness.Do(t, harness.Dial(t, addr), "SET", key, 1)
		awaitKey(t, harness.Dial(t, redis.addr), key)
		awaitKeyCount(t, harness.Dial(t, redis.addr), keys)
		awaitFollowed(t, standby, time.Now())
		followersHave(keys)
	}
	wantStopped := func(why string) {
		t.Helper()
		if running.ProcessState == nil {
			running.wantFailure(t, why)
		}
		startImport(t, export...).wantFailure(t, why)
		harness.Eventually(t, func() error {
			status := harness.RunKatakv(t, "status", "--addr", standby.Nodes[0].HTTP).Stdout
			if !strings.Contains(status, why) || !strings.Contains(status, "follow=resync") {
				return fmt.Errorf("the standby's status is:\n%s", status)
			}
			return nil
		})
	}
	catchUp("last", sourceKeys+1)
	harness.Change(t, standby, "set", "follow=katakv://"+addr) // repeating it is harmless
	harness.WantFailure(t, 1, "nothing to resync", "set", "follow=resync", "--addr", standby.Nodes[0].HTTP)

	primary = replaceCluster(t, primary, dir)
	harness.Change(t, primary, "set", "feed=true")
	wantStopped("answers in place of")
	harness.KillAll(t, standby)
	harness.StartAll(t, standby)
	harness.WaitReady(t, standby)
	harness.Change(t, standby, "set", "follow=katakv://"+addr) // and decides nothing
	wantStopped("answers in place of")
	followersHave(sourceKeys + 1)

	harness.Change(t, standby, "set", "follow=resync")
	running = startImport(t, append(export, "--restart", "--overwrite")...)
	catchUp("first", 1)

	data, snapshot := primary.Nodes[0].Data, filepath.Join(t.TempDir(), "snapshot")
	whileDown(t, primary, func() error { return os.CopyFS(snapshot, os.DirFS(data)) })
	fill(t, addr, "undone")
	catchUp("undone", sourceKeys+2)
	whileDown(t, primary, func() error {
		if err := os.RemoveAll(data); err != nil {
			return err
		}
		return os.Rename(snapshot, data)
	})
	wantStopped("rolled back")
	followersHave(sourceKeys + 2)
	harness.Change(t, standby, "set", "follow=none")
	harness.Do(t, harness.Dial(t, standby.Nodes[0].Plain), "SET", "promoted", 1)
}

// wantFollowRefused checks that a cluster with keys does not become a standby, and that an empty one does not follow
// itself.
func wantFollowRefused(t *testing.T, used, empty *localcluster.Cluster) {
	t.Helper()
	own := empty.Nodes[0].Plain
	harness.WantFailure(t, 1, "has keys", "set", "follow=katakv://"+own, "--addr", used.Nodes[0].HTTP)
	harness.Do(t, harness.Dial(t, used.Nodes[0].Plain), "SET", "key0", 0)
	for _, addr := range []string{own, strings.Replace(own, "127.0.0.1", "localhost", 1)} {
		harness.WantFailure(t, 1, "cannot follow itself", "set", "follow=katakv://"+addr, "--addr", empty.Nodes[0].HTTP)
	}
}

// replaceCluster starts a new cluster on the ports of the one in dir.
func replaceCluster(t *testing.T, c *localcluster.Cluster, dir string) *localcluster.Cluster {
	t.Helper()
	harness.KillAll(t, c)
	c.Stop()
	if err := os.RemoveAll(c.Nodes[0].Data); err != nil {
		t.Fatal(err)
	}
	return harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, Dir: dir})
}

func whileDown(t *testing.T, c *localcluster.Cluster, do func() error) {
	t.Helper()
	harness.KillAll(t, c)
	if err := do(); err != nil {
		t.Fatal(err)
	}
	harness.StartAll(t, c)
	harness.WaitReady(t, c)
}
