package operation

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// previousRelease is the release from which a cluster upgrades node by node. Its feature level is the minimum.
const previousRelease = "7677ccf9"

// buildingPrevious keeps two tests from building the same release.
var buildingPrevious sync.Mutex

// buildPrevious returns the program of a release. It builds that from the history of the repository, once for each
// version of Go on a machine.
func buildPrevious(t *testing.T, commit string) string {
	t.Helper()
	git := require.Tool(t, "git")
	if exec.CommandContext(t.Context(), git, "cat-file", "-e", commit+"^{commit}").Run() != nil {
		t.Skipf("release %s is not in this clone: git fetch --unshallow", commit)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = t.TempDir()
	}
	program := filepath.Join(cache, "katakv", "releases", commit+"-"+runtime.Version(), "previous")
	buildingPrevious.Lock()
	defer buildingPrevious.Unlock()
	_, err = os.Stat(program)
	if err == nil {
		return program
	}
	// The rename keeps an interrupted build, or that of another clone, from leaving half a program.
	dir, unfinished := t.TempDir(), fmt.Sprint(program, ".", os.Getpid())
	for _, args := range [][]string{
		{git, "-C", "../..", "archive", "--output", filepath.Join(dir, "source.tar"), commit},
		{"tar", "-C", dir, "-xf", filepath.Join(dir, "source.tar")},
		{"go", "-C", dir, "build", "-trimpath", "-buildvcs=false", "-o", unfinished, "./cmd/katakv"},
		{"mv", unfinished, program},
	} {
		if out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	return program
}

// buildChanged builds the program with another text in some source files.
func buildChanged(t *testing.T, changed map[string][]byte) string {
	t.Helper()
	dir := t.TempDir()
	replace := map[string]string{}
	for file, text := range changed {
		source, err := filepath.Abs(file)
		if err != nil {
			t.Fatal(err)
		}
		replace[source] = filepath.Join(dir, fmt.Sprint(len(replace), filepath.Base(source)))
		if err := os.WriteFile(replace[source], text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	overlay, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "katakv")
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err == nil {
		err = os.WriteFile(overlay, list, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-overlay", overlay, "-o", program, "github.com/katakv/katakv/cmd/katakv")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build the changed program: %v\n%s", err, out)
	}
	return program
}

// release is a cluster whose nodes are replaced one at a time.
type release struct {
	*localcluster.Cluster
	programs map[int]string // by node
	replaced int            // how often a node was
	ledger   ledger
}

// replace stops a node as operators do and starts another program on its data, while clients of the other nodes write and
// notice nothing.
func (r *release) replace(t *testing.T, n *localcluster.Node, program string) {
	t.Helper()
	r.replaced++
	ws := harness.NewWriters(harness.View(t, n), fmt.Sprint("upgrade ", r.replaced))
	ws.Avoid(n.Plain)
	ws.Start()
	defer ws.Halt()
	finish := r.ledger.start(t, slices.DeleteFunc(slices.Clone(r.Nodes), func(other *localcluster.Node) bool { return other == n }))
	ws.WaitProgress(t, 5)
	if err := n.Terminate(); err != nil {
		t.Fatal(err)
	}
	r.programs[n.ID] = program
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error { return n.Ready(t.Context()) })
	if waited := harness.RunKatakv(t, "status", "--wait", "--addr", n.HTTP); waited.Code != 0 {
		t.Fatalf("katakv status --wait: %+v", waited)
	}
	ws.WaitProgress(t, 5)
	ws.Halt()
	finish()
	ws.Check(t)
	r.ledger.check(t, n.Plain)
	if failed := ws.Failures(); failed > 0 {
		t.Errorf("%d writes failed while node %d was replaced", failed, n.ID)
	}
}

// wantLevel waits until every node knows of a feature level, and checks why it does not rise, unless it is the highest.
func (r *release) wantLevel(t *testing.T, level katakv.FeatureLevel, why string) {
	t.Helper()
	if level == katakv.MaxFeatureLevel {
		why = ""
	}
	for _, n := range r.Nodes {
		harness.Eventually(t, func() error {
			if v := harness.View(t, n); v.FeatureLevel != level || !strings.Contains(v.FeatureLevelNote, why) || (v.FeatureLevelNote == "") != (why == "") {
				return fmt.Errorf("node %d shows level %d, %q, want %d, %q", n.ID, v.FeatureLevel, v.FeatureLevelNote, level, why)
			}
			return nil
		})
	}
}

// TestUpgradeNodeByNode upgrades a cluster of the previous release to this commit, one node at a time and under load, with a
// rollback of the last node. The cluster is backed up while its nodes differ, and archived throughout.
func TestUpgradeNodeByNode(t *testing.T) {
	previous, previousLevel := buildPrevious(t, previousRelease), katakv.MinFeatureLevel
	r := &release{programs: map[int]string{1: previous, 2: previous, 3: previous}}
	r.Cluster = harness.Start(t, localcluster.Options{Shards: 5, Wrap: func(n *localcluster.Node, cmd *exec.Cmd) error {
		cmd.Path = r.programs[n.ID]
		return nil
	}})
	r.wantLevel(t, previousLevel, "")
	archive, mixedBackup := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	harness.Change(t, r.Cluster, "set", "archive="+archive)
	r.ledger.fill(t, r.Nodes[0].Plain)

	r.replace(t, r.Nodes[0], harness.Executable)
	r.replace(t, r.Nodes[1], harness.Executable)
	r.wantLevel(t, previousLevel, "n3 supports")
	createIndex := []any{"FT.CREATE", "idx", "PREFIX", 1, "indexed:", "SCHEMA", "t", "TAG"}
	conn := harness.Dial(t, r.Nodes[0].Plain)
	harness.Do(t, conn, "HSET", "indexed:1", "t", "a")
	harness.Do(t, conn, createIndex...) // the index then passes through the rest of the upgrade, and through the rollback
	indexNumbers(t, conn)
	r.wantSearches(t)
	if _, err := conn.Do(t.Context(), "BF.RESERVE", "filter", 0.01, 100, 4); err == nil || !strings.Contains(err.Error(), "feature level 17") {
		t.Errorf("a feature of the next level with an old node: got %v", err)
	}
	const transfer = `{"do":[{"add":{"key":"debited","by":-1}},{"add":{"key":"credited"}}]}`
	if answer, err := harness.HTTPDo("POST", r.Nodes[0].HTTP, "/v1/kv", []byte(transfer)); err != nil || answer.Status != 200 {
		t.Errorf("a transfer with an old node: got %d %s, %v", answer.Status, answer.Body, err)
	}
	wantSuccess(t, "backup", mixedBackup, "--addr", r.Nodes[0].HTTP)
	r.wantRestored(t, mixedBackup)

	harness.Change(t, r.Cluster, "set", fmt.Sprint("max-feature-level=", previousLevel))
	r.replace(t, r.Nodes[2], harness.Executable)
	r.wantLevel(t, previousLevel, "limited by max-feature-level")
	r.replace(t, r.Nodes[2], previous)
	harness.Change(t, r.Cluster, "set", "max-feature-level=0")
	r.wantLevel(t, previousLevel, "n3 supports")

	r.replace(t, r.Nodes[2], harness.Executable)
	r.wantLevel(t, katakv.MaxFeatureLevel, "")
	r.wantSearches(t)
	if got := harness.Do(t, conn, "FT.SEARCH", "idx", "@t:{a}", "NOCONTENT"); len(got.Elems) != 2 {
		t.Errorf("FT.SEARCH after the upgrade: got %v", got)
	}
	r.ledger.start(t, r.Nodes)()
	harness.SameChecksums(t, r.Cluster)
	finished := time.Now()
	harness.Do(t, harness.Dial(t, r.Nodes[0].Plain), "SET", "upgraded", 1) // an idle cluster has a restore point only once a minute
	harness.ArchivedAfter(t, archive, finished)
	r.wantRestored(t, archive, "--scratch", t.TempDir())

	if previousLevel == katakv.MaxFeatureLevel { // the level has not risen, so a rollback is still possible
		r.replace(t, r.Nodes[2], previous)
		return
	}
	if err := r.Nodes[2].Terminate(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, previous, r.Nodes[2].Args()...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "start a newer katakv") {
		t.Errorf("the previous release on upgraded data: got %v, want a refusal:\n%s", err, out)
	}
	if err := r.Nodes[2].Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error { return r.Nodes[2].Ready(t.Context()) })
}

// wantRestored restores a backup or an archive into a new cluster, and checks the ledger there.
func (r *release) wantRestored(t *testing.T, args ...string) {
	t.Helper()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	wantSuccess(t, append([]string{"restore", "--addr", c.Nodes[0].HTTP}, args...)...)
	r.ledger.check(t, c.Nodes[0].Plain)
	c.Stop()
}
