package failures

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestHealthIsWhatWritesFind kills nodes, and compares what each survivor reports of the cluster with what becomes of a write to each shard.
func TestHealthIsWhatWritesFind(t *testing.T) {
	t.Parallel()
	for _, size := range []struct{ nodes, replicas int }{{3, 2}, {3, 3}, {5, 2}, {5, 3}} {
		t.Run(fmt.Sprintf("%d nodes, %d replicas", size.nodes, size.replicas), func(t *testing.T) {
			t.Parallel()
			c := harness.Start(t, localcluster.Options{Nodes: size.nodes, Replicas: size.replicas, Shards: 10})
			survivors := c.Nodes
			for killed := range size.nodes / 2 {
				if err := survivors[0].Kill(); err != nil {
					t.Fatal(err)
				}
				survivors = survivors[1:]
				harness.Eventually(t, func() error { return compareHealth(t, survivors) })
				down := len(harness.View(t, survivors[0]).Shards) - served(t, survivors[0])
				if must := killed+1 >= (size.replicas+1)/2; !must && down > 0 {
					t.Errorf("%d nodes killed: %d shards take no writes although a majority of each lives", killed+1, down)
				} else if size.replicas == 2 && down == 0 {
					t.Errorf("%d nodes killed: every shard takes writes, so this shows nothing", killed+1)
				}
			}
			if r := harness.RunKatakv(t, "audit", "--addr", survivors[0].HTTP); r.Code != 1 || !strings.Contains(r.Stdout, "The audit is incomplete") {
				t.Errorf("an audit without node 1: %+v", r)
			}
			harness.Eventually(t, func() error { // the timeout may expire before the first answer
				r := harness.RunKatakv(t, "status", "--wait", "--timeout", "1s", "--addr", survivors[0].HTTP)
				if r.Code != 1 {
					t.Fatalf("a rolling upgrade would go on without node 1: %+v", r)
				}
				if !strings.Contains(r.Stderr, "no answer from n1") {
					return fmt.Errorf("status does not name node 1: %+v", r)
				}
				return nil
			})
			for _, n := range c.Nodes[:size.nodes/2] {
				if err := n.Start(); err != nil {
					t.Fatal(err)
				}
			}
			if r := harness.RunKatakv(t, "status", "--wait", "--addr", survivors[0].HTTP); r.Code != 0 {
				t.Errorf("with all nodes back: %+v", r)
			}
			harness.Eventually(t, func() error { return compareHealth(t, c.Nodes) }) // leaders still move to the nodes that are back
		})
	}
}

// served returns how many shards a node says take writes.
func served(t *testing.T, n *localcluster.Node) int {
	t.Helper()
	count := 0
	for _, s := range harness.View(t, n).Shards {
		if !s.Down {
			count++
		}
	}
	return count
}

// compareHealth writes a key of each shard through each node, and returns where what the node reports differs from that.
func compareHealth(t *testing.T, nodes []*localcluster.Node) error {
	t.Helper()
	var problems []error
	for _, n := range nodes {
		view := harness.View(t, n)
		failed := make([]error, len(view.Shards))
		var group sync.WaitGroup
		for i := range view.Shards {
			if slots := view.Shards[i].Slots; slots != nil {
				conn := harness.Dial(t, n.Plain)
				group.Go(func() { _, failed[i] = conn.Do(t.Context(), "SET", slots.Key("health"), "1") })
			}
		}
		group.Wait()
		slots, down := 0, 0
		for i := range view.Shards {
			s := &view.Shards[i]
			if s.Down {
				down++
			}
			if s.Slots == nil {
				continue
			}
			if failed[i] == nil {
				slots += s.Slots.Len()
			}
			if s.Down != (failed[i] != nil) {
				problems = append(problems, fmt.Errorf("node %d says that %v is down: %v; a write there was refused: %t", n.ID, s.ID, s.Down, failed[i] != nil))
			}
		}
		info := harness.Do(t, harness.Dial(t, n.Cluster), "CLUSTER", "INFO").Text()
		state := "ok"
		if slots < katakv.SlotCount {
			state = "fail"
		}
		for _, want := range []string{"cluster_state:" + state, fmt.Sprintf("cluster_slots_ok:%d\r", slots)} {
			if !strings.Contains(info, want) {
				problems = append(problems, fmt.Errorf("node %d: CLUSTER INFO says %q, want %s", n.ID, info, want))
			}
		}
		if view.Ready != (down == 0) || harness.Metric(t, n, "katakv_shards_down") != float64(down) {
			problems = append(problems, fmt.Errorf("node %d says ready: %v, but %d shards are down", n.ID, view.Ready, down))
		}
		if r := harness.RunKatakv(t, "status", "--addr", n.HTTP); (r.Code == 0) != view.Ready {
			problems = append(problems, fmt.Errorf("node %d: status ends with %d: %s", n.ID, r.Code, r.Stdout))
		}
	}
	return errors.Join(problems...)
}
