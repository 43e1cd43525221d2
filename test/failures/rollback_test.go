package failures

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/ops/archive"
	"github.com/katakv/katakv/test/harness"
)

// TestRollbackToADiskSnapshot returns all nodes to a snapshot of their disks, and writes past the old log indexes. The
// feed refuses positions from after the snapshot and continues earlier ones. The archive restores both timelines.
func TestRollbackToADiskSnapshot(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 2})
	dir, snapshots := t.TempDir(), t.TempDir()
	harness.Change(t, c, "set", "feed=true")
	harness.Change(t, c, "set", "archive="+dir)
	common := writeKeys(t, c, "common", 10)
	_, early := awaitChanges(t, c, "")
	restart := func(change func(data, snapshot string) error) {
		t.Helper()
		harness.KillAll(t, c)
		for _, n := range c.Nodes {
			if err := change(n.Data, filepath.Join(snapshots, fmt.Sprint(n.ID))); err != nil {
				t.Fatal(err)
			}
		}
		harness.StartAll(t, c)
		harness.WaitReady(t, c)
	}
	restart(func(data, snapshot string) error { return os.CopyFS(snapshot, os.DirFS(data)) })

	undone := writeKeys(t, c, "undone", 100)
	harness.Change(t, c, "split", "s1")
	keys, late := awaitChanges(t, c, early)
	if !slices.Equal(keys, undone) {
		t.Errorf("after a restart and a split the feed has %q", keys)
	}
	abandoned := harness.ArchiveNow(t, c, dir)
	restart(func(data, snapshot string) error { return errors.Join(os.RemoveAll(data), os.Rename(snapshot, data)) })

	wantAbandoned(t, c, late)
	written := writeKeys(t, c, "written", 200)
	wantAbandoned(t, c, late)
	if keys, _ := awaitChanges(t, c, early); !slices.Equal(keys, written) {
		t.Errorf("from before the snapshot the feed has %q", keys)
	}
	harness.ArchiveNow(t, c, dir)
	target := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1}).Nodes[0]
	wantRestored(t, target, dir, slices.Concat(common, written))
	wantRestored(t, target, dir, slices.Concat(common, undone), "--at", abandoned.Format(time.RFC3339Nano))
	if r := harness.RunKatakv(t, "archive", "verify", dir, "--scratch", t.TempDir()); r.Code != 0 {
		t.Errorf("verify: %+v", r)
	}
}

// TestEmptiedArchive empties the directory of an idle cluster's archive.
func TestEmptiedArchive(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	dir, n := t.TempDir(), c.Nodes[0]
	harness.Change(t, c, "set", "archive="+dir)
	keys := writeKeys(t, c, "key", 20)
	harness.ArchiveNow(t, c, dir)
	if err := os.Rename(filepath.Join(dir, harness.View(t, n).Cluster), filepath.Join(t.TempDir(), "away")); err != nil {
		t.Fatal(err)
	}
	harness.WaitForLog(t, n, "objects have disappeared from the archive")
	harness.Eventually(t, func() error {
		if got := harness.RunKatakv(t, "status", "--addr", n.HTTP).Stdout; !strings.Contains(got, "have disappeared") {
			return errors.New(got)
		}
		store := archive.NewDirectory(dir)
		_, _, err := archive.New(store, clusterID(t, store), nil).PlanNewest(t.Context(), time.Now())
		return err
	})
	if harness.Metric(t, n, "katakv_archive_losses_total") == 0 {
		t.Error("the metrics count no loss")
	}
	wantRestored(t, harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1}).Nodes[0], dir, keys)
}

// writeKeys writes new keys, each in a log entry of its own, and returns them in sorted order.
func writeKeys(t *testing.T, c *localcluster.Cluster, prefix string, n int) (keys []string) {
	t.Helper()
	conn := harness.Dial(t, c.Nodes[0].Plain)
	for i := range n {
		keys = append(keys, fmt.Sprintf("%s:%03d", prefix, i))
		harness.Do(t, conn, "SET", keys[i], "x")
	}
	return keys
}

// awaitChanges returns the keys that have changed after a position, sorted and each once, and the new position.
func awaitChanges(t *testing.T, c *localcluster.Cluster, after string) (keys []string, position string) {
	t.Helper()
	answer := askFeed(t, c.Nodes[1], after)
	if answer.Status != http.StatusOK {
		t.Fatalf("the feed answers %d: %s", answer.Status, answer.Body)
	}
	for line := range strings.Lines(string(answer.Body)) {
		var l toldChange
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Fatal(err)
		}
		if position = l.Position; l.Key != "" {
			keys = append(keys, l.Key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), position
}

// askFeed asks for the changes after a position until the node does not ask to try again.
func askFeed(t *testing.T, n *localcluster.Node, after string) (answer harness.HTTPAnswer) {
	t.Helper()
	harness.Eventually(t, func() (err error) {
		answer, err = harness.HTTPDo("GET", n.HTTP, "/v1/changes?follow=false&after="+after, nil)
		if err == nil && (answer.Status == http.StatusServiceUnavailable || strings.Contains(string(answer.Body), `"error"`)) {
			err = errors.New(string(answer.Body))
		}
		return err
	})
	return answer
}

func wantAbandoned(t *testing.T, c *localcluster.Cluster, position string) {
	t.Helper()
	for _, n := range c.Nodes {
		answer := askFeed(t, n, position)
		if answer.Status != http.StatusGone || !strings.Contains(string(answer.Body), `"reason":"abandoned"`) {
			t.Errorf("node %d answers a position of the abandoned timeline with %d: %.200s", n.ID, answer.Status, answer.Body)
		}
	}
}

func wantRestored(t *testing.T, target *localcluster.Node, dir string, want []string, flags ...string) {
	t.Helper()
	args := append([]string{"restore", dir, "--addr", target.HTTP, "--scratch", t.TempDir()}, flags...)
	if r := harness.RunKatakv(t, args...); r.Code != 0 {
		t.Fatalf("%q: %+v", args, r)
	}
	conn := harness.Dial(t, target.Plain)
	if got := sortedKeys(t, conn); !slices.Equal(got, want) {
		t.Errorf("%q restores %d keys, want %d: %q", args, len(got), len(want), got)
	}
	harness.Do(t, conn, "FLUSHALL")
}

func sortedKeys(t *testing.T, conn *client.Conn) (keys []string) {
	t.Helper()
	for _, key := range harness.Do(t, conn, "KEYS", "*").Elems {
		keys = append(keys, key.Text())
	}
	slices.Sort(keys)
	return keys
}
