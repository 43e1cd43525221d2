package failures

import (
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestCopyOfSingleNode starts copies of a stopped node beside the original. That costs a copy nothing unless the
// original has gained a peer.
func TestCopyOfSingleNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	original := c.Nodes[0]
	harness.WriteAll(t, original.Plain, "copied ")
	terminate(t, original)
	tried, outgrown := copyOf(t, original.Data), copyOf(t, original.Data)
	startAgain(t, c, original)
	for range 2 {
		wantComplaint(t, harness.ServeArgs(tried), "node n1 is already running at "+original.Peer, "stop that node first")
	}
	harness.WriteAll(t, original.Plain, "later ")

	second := harness.Join(t, c)
	wantComplaint(t, harness.ServeArgs(outgrown), "node n1 is already running at "+original.Peer, "delete the copy")
	terminate(t, second)
	terminate(t, original)
	wantComplaint(t, harness.ServeArgs(outgrown), "is an old copy")

	original.Data = tried
	if err := original.Start(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error { return original.Ready(t.Context()) })
	harness.ReadAll(t, original.Plain, "copied ")
	harness.WriteAll(t, original.Plain, "new ")
}
