package failures

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestDamagedDirectories does to the data directory of a node what people do to it. The first error that the node logs must say
// what to do next.
func TestDamagedDirectories(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 2})
	other, victim := c.Nodes[0], c.Nodes[2]
	harness.WriteAll(t, other.Plain, "early ")
	terminate(t, victim)
	old := copyOf(t, victim.Data)
	startAgain(t, c, victim)
	harness.WriteAll(t, other.Plain, "later ")
	terminate(t, victim)

	rejoin := []string{"let the node rejoin the cluster as a new one", "--join HOST:PORT", "katakv dead"}
	for _, test := range []struct {
		name   string
		damage func(t *testing.T, path string)
		args   []string
		want   []string
	}{
		{"an old copy, while another node is down", func(t *testing.T, path string) {
			replaceBy(old)(t, path) // with the node that is left it would be a majority
			if err := c.Nodes[1].Kill(); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() {
				if err := c.Nodes[1].Start(); err != nil {
					t.Error(err)
				}
			})
		}, nil, append([]string{
			"is an old copy of this node's data directory", "has seen start 2 of node n3", "restore the latest directory if it still exists",
		}, rejoin...)},
		{
			"a copy of another node", func(t *testing.T, path string) { replaceBy(copyOfRunning(t, other))(t, path) }, nil,
			[]string{"node n1 is already running at " + other.Peer, "started at " + victim.Peer, "delete the copy"},
		},
		{"no IDENTITY", without("IDENTITY"), nil, append([]string{"restore that file, or"}, rejoin...)},
		{"no MAP", without("MAP"), nil, rejoin},
		{"no log", without("log-0"), nil, append([]string{"restore it, or"}, rejoin...)},
		{"no state", without("state"), nil, rejoin},
		{"a read-only directory", readOnly, nil, []string{"make it writable for the user who runs katakv, or choose another --data"}},
		{
			"another cluster's", anotherCluster,
			[]string{"--join", other.Peer},
			[]string{"belongs to cluster", "join with an empty directory, or remove --join"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			latest := victim.Data + ".latest"
			rename(t, victim.Data, latest)
			replaceBy(latest)(t, victim.Data)
			t.Cleanup(func() { // after those of the damage
				if err := os.RemoveAll(victim.Data); err != nil {
					t.Fatal(err)
				}
				rename(t, latest, victim.Data)
			})
			test.damage(t, victim.Data)
			wantComplaint(t, append(victim.Args(), test.args...), test.want...)
		})
	}
	if t.Failed() {
		return
	}

	// What is only elsewhere goes on: a directory that was moved, and two that changed places.
	moved := victim.Data + ".moved"
	rename(t, victim.Data, moved)
	victim.Data = moved
	startAgain(t, c, victim)
	harness.ReadAll(t, victim.Plain, "later ")
	beside := harness.ServeArgs(copyOfRunning(t, victim))
	wantComplaint(t, beside, "node n3 is already running at "+victim.Peer, "started at 127.0.0.1:", "delete the copy")
	wantComplaint(t, beside, "is an old copy", "node n3 ran at "+victim.Peer+" when this copy was started")
	harness.ReadAll(t, victim.Plain, "later ")
	terminate(t, victim)
	terminate(t, c.Nodes[1])
	victim.Data, c.Nodes[1].Data = c.Nodes[1].Data, victim.Data
	startAgain(t, c, victim, c.Nodes[1])
	for _, n := range c.Nodes {
		harness.ReadAll(t, n.Plain, "later ")
	}
	harness.SameChecksums(t, c)

	// That a snapshot of the running node is old shows only once the node takes part, and a leader from before still leads. The latest
	// directory is then refused if another node has heard from the snapshot.
	harness.Eventually(t, func() error { return misplaced(harness.View(t, other)) })
	snapshot := copyOfRunning(t, victim)
	harness.WriteAll(t, other.Plain, "last ")
	terminate(t, victim)
	rename(t, victim.Data, victim.Data+".latest")
	rename(t, snapshot, victim.Data)
	void := append([]string{"is an old copy of this node's data directory", "or also rejected"}, rejoin...)
	wantComplaint(t, victim.Args(), append(void, "it acknowledged entry")...)
	wantComplaint(t, victim.Args(), void...)
	harness.ReadAll(t, other.Plain, "last ")
}

// wantComplaint starts a node that must end by itself, and looks for words in the first error that it logs.
func wantComplaint(t *testing.T, args []string, want ...string) {
	t.Helper()
	r := harness.RunKatakv(t, args...)
	first := firstError(r.Stderr)
	for _, words := range want {
		if r.Code != 1 || !strings.Contains(first, words) {
			t.Errorf("got exit code %d and %q, want 1 and %q; all of it:\n%s", r.Code, first, words, r.Stderr)
			return
		}
	}
}

func terminate(t *testing.T, n *localcluster.Node) {
	t.Helper()
	if err := n.Terminate(); err != nil {
		t.Fatal(err)
	}
}

// startAgain starts nodes and waits until all are ready.
func startAgain(t *testing.T, c *localcluster.Cluster, nodes ...*localcluster.Node) {
	t.Helper()
	for _, n := range nodes {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	harness.WaitReady(t, c)
}

// copyOf copies a data directory.
func copyOf(t *testing.T, path string) string {
	t.Helper()
	copied := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(copied, os.DirFS(path)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// copyOfRunning copies the data directory of a running node as a snapshot of its disk does: all of it as of one moment.
func copyOfRunning(t *testing.T, n *localcluster.Node) string {
	t.Helper()
	if err := n.Pause(); err != nil {
		t.Fatal(err)
	}
	copied := copyOf(t, n.Data)
	if err := n.Resume(); err != nil {
		t.Fatal(err)
	}
	return copied
}

// replaceBy puts a copy of a directory in the place of another one.
func replaceBy(source string) func(*testing.T, string) {
	return func(t *testing.T, path string) {
		t.Helper()
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
		if err := os.CopyFS(path, os.DirFS(source)); err != nil {
			t.Fatal(err)
		}
	}
}

// without takes one thing out of a directory.
func without(name string) func(*testing.T, string) {
	return func(t *testing.T, path string) {
		t.Helper()
		if err := os.RemoveAll(filepath.Join(path, name)); err != nil {
			t.Fatal(err)
		}
	}
}

// readOnly takes away the right to write in a directory. The superuser keeps that, and gets a read-only file system.
func readOnly(t *testing.T, path string) {
	t.Helper()
	if os.Geteuid() != 0 {
		if err := os.Chmod(path, 0o500); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.Chmod(path, 0o700) }) //nolint:gosec // as it was
		return
	}
	mountReadOnly(t, path)
}

// anotherCluster puts the directory of a node of another cluster in the place of one.
func anotherCluster(t *testing.T, path string) {
	t.Helper()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	terminate(t, c.Nodes[0])
	replaceBy(c.Nodes[0].Data)(t, path)
}

// firstError returns the first line that says what is wrong with the node itself.
func firstError(log string) string {
	for line := range strings.Lines(log) {
		if !strings.Contains(line, " level=INFO ") && !strings.Contains(line, " level=WARN ") {
			return line
		}
	}
	return ""
}

// The copy has started first, at the address of another member. The log must not advise to delete the original.
func TestOriginalBesideItsCopyIsKept(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1})
	harness.KillAll(t, c)
	original, other := c.Nodes[2], c.Nodes[0]
	other.Data = copyOf(t, original.Data)
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitForLog(t, other, "the cluster has no quorum")
	wantComplaint(t, original.Args(), "may be the original", "Keep both directories")
}
