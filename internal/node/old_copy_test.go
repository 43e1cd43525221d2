package node_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/testbed/require"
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

// TestNewestCopyIsRefusedAtEveryStart returns two nodes to a time before writes that the third has, and lets them elect
// a leader. Their log is then shorter than the third's, or longer.
func TestNewestCopyIsRefusedAtEveryStart(t *testing.T) {
	for name, later := range map[string]int{"shorter": 0, "longer": 300} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.bootstrap()
			const newest = 2
			c.rollBackMajority()
			c.write(0, "later", later)

			want := "the other nodes have lost acknowledged writes that " + c.cfgs[newest].Dir + " still has"
			c.start(newest)
			select {
			case err := <-c.nodes[newest].Failed():
				if !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, want %q", err, want)
				}
			case <-time.After(patience):
				t.Fatal("the node goes on with writes that its leaders lack")
			}
			c.nodes[newest].Stop()
			_, err := c.open(newest)
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("started once more: got %v, want %q", err, want)
			}

			stopped, err := datadir.OpenStopped(c.cfgs[newest].Dir)
			if err != nil {
				t.Fatal(err)
			}
			defer stopped.Close()
			if stopped.Suspect != "" {
				t.Errorf("a recovery distrusts the directory: %s", stopped.Suspect)
			}
		})
	}
}

// rollBackMajority copies the first two nodes while they are idle, stops all after some writes, and starts the copies.
func (c *cluster) rollBackMajority() {
	c.t.Helper()
	const majority = 2
	for i := range majority {
		require.Eventually(c.t, patience, func() error { // a file may be renamed meanwhile
			copied := c.t.TempDir()
			err := os.CopyFS(copied, os.DirFS(c.cfgs[i].Dir))
			if err == nil {
				c.cfgs[i].Dir = copied
			}
			return err
		})
	}
	c.write(majority, "lost", 100)
	// The third node stops first. If it took over all shards, its logs would end in the term that the copies elect next,
	// and only an audit finds a divergence within one term.
	for _, n := range slices.Backward(c.nodes) {
		n.Stop()
	}
	for i := range majority {
		c.start(i)
	}
	for i := range majority {
		c.awaitReady(i)
	}
}
