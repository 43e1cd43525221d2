package operation

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestGrowAndShrinkUnderLoad lets a fourth node join, drains it and removes it, while clients write through the others and
// notice nothing.
func TestGrowAndShrinkUnderLoad(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Shards: 11}) // and the meta shard: 36 replicas
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "grow")
	ws.Start()
	defer ws.Halt()
	ws.WaitProgress(t, 10)

	began := time.Now()
	n := harness.Join(t, c)
	harness.WantReplicas(t, c.Nodes[0], 4, 9)
	t.Logf("a node joined and took its share within %v", time.Since(began))
	ws.WaitProgress(t, 10)

	began = time.Now()
	harness.Change(t, c, "drain", "n4", "--wait")
	harness.WantReplicas(t, c.Nodes[0], 4, 0)
	t.Logf("it was drained within %v", time.Since(began))
	harness.Change(t, c, "remove", "n4")
	<-n.Done()
	ws.WaitProgress(t, 10)
	ws.Halt()
	ws.Check(t)
	if failed := ws.Failures(); failed > 0 {
		t.Errorf("%d writes failed", failed)
	}
	harness.WantFailure(t, 1, "was removed from cluster", n.Args()...)
}

// TestControllerDiesOnTheWay kills the node that leads the cluster map, and with it the controller, again and again while
// another node takes its share. What was acknowledged is there, and everything comes to its end.
func TestControllerDiesOnTheWay(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 11})
	ws := harness.NewWriters(harness.View(t, c.Nodes[0]), "controller")
	ws.Start()
	defer ws.Halt()
	ws.WaitProgress(t, 5)
	n := harness.Join(t, c)
	for range 3 {
		leader := c.Nodes[harness.View(t, n).Shards[0].Leader-1]
		if leader == n { // the map itself has moved there
			break
		}
		if err := leader.Restart(); err != nil {
			t.Fatal(err)
		}
		ws.WaitProgress(t, 2)
	}
	harness.WantReplicas(t, n, 4, 9)
	ws.Halt()
	harness.WaitReady(t, c)
	ws.Check(t)
}

// TestReplicationFactorRises makes copies of shards that had one, by a plan that holds once.
func TestReplicationFactorRises(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 7, Replicas: 1})
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "SET", "k", "v")
	plan := filepath.Join(t.TempDir(), "plan.json")
	if err := os.WriteFile(plan, []byte(harness.Change(t, c, "plan", "set", "replicas=3", "--json")), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := harness.View(t, c.Nodes[0]).Settings.Replicas; got != 1 {
		t.Fatalf("planning made %d replicas of one", got)
	}
	harness.Change(t, c, "apply", plan, "--wait")
	harness.WantFailure(t, 1, "it was planned for epoch", "apply", plan, "--addr", c.Nodes[0].HTTP)
	harness.WantReplicas(t, c.Nodes[0], 1, 8)
	if err := c.Nodes[1].Kill(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		for _, n := range []*localcluster.Node{c.Nodes[0], c.Nodes[2]} {
			if err := n.Ready(t.Context()); err != nil {
				return err
			}
		}
		return nil
	})
	harness.WantGet(t, c.Nodes[0].Plain, "k", "v")
}

// TestMapSurvivesANode lets a cluster begin with one node and one copy of everything. Once there are three, the cluster map has
// three copies, and the loss of the first node does not take it away.
func TestMapSurvivesANode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2, Replicas: 1})
	harness.Join(t, c)
	last := harness.Join(t, c)
	harness.Eventually(t, func() error {
		if s := harness.View(t, last).Shards[0]; len(s.Replicas) != 3 || s.Move != "" {
			return fmt.Errorf("the meta shard has %d replicas", len(s.Replicas))
		}
		return nil
	})
	if err := c.Nodes[0].Kill(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		if r := harness.RunKatakv(t, "set", "hold=true", "--addr", last.HTTP); r.Code != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	harness.Eventually(t, func() error {
		if !harness.View(t, last).Settings.Hold {
			return errors.New("the change did not take place")
		}
		return nil
	})
}

// TestLostDiskIsReplaced takes a node's disk away and starts it again, at the same addresses, with an empty one.
func TestLostDiskIsReplaced(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 7})
	harness.Change(t, c, "set", "dead-after=2s")
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "SET", "k", "v")
	lost := c.Nodes[2]
	if err := lost.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(lost.Data); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), harness.Executable, append(lost.Args(), "--join", c.Nodes[0].Peer)...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	harness.WantReplicas(t, c.Nodes[0], 4, 8)
	harness.Change(t, c, "remove", "n3")
	if nodes := harness.View(t, c.Nodes[0]).Nodes; len(nodes) != 3 || nodes[2].ID != 4 {
		t.Errorf("there are %+v", nodes)
	}
	harness.WantGet(t, lost.Plain, "k", "v")
}
