package operation

import (
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestNodeJoins lets a node join, removes another one, and starts the whole again with yet another one.
func TestNodeJoins(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ended := make(chan error, 4) // nodes that stop by themselves
	c := harness.Start(t, localcluster.Options{Dir: dir, Shards: 4, OnEvent: func(e localcluster.Event) {
		if !e.Meant {
			ended <- e.Err
		}
	}})
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "SET", "k", "v")
	harness.WantGet(t, harness.Join(t, c).Plain, "k", "v")
	harness.WantTold(t, "drain --wait", harness.Change(t, c, "drain", "n2", "--wait"), "Begun:", "will be copied", "Done: rebalancing is complete.\n")
	harness.Change(t, c, "remove", "n2")
	if err := <-ended; err != nil || strings.Contains(c.Nodes[1].LogTail(), "level=ERROR") {
		t.Errorf("the node that was removed ended with %v, and logged\n%s", err, c.Nodes[1].LogTail())
	}
	c.Stop()
	c = harness.Start(t, localcluster.Options{Dir: dir, Nodes: 4})
	var ids []int
	for _, n := range c.Nodes {
		ids = append(ids, n.ID)
	}
	if !slices.Equal(ids, []int{1, 3, 4, 5}) {
		t.Fatalf("there are nodes %v", ids)
	}
	for _, n := range c.Nodes {
		harness.WantGet(t, n.Plain, "k", "v")
	}
}
