package search

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/ops/standby"
	"github.com/katakv/katakv/test/harness"
)

// step makes a change while the clients run. Searches must succeed afterwards.
func (h *history) step(name string, change func()) {
	h.t.Helper()
	h.t.Logf("%v: %s", h.now(), name)
	change()
	h.advance()
}

// restart ends a node, and starts it again once the others have served the clients for a while.
func (h *history) restart(c *localcluster.Cluster, n *localcluster.Node, end func() error) {
	h.t.Helper()
	if err := end(); err != nil {
		h.t.Fatal(err)
	}
	h.advance()
	if err := n.Start(); err != nil {
		h.t.Fatal(err)
	}
	harness.WaitReady(h.t, c)
}

func TestHistoryThroughFailuresAndRebalancing(t *testing.T) {
	t.Parallel()
	c, h := harness.Start(t, localcluster.Options{Shards: 3}), newHistory(t)
	harness.SpreadLeaders(t, c)
	h.start(c)
	killAll := func() {
		harness.KillAll(t, c)
		harness.StartAll(t, c)
		harness.WaitReady(t, c)
	}
	for round := range harness.Sized(1, 3) {
		first, second := c.Nodes[round], c.Nodes[round+1]
		h.step("FLUSHDB", func() { h.own.do(h.load.Flush) })
		h.step("alter and drop indexes", func() {
			for range 12 {
				h.own.do(h.load.Redefine)
				harness.WaitForMore(t, 10, "searches", &h.searches)
			}
		})
		h.step("kill a node", func() { h.restart(c, first, first.Kill) })
		h.step("split", func() { harness.Change(t, c, "split", "s1") })
		h.step("stop a node", func() { h.restart(c, second, second.Terminate) })
		h.step("split, and kill all nodes", func() {
			harness.Settled(t, first)
			harness.Change(t, c, "split", "s3")
			killAll()
		})
		h.step("move all replicas of a node", func() {
			harness.Join(t, c)
			harness.Change(t, c, "drain", fmt.Sprint("n", first.ID), "--wait")
		})
		h.step("kill a node after the moves", func() { h.restart(c, second, second.Kill) })
	}
	h.verify(c)
	harness.SameChecksums(t, c)
}

// One history continues on a backup, on a point-in-time recovery of that cluster, and on a standby of the third. Each
// copy is made during writes, and has other shards than its source.
func TestHistoryThroughRestoreAndPromotion(t *testing.T) {
	t.Parallel()
	nodes := harness.Sized(1, 3)
	source, h := harness.Start(t, localcluster.Options{Nodes: nodes, Shards: 3}), newHistory(t)
	h.start(source)
	// continueOn takes a copy that has all writes acknowledged before a time. The source has been killed.
	continueOn := func(target *localcluster.Cluster, complete time.Time) {
		t.Helper()
		h.stop()
		h.check()
		h.load.History.Rewind(complete.Sub(h.began))
		rotate(t, 0, target.Nodes...).want("hashes json", "FT._LIST") // the clients would create them
		h.verify(target)
		h.start(target)
		source = target
	}

	target := harness.Start(t, localcluster.Options{Nodes: nodes, Shards: 2})
	backup, point := filepath.Join(t.TempDir(), "backup"), time.Now()
	h.step("backup", func() { harness.Change(t, source, "backup", backup) })
	harness.KillAll(t, source)
	h.stop()
	harness.Change(t, target, "restore", backup)
	continueOn(target, point)

	target, archive := harness.Start(t, localcluster.Options{Nodes: nodes, Shards: 4}), t.TempDir()
	h.step("archive", func() {
		harness.Change(t, source, "set", "archive="+archive)
		harness.ArchivedAfter(t, archive, time.Now())
	})
	point = time.Now()
	harness.ArchivedAfter(t, archive, point)
	harness.KillAll(t, source)
	h.stop()
	harness.Change(t, target, "restore", archive, "--scratch", t.TempDir())
	continueOn(target, point)

	target = harness.Start(t, localcluster.Options{Shards: 3})
	awaitStandby := func() {
		now := time.Now()
		harness.Eventually(t, func() error {
			if view := harness.View(t, target.Nodes[0]); !view.FollowedUntil.After(now) {
				return fmt.Errorf("the standby is at %v: %s", view.FollowedUntil, view.FollowProblem)
			}
			return nil
		})
	}
	h.step("follow", func() {
		harness.Change(t, source, "set", "feed=true")
		harness.Change(t, target, "set", "follow=katakv://"+source.Nodes[0].Plain)
		awaitStandby()
	})
	h.step("FLUSHDB on the primary", func() { h.own.do(h.load.Flush) })
	h.step("split the standby", func() { harness.Change(t, target, "split", "s2") })
	h.step("kill a node of the standby", func() { h.restart(target, target.Nodes[1], target.Nodes[1].Kill) })
	awaitStandby()
	harness.KillAll(t, source)
	var role standby.Role
	if err := json.Unmarshal([]byte(harness.Change(t, target, "promote", "--json")), &role); err != nil {
		t.Fatal(err)
	}
	continueOn(target, role.Instant)
	h.verify(target)
}
