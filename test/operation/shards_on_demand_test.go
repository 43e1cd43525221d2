package operation

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/ops/bootstrap"
	"github.com/katakv/katakv/test/harness"
)

const transferScript = "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])"

// crossShardCommits sends multi-slot commands through each node, and returns how many became transactions.
func crossShardCommits(t *testing.T, c *localcluster.Cluster) (commits float64) {
	t.Helper()
	const metric = "katakv_transactions_committed_total"
	for _, n := range c.Nodes {
		conn, before := harness.Dial(t, n.Plain), harness.Metric(t, n, metric)
		for i := range 20 {
			harness.Do(t, conn, "EVAL", transferScript, 2, fmt.Sprint("from", i), fmt.Sprint("to", i))
			harness.Do(t, conn, "MSET", fmt.Sprint("a", i), 1, fmt.Sprint("b", i), 2, fmt.Sprint("c", i), 3)
		}
		commits += harness.Metric(t, n, metric) - before
	}
	return commits
}

func TestShardsOnDemand(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{
		Nodes: 1, Shards: bootstrap.AutoShards, ServeArgs: []string{"--cores", "6"}, // the default for 16 CPUs
	})
	first := c.Nodes[0]
	ws := harness.NewWriters(harness.View(t, first), "demand")
	ws.Start()
	defer ws.Halt()
	for nodes := 1; nodes <= 3; nodes++ {
		if nodes > 1 {
			harness.Join(t, c)
		}
		ws.WaitProgress(t, 5)
		harness.Settled(t, first)
		if shards, commits := len(harness.View(t, first).Shards)-1, crossShardCommits(t, c); shards != 1 || commits > 0 {
			t.Fatalf("%d nodes have %d shards and %v cross-shard transactions, want one and none", nodes, shards, commits)
		}
	}

	fourth := harness.Join(t, c)
	harness.WantReplicas(t, first, katakv.NodeID(fourth.ID), 9) // a quarter of the replicas of twelve shards
	harness.WaitForLog(t, first, "there are more nodes than replicas")
	ws.WaitProgress(t, 5)
	ws.Halt()
	if ws.Check(t); ws.Failures() > 0 {
		t.Errorf("%d writes failed", ws.Failures())
	}
	if crossShardCommits(t, c) == 0 {
		t.Error("twelve shards have no cross-shard transactions, so the metric proves nothing")
	}
}

// TestReturnToOneShard follows the procedure in docs/guides/sizing.md.
func TestReturnToOneShard(t *testing.T) {
	t.Parallel()
	old, transfers := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 12}), 0
	conn := harness.Dial(t, old.Nodes[0].Plain)
	harness.Eventually(t, func() error {
		for range 500 {
			harness.Do(t, conn, "EVAL", transferScript, 2, "a", "b")
			transfers++
		}
		if status := harness.Change(t, old, "status"); !strings.Contains(status, advice) {
			return errors.New(status)
		}
		return nil
	})

	lone := harness.Start(t, localcluster.Options{Nodes: 3, Shards: bootstrap.AutoShards})
	harness.Change(t, old, "set", "feed=true")
	harness.Change(t, lone, "set", "follow=katakv://"+old.Nodes[0].Plain)
	harness.Eventually(t, func() error {
		if result := harness.RunKatakv(t, "switchover", "--addr", lone.Nodes[0].HTTP); result.Code != 0 {
			return errors.New(result.Stderr)
		}
		return nil
	})
	harness.WantGet(t, lone.Nodes[0].Plain, "b", fmt.Sprint(transfers))
	if commits := crossShardCommits(t, lone); commits > 0 || strings.Contains(harness.Change(t, lone, "status"), advice) {
		t.Errorf("the new primary has %v cross-shard transactions, or repeats the advice", commits)
	}
}

// advice is in the line by which status recommends one shard.
const advice = "Return to one shard"

func TestStatusNoticesCrossShardCommands(t *testing.T) {
	t.Parallel()
	for name, commands := range map[string][][]any{
		"MSET":  {{"MSET", "a", 1, "b", 2}},
		"MULTI": {{"MULTI"}, {"INCR", "a"}, {"INCR", "b"}, {"EXEC"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 12})
			conn := harness.Dial(t, c.Nodes[0].Plain)
			harness.Eventually(t, func() error {
				for range 500 {
					for _, args := range commands {
						harness.Do(t, conn, args...)
					}
				}
				if status := harness.Change(t, c, "status"); !strings.Contains(status, advice) {
					return errors.New(status)
				}
				return nil
			})
		})
	}
}
