package node_test

import (
	"os"
	"strings"
	"testing"
	"time"
)

// TestOldCopyThatShowsLate puts an old copy of a node's data back while the only node is down that has seen the node since. It
// is believed, until that one comes back.
func TestOldCopyThatShowsLate(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	const unaware, witness, victim = 0, 1, 2
	path := c.cfgs[victim].Dir
	c.nodes[victim].Stop()
	if err := os.CopyFS(path+".old", os.DirFS(path)); err != nil {
		t.Fatal(err)
	}
	c.nodes[unaware].Stop()
	c.start(victim)
	c.awaitReady(victim)
	c.write(witness, "lost", 5)
	c.nodes[victim].Stop()
	c.nodes[witness].Stop()
	for _, move := range [][2]string{{path, path + ".latest"}, {path + ".old", path}} {
		if err := os.Rename(move[0], move[1]); err != nil {
			t.Fatal(err)
		}
	}
	c.start(unaware)
	c.start(victim)
	c.awaitReady(victim)
	c.write(victim, "new", 5)

	c.start(witness)
	want := []string{path + " is an old copy of this node's data directory", "node n2 has seen start 2 of node n3", "or also rejected"}
	select {
	case err := <-c.nodes[victim].Failed():
		for _, words := range want {
			if !strings.Contains(err.Error(), words) {
				t.Errorf("got %v, want %q", err, words)
			}
		}
	case <-time.After(patience):
		t.Fatal("the node goes on with its old copy")
	}
	c.nodes[victim].Stop()
	if _, err := c.open(victim); err == nil || !strings.Contains(err.Error(), want[0]) {
		t.Errorf("started once more: got %v", err)
	}
}
