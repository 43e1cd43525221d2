package operation

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestUpgradeWithStandby upgrades a primary and two standbys of the previous release: one before the primary, and one
// after it. They replicate throughout, and afterwards are consistent and have the primary's functions.
func TestUpgradeWithStandby(t *testing.T) {
	t.Parallel()
	previous := buildPrevious(t, previousRelease)
	start := func(shards int) (c *localcluster.Cluster, upgrade func()) {
		program := previous
		c = harness.Start(t, localcluster.Options{Nodes: 1, Shards: shards, Wrap: func(_ *localcluster.Node, cmd *exec.Cmd) error {
			cmd.Path = program
			return nil
		}})
		return c, func() {
			if err := c.Nodes[0].Terminate(); err != nil {
				t.Fatal(err)
			}
			program = harness.Executable
			harness.StartAll(t, c)
			harness.WaitReady(t, c)
		}
	}
	primary, upgradePrimary := start(2)
	early, upgradeEarly := start(3)
	late, upgradeLate := start(1)
	standbys, addr := []*localcluster.Cluster{early, late}, primary.Nodes[0].Plain
	harness.Change(t, primary, "set", "feed=true")
	harness.LoadWorkload(t, addr)
	for _, c := range standbys {
		harness.Change(t, c, "set", "follow=katakv://"+addr)
	}
	replicates := func(stage string) {
		t.Helper()
		harness.Do(t, harness.Dial(t, addr), "SET", "stage", stage)
		now := time.Now()
		for _, c := range standbys {
			harness.Eventually(t, func() error {
				if v := harness.View(t, c.Nodes[0]); !v.FollowedUntil.After(now) {
					return fmt.Errorf("%s: a standby has everything until %v: %s", stage, v.FollowedUntil, v.FollowProblem)
				}
				return nil
			})
			harness.WantGet(t, c.Nodes[0].Plain, "stage", stage)
		}
	}
	replicates("before")
	upgradeEarly()
	replicates("new standby, old primary")
	upgradePrimary()
	replicates("old standby, new primary")
	harness.Eventually(t, func() error {
		_, err := harness.Dial(t, addr).Do(t.Context(), "JSON.SET", "new type", "$", "[1]")
		return err
	})
	replicates("old standby, JSON document")
	upgradeLate()

	w := harness.StartWorkload(t, addr)
	for _, c := range standbys {
		conn := harness.Dial(t, c.Nodes[0].Plain)
		harness.Eventually(t, func() error {
			_, err := conn.Do(t.Context(), "FCALL_RO", "recorded", 1, "absent")
			return err
		})
	}
	acknowledged := w.Advance(t)
	replicates("after")
	for _, c := range standbys {
		harness.Change(t, c, "set", "follow=none")
		harness.CheckWorkload(t, c.Nodes[0].Plain, acknowledged)
		if got := harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "JSON.GET", "new type"); got.Text() != "[1]" {
			t.Errorf("a standby has the document %v", got)
		}
	}
}
