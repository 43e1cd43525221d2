package failures

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// loseAllBut kills all nodes at once and takes the disks of all but those that are named.
func loseAllBut(t *testing.T, c *localcluster.Cluster, survivors ...*localcluster.Node) {
	t.Helper()
	harness.KillAll(t, c)
	for _, n := range c.Nodes {
		kept := false
		for _, s := range survivors {
			kept = kept || s == n
		}
		if !kept {
			rename(t, n.Data, n.Data+".lost")
		}
	}
}

// mustRun runs the binary, which must succeed, and returns what it prints.
func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	r := harness.RunKatakv(t, args...)
	if r.Code != 0 {
		t.Fatalf("katakv %s: %+v", strings.Join(args, " "), r)
	}
	return r.Stdout
}

// TestRecoverFromOneSurvivor loses two disks of three. The cluster goes on from the third, and grows back.
func TestRecoverFromOneSurvivor(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 4})
	survivor := c.Nodes[0]
	harness.WantFailure(t, 1, "in use by another process", "recover", "plan", survivor.Data)
	harness.WriteAll(t, survivor.Plain, "kept ")
	conn := harness.Dial(t, survivor.Plain)
	harness.Do(t, conn, "FT.CREATE", "idx", "SCHEMA", "t", "TAG")
	harness.Do(t, conn, "HSET", "indexed", "t", "a")
	token := harness.Do(t, conn, "KATA", "SESSION").Text()
	harness.SameChecksums(t, c)
	loseAllBut(t, c, survivor)

	before := fileSums(t, survivor.Data)
	shown := mustRun(t, "recover", "plan", survivor.Data)
	harness.WantTold(t, "the plan", shown, "n2    given up", "n3    given up", "the last writes", "--accept lost-writes")
	t.Log(shown)
	if !sameFiles(before, fileSums(t, survivor.Data)) {
		t.Error("a plan changed the data directory")
	}
	plan := filepath.Join(t.TempDir(), "recovery.plan")
	harness.WantFailure(t, 1, "you did not accept: lost-writes", "recover", "plan", survivor.Data, "--accept", "empty-shards", "--out", plan)
	t.Log(mustRun(t, "recover", "plan", survivor.Data, "--accept", "lost-writes", "--out", plan))
	applyCutShort(t, plan, survivor)
	harness.WantTold(t, "applying it again", mustRun(t, "recover", "apply", plan, survivor.Data), "already applied")

	if err := survivor.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error { return survivor.Ready(t.Context()) })
	harness.ReadAll(t, survivor.Plain, "kept ")
	if got := harness.Do(t, harness.Dial(t, survivor.Plain), "FT.SEARCH", "idx", "@t:{a}", "NOCONTENT"); len(got.Elems) != 2 {
		t.Errorf("FT.SEARCH after the recovery: got %v", got)
	}
	harness.WriteAll(t, survivor.Plain, "new ")
	if _, err := harness.Dial(t, survivor.Plain).Do(t.Context(), "KATA", "SESSION", token); err == nil || !strings.Contains(err.Error(), "belongs to cluster") {
		t.Errorf("a session token of the lost cluster: got %v, want that it belongs to another cluster", err)
	}
	for range 2 {
		harness.Join(t, c)
	}
	for _, id := range []katakv.NodeID{1, 4, 5} {
		harness.WantReplicas(t, survivor, id, 5)
	}
	harness.ReadAll(t, c.Nodes[4].Plain, "new ")

	// A disk turns up that was given up: its node hears what became of its cluster, and stops.
	late := c.Nodes[1]
	rename(t, late.Data+".lost", late.Data)
	if err := late.Start(); err != nil {
		t.Fatal(err)
	}
	select {
	case <-late.Done():
		harness.WantTold(t, "the late node", late.LogTail(), "was recovered from quorum loss")
	case <-time.After(harness.Patience):
		t.Error("a node of the lost cluster goes on")
	}
}

// applyCutShort kills a recovery again and again, later each time, until one gets to its end.
func applyCutShort(t *testing.T, plan string, n *localcluster.Node) {
	t.Helper()
	for delay := 10 * time.Millisecond; ; delay += delay / 5 {
		ctx, cancel := context.WithTimeout(t.Context(), delay)
		said, err := exec.CommandContext(ctx, harness.Executable, "recover", "apply", plan, n.Data).CombinedOutput()
		killed := ctx.Err() != nil
		cancel()
		if err == nil {
			t.Logf("it took less than %v; before that it was killed, later each time\n%s", delay, said)
			return
		}
		if !killed {
			t.Fatalf("recover apply: %v\n%s", err, said)
		}
	}
}

// waitEqual waits until the replicas of each shard have applied the same.
func waitEqual(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	harness.Eventually(t, func() error {
		applied := map[katakv.ShardID]katakv.Index{}
		for _, n := range c.Nodes {
			var answer struct {
				Checksums []adminapi.Checksum `json:"checksums"`
			}
			if err := adminapi.Fetch(t.Context(), n.HTTP, "/v1/checksums", &answer); err != nil {
				return err
			}
			for _, row := range answer.Checksums {
				if other, ok := applied[row.Shard]; ok && other != row.Applied {
					return fmt.Errorf("shard %v is at %d and at %d", row.Shard, row.Applied, other)
				}
				applied[row.Shard] = row.Applied
			}
		}
		return nil
	})
}

// TestRecoverFromTwoSurvivors loses two disks of four: some shards keep their majority, others do not.
func TestRecoverFromTwoSurvivors(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 4, Shards: 7})
	harness.WriteAll(t, c.Nodes[0].Plain, "kept ")
	waitEqual(t, c)
	survivors := c.Nodes[2:]
	for _, n := range survivors {
		if err := n.Kill(); err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	reports := make([]string, len(survivors))
	for i, n := range survivors {
		reports[i] = filepath.Join(dir, fmt.Sprintf("n%d.report", n.ID))
		mustRun(t, "recover", "inspect", n.Data, "--out", reports[i])
	}
	planning := append([]string{"recover", "plan"}, reports...)
	harness.WantFailure(t, 1, "node n1 would be removed, but is still running", planning...)
	for _, n := range survivors {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	harness.WaitReady(t, c)
	harness.WriteAll(t, c.Nodes[0].Plain, "kept ") // so that the reports are old for each shard
	waitEqual(t, c)
	loseAllBut(t, c, survivors...)
	harness.WantFailure(t, 1, "no recovery is needed", "recover", "plan", c.Nodes[0].Data+".lost", c.Nodes[1].Data+".lost", reports[0])

	plan := filepath.Join(dir, "recovery.plan")
	accepting := slices.Concat(planning, []string{"--accept", "lost-writes", "--out", plan})
	mustRun(t, accepting...)
	harness.WantFailure(t, 1, "has run since the plan was made", "recover", "apply", plan, survivors[0].Data)
	for i, n := range survivors {
		mustRun(t, "recover", "inspect", n.Data, "--out", reports[i])
	}
	t.Log(mustRun(t, accepting...))
	for _, n := range survivors {
		t.Log(mustRun(t, "recover", "apply", plan, n.Data))
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range survivors {
		harness.Eventually(t, func() error { return n.Ready(t.Context()) })
		harness.ReadAll(t, n.Plain, "kept ")
	}
	harness.WriteAll(t, survivors[1].Plain, "new ")
	harness.WantReplicas(t, survivors[0], 3, 8)
	harness.WantReplicas(t, survivors[0], 4, 8)
	harness.ReadAll(t, survivors[0].Plain, "new ")
}

// TestRecoverEmptyShards loses the only replicas of some shards.
func TestRecoverEmptyShards(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 2, Shards: 4, Replicas: 1})
	harness.WriteAll(t, c.Nodes[0].Plain, "kept ")
	survivor := c.Nodes[0]
	lost := map[katakv.ShardID]bool{}
	for _, s := range harness.View(t, survivor).Shards {
		lost[s.ID] = s.Leader == 2
	}
	loseAllBut(t, c, survivor)
	plan := filepath.Join(t.TempDir(), "recovery.plan")
	harness.WantFailure(t, 1, "you did not accept: empty-shards", "recover", "plan", survivor.Data, "--accept", "lost-writes", "--out", plan)
	t.Log(mustRun(t, "recover", "plan", survivor.Data, "--accept", "lost-writes,empty-shards", "--out", plan))
	mustRun(t, "recover", "apply", plan, survivor.Data)
	if err := survivor.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error { return survivor.Ready(t.Context()) })
	conn := harness.Dial(t, survivor.Plain)
	shards := harness.View(t, survivor).Shards
	for i := range harness.ManyKeys {
		want := "kept " + harness.Key(i)
		for _, s := range shards {
			if s.Slots != nil && s.Slots.Contains(slot.Of([]byte(harness.Key(i)))) && lost[s.ID] {
				want = ""
			}
		}
		if got := harness.Do(t, conn, "GET", harness.Key(i)).Text(); got != want {
			t.Errorf("%s: got %q, want %q", harness.Key(i), got, want)
		}
	}
	harness.WriteAll(t, survivor.Plain, "new ")

	// The other disk turns up after all. What was there before the recovery takes its place again.
	harness.KillAll(t, &localcluster.Cluster{Nodes: c.Nodes[:1]})
	kept, err := filepath.Glob(filepath.Join(survivor.Data, "before-recovery-*"))
	if err != nil || len(kept) != 1 {
		t.Fatalf("got %q, %v", kept, err)
	}
	rename(t, kept[0], survivor.Data+".before")
	rename(t, survivor.Data, survivor.Data+".recovered")
	rename(t, survivor.Data+".before", survivor.Data)
	rename(t, c.Nodes[1].Data+".lost", c.Nodes[1].Data)
	harness.StartAll(t, c)
	harness.WaitReady(t, c)
	harness.ReadAll(t, survivor.Plain, "kept ")
}

// TestRejoinAsNewNode does what the message says with which a node refuses to start.
func TestRejoinAsNewNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 4})
	harness.WriteAll(t, c.Nodes[0].Plain, "kept ")
	failed := c.Nodes[2]
	if err := failed.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(failed.Data, "FAILED"), []byte("sync: input/output error\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r := harness.RunKatakv(t, failed.Args()...)
	harness.WantTold(t, "the node", r.Stderr, "sync: input/output error", "move its data directory away", "--join HOST:PORT", "katakv dead NODE")

	rename(t, failed.Data, failed.Data+".damaged")
	again := exec.Command(harness.Executable, append(failed.Args(), "--join", c.Nodes[0].Peer)...)
	if err := again.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = again.Process.Kill(), again.Wait() })
	mustRun(t, "dead", "n3", "--addr", c.Nodes[0].HTTP)
	harness.Eventually(t, func() error { return failed.Ready(t.Context()) })
	mustRun(t, "status", "--wait", "--addr", c.Nodes[0].HTTP)
	mustRun(t, "remove", "n3", "--addr", c.Nodes[0].HTTP)
	harness.ReadAll(t, failed.Plain, "kept ")
	v := harness.View(t, c.Nodes[0])
	if len(v.Nodes) != 3 || v.Nodes[2].ID != 4 || v.Nodes[2].Replicas != 5 {
		t.Errorf("got nodes %+v, want the new one to have a replica of every shard", v.Nodes)
	}
}
