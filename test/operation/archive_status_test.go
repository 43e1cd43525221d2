package operation

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestStatusTellsWhatTheArchiveLacks takes the store away while clients write. The status then says since when changes
// are missing, and why, until the store is back. A store that cannot be used is refused from the start.
func TestStatusTellsWhatTheArchiveLacks(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 2, Shards: 2})
	dir := filepath.Join(t.TempDir(), "archive")
	if r := harness.RunKatakv(t, "set", "archive="+dir, "--addr", c.Nodes[0].HTTP); r.Code == 0 ||
		!strings.Contains(r.Stderr, dir) {
		t.Errorf("a directory that is not there: got %+v", r)
	}
	if got := harness.View(t, c.Nodes[0]).Settings.Archive; got != "" {
		t.Errorf("the cluster has the archive %s, which it has refused", got)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	harness.Change(t, c, "set", "archive="+dir)
	status := func(want ...string) {
		t.Helper()
		harness.Eventually(t, func() error {
			for _, n := range c.Nodes {
				got := harness.RunKatakv(t, "status", "--addr", n.HTTP).Stdout
				for _, words := range want {
					if !strings.Contains(got, words) {
						return fmt.Errorf("node %d says, without %q:\n%s", n.ID, words, got)
					}
				}
			}
			return nil
		})
	}
	status("Archive lag: at most")
	away := dir + "-away"
	if err := os.Rename(dir, away); err != nil {
		t.Fatal(err)
	}
	conn := harness.Dial(t, c.Nodes[0].Plain)
	for i := range 20 {
		harness.Do(t, conn, "SET", fmt.Sprint("key", i), "x")
	}
	status("The archive is not up to date (since", "n1, n2: ", dir+": no such file or directory")
	if err := os.Rename(away, dir); err != nil {
		t.Fatal(err)
	}
	status("Archive lag: at most")
}
