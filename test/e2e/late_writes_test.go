package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// Two of three nodes are suspended while somebody counts through the third, and go on once he has given up: what he was told
// about each attempt is right, and nothing is counted later.
func TestWritesTakeNoEffectAfterTheirClientsGaveUp(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1})
	leader := leaderOf(t, c.Nodes[0], "visits")
	asked := c.Nodes[leader%len(c.Nodes)]
	var others []*localcluster.Node
	for _, n := range c.Nodes {
		if n != asked {
			others = append(others, n)
			standStill(t, n)
		}
	}
	goOn := func() {
		t.Helper()
		for _, n := range others {
			if err := n.Resume(); err != nil {
				t.Fatal(err)
			}
		}
	}
	defer goOn()
	began := time.Now()
	conn := harness.Dial(t, asked.Plain)
	for refused := false; !refused; {
		value, err := conn.Do(t.Context(), "INCR", "visits")
		if err == nil {
			t.Fatalf("counted %v without a majority", value)
		}
		t.Logf("after %v: %v", time.Since(began), err)
		refused = client.OutcomeOf(err) == katakv.OutcomeNotApplied
	}
	leaves, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if _, err := harness.Dial(t, asked.Plain).Do(leaves, "INCR", "visits"); err == nil {
		t.Fatal("counted without a majority")
	}
	goOn()
	harness.Eventually(t, func() error {
		_, err := conn.Do(t.Context(), "SET", "elsewhere", "written")
		return err
	})
	harness.WantGet(t, asked.Plain, "visits", "")
}
