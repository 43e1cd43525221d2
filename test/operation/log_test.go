package operation

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestLogTellsWhatHappened reads the log of a node as an operator does who has let a node join, drained one and killed another:
// a line for each of that, in order, and none for what follows from it.
func TestLogTellsWhatHappened(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 4})
	harness.WaitForLog(t, c.Nodes[0], `msg="every shard has a leader: the cluster is available"`)
	harness.Join(t, c)
	harness.Change(t, c, "drain", "n2", "--wait")
	const drained = "a node is fully drained"
	harness.WaitForLog(t, c.Nodes[0], drained)
	if err := c.Nodes[2].Kill(); err != nil {
		t.Fatal(err)
	}
	log := ""
	harness.Eventually(t, func() error {
		data, err := os.ReadFile(c.Nodes[0].Log)
		log = string(data)
		// On a busy machine, a node may have been silent before.
		if _, later, _ := strings.Cut(log, drained); err == nil && !strings.Contains(later, "a node is unreachable") {
			err = errors.New("the log does not say that the node does not answer")
		}
		return err
	})
	harness.WantTold(t, "the log", log,
		`msg="this node is part of a cluster now"`, "node=n1",
		`msg="every shard has a leader: the cluster is available"`,
		`msg="a node joined the cluster" node=n4`,
		`msg="a node is being drained: its replicas move to others" node=n2`,
		drained,
		`level=WARN msg="a node is unreachable`, "node=n3")
	for _, noise := range []string{"voters=", "promote"} {
		if strings.Contains(log, noise) {
			t.Errorf("the log has %q in it:\n%s", noise, log)
		}
	}
}
