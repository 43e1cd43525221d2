package operation

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// olderRelease is the release before previousRelease. Its feature level is below the minimum.
const olderRelease, olderLevel = "5c099de9", 15

// startOlderSample starts the sample of olderRelease with that release's program.
func startOlderSample(t *testing.T, host string) (r *release, older string) {
	t.Helper()
	older = buildPrevious(t, olderRelease)
	r = &release{programs: map[int]string{1: older, 2: older, 3: older}}
	options := sampleOptions(t, "data-"+olderRelease, host, "25603")
	options.Wrap = func(n *localcluster.Node, cmd *exec.Cmd) error {
		cmd.Path = r.programs[n.ID]
		return nil
	}
	r.Cluster = harness.Start(t, options)
	harness.Eventually(t, func() error { // at first, the map has the addresses with which the sample was made
		for i, n := range harness.View(t, r.Nodes[0]).Nodes {
			if n.Addresses.Plain != r.Nodes[i].Plain {
				return fmt.Errorf("the map has %v at %s", n.ID, n.Addresses.Plain)
			}
		}
		return nil
	})
	return r, older
}

// restartWith starts another program on a node's data, and does not wait for it.
func (r *release) restartWith(t *testing.T, n *localcluster.Node, program string) {
	t.Helper()
	if err := n.Terminate(); err != nil {
		t.Fatal(err)
	}
	r.programs[n.ID] = program
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
}

// awaitLoading waits until a node refuses a read, and names the nodes to upgrade.
func awaitLoading(t *testing.T, n *localcluster.Node, nodes string) {
	t.Helper()
	harness.Eventually(t, func() error {
		err := tryPassword(t, n.Plain, "")
		refused := err != nil && strings.Contains(err.Error(), "LOADING") && strings.Contains(err.Error(), "start it on "+nodes+" too")
		if !refused {
			return fmt.Errorf("node %d: got %q, want LOADING for %s", n.ID, fmt.Sprint(err), nodes)
		}
		return nil
	})
}

// TestUpgradeFromAnOlderReleaseIsRolledBack tries a rolling upgrade that skips a release, until a majority has the new
// program, and then goes back.
func TestUpgradeFromAnOlderReleaseIsRolledBack(t *testing.T) {
	t.Parallel()
	r, older := startOlderSample(t, "127.0.7.20")
	writers := harness.NewWriters(harness.View(t, r.Nodes[0]), "attempt")
	writers.Start()
	defer writers.Halt()
	writers.WaitProgress(t, 5)

	r.restartWith(t, r.Nodes[0], harness.Executable)
	awaitLoading(t, r.Nodes[0], "n2, n3")
	harness.WaitForLog(t, r.Nodes[0], "upgrade through each release in turn")
	status := harness.RunKatakv(t, "status", "--addr", r.Nodes[0].HTTP)
	if !strings.Contains(status.Stdout, "This node waits for an upgrade") {
		t.Errorf("the status does not name the cause: %+v", status)
	}
	harness.WriteAll(t, r.Nodes[2].Plain, "meanwhile ")
	r.restartWith(t, r.Nodes[1], harness.Executable)
	awaitLoading(t, r.Nodes[1], "n3") // so the two have changed the cluster map

	r.restartWith(t, r.Nodes[0], older)
	r.restartWith(t, r.Nodes[1], older)
	harness.WaitReady(t, r.Cluster)
	writers.WaitProgress(t, 5)
	writers.Halt()
	writers.Check(t)
	harness.ReadAll(t, r.Nodes[0].Plain, "meanwhile ")
	checkSample(t, r.Nodes[0].Plain, olderLevel)
	harness.SameChecksums(t, r.Cluster)
	if level := harness.View(t, r.Nodes[0]).FeatureLevel; level != olderLevel {
		t.Errorf("got level %d, want %d", level, olderLevel)
	}
}

// TestUpgradeFromAnOlderReleaseWithoutANode upgrades a cluster that has lost a node, and whose level is limited.
func TestUpgradeFromAnOlderReleaseWithoutANode(t *testing.T) {
	t.Parallel()
	r, _ := startOlderSample(t, "127.0.7.21")
	harness.Change(t, r.Cluster, "set", fmt.Sprint("max-feature-level=", olderLevel))
	if err := r.Nodes[2].Kill(); err != nil {
		t.Fatal(err)
	}
	r.restartWith(t, r.Nodes[0], harness.Executable)
	r.restartWith(t, r.Nodes[1], harness.Executable)
	awaitLoading(t, r.Nodes[0], "n3")
	harness.WantFailure(t, 1, "feature level 15", "set", "feed=false", "--addr", r.Nodes[0].HTTP)
	wantSuccess(t, "dead", "n3", "--addr", r.Nodes[0].HTTP)
	harness.WaitReady(t, r.Cluster)
	checkSample(t, r.Nodes[0].Plain, olderLevel)
	if level := harness.View(t, r.Nodes[0]).FeatureLevel; level != katakv.MinFeatureLevel {
		t.Errorf("got level %d, want %d", level, katakv.MinFeatureLevel)
	}

	// The node was not lost after all.
	r.programs[3] = harness.Executable
	startAgain(t, r.Cluster, r.Nodes[2])
	checkSample(t, r.Nodes[2].Plain, olderLevel)
}

// TestRecoverAnOlderSample continues from one data directory of a release below the minimum.
func TestRecoverAnOlderSample(t *testing.T) {
	t.Parallel()
	data := filepath.Join(unpackSample(t, "data-9d47cae9"), "node-1", "data")
	plan := filepath.Join(t.TempDir(), "recovery.plan")
	wantSuccess(t, "recover", "plan", data, "--accept", "lost-writes", "--out", plan)
	wantSuccess(t, "recover", "apply", plan, data)
	n := newFormingNode(t)
	plain := n.args[len(n.args)-1]
	n.args = append(n.args, "--data", data)
	n.start(t, []string{n.peer})
	harness.Eventually(t, func() error { return tryPassword(t, plain, "") })
	checkSample(t, plain, 12)
}
