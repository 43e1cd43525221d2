package history

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// outage is a fault that lasts until the test has seen its effect.
type outage struct {
	name       string
	begin, end func(*localcluster.Node) error
}

var (
	kill      = outage{"kill", (*localcluster.Node).Kill, (*localcluster.Node).Start}
	hang      = outage{"hang", (*localcluster.Node).Pause, (*localcluster.Node).Resume}
	partition = outage{"partition", (*localcluster.Node).Cut, (*localcluster.Node).Heal}
)

// shuffledOutages returns each kind of outage once.
func shuffledOutages(rng *rand.Rand) []outage {
	outages := []outage{kill, hang, partition}
	rng.Shuffle(len(outages), func(i, j int) { outages[i], outages[j] = outages[j], outages[i] })
	return outages
}

// inflict calls during while the outage affects a node, and then waits until the cluster has recovered.
func (o outage) inflict(t *testing.T, c *localcluster.Cluster, n *localcluster.Node, during func()) {
	t.Helper()
	t.Logf("%s of node %d", o.name, n.ID)
	must(t, o.begin(n))
	func() {
		defer func() { must(t, o.end(n)) }() // a hanging node would delay the cleanup of a failed test
		during()
	}()
	harness.WaitReady(t, c)
}

// withEachSeed runs a test once for each seed, on a new cluster whose nodes can be partitioned.
func withEachSeed(t *testing.T, test func(t *testing.T, c *localcluster.Cluster, seed uint64)) {
	for _, seed := range require.Seeds(t, 1) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			test(t, harness.StartFaulty(t, localcluster.Options{Shards: 4, Gated: []int{1, 2, 3}}), seed)
		})
	}
}

func shardOfKey(t *testing.T, c *localcluster.Cluster, key string) adminapi.ShardRow {
	t.Helper()
	return shardOf(harness.View(t, c.Nodes[0]), slot.Of([]byte(key)))
}

// leaderOfKey returns the node that leads a key of database 0.
func leaderOfKey(t *testing.T, c *localcluster.Cluster, key string) (leader *localcluster.Node) {
	t.Helper()
	harness.Eventually(t, func() error {
		row := shardOfKey(t, c, key)
		if row.Leader == 0 {
			return fmt.Errorf("shard %v has no leader", row.ID)
		}
		leader = c.Nodes[row.Leader-1]
		return nil
	})
	return leader
}

// splitAtKey moves the slot of a key to a new shard, and calls meanwhile at least once until the split is complete.
func splitAtKey(t *testing.T, c *localcluster.Cluster, key string, meanwhile func()) {
	t.Helper()
	old := shardOfKey(t, c, key).ID
	t.Logf("split of shard %v", old)
	change := placement.Change{SplitShard: &placement.SplitShard{Shard: old, At: slot.Of([]byte(key))}}
	harness.Eventually(t, func() error {
		if shardOfKey(t, c, key).ID != old { // an attempt with an unknown outcome has succeeded
			return nil
		}
		_, err := adminapi.Change(t.Context(), c.Nodes[0].HTTP, change, true)
		return err
	})
	harness.Eventually(t, func() error {
		meanwhile()
		row := shardOfKey(t, c, key)
		if row.ID == old || row.Splitting {
			return errors.New("the split is not complete")
		}
		return nil
	})
}

// keysOfAllShards returns a key with the prefix in each shard.
func keysOfAllShards(t *testing.T, c *localcluster.Cluster, prefix string) (keys []string) {
	t.Helper()
	for _, row := range harness.View(t, c.Nodes[0]).Shards {
		for i := 0; row.Slots != nil; i++ {
			key := fmt.Sprint(prefix, i)
			if row.Slots.Contains(slot.Of([]byte(key))) {
				keys = append(keys, key)
				break
			}
		}
	}
	slices.Sort(keys)
	return keys
}

func clusterPorts(c *localcluster.Cluster) (addresses []string) {
	for _, n := range c.Nodes {
		addresses = append(addresses, n.Cluster)
	}
	return addresses
}

func plainPorts(c *localcluster.Cluster) (addresses []string) {
	for _, n := range c.Nodes {
		addresses = append(addresses, n.Plain)
	}
	return addresses
}

// openClient returns a client that is closed with the test.
func openClient(t *testing.T, addresses ...string) *client.Client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	c, err := client.Open(ctx, client.Config{Addresses: addresses, CallTimeout: harness.Patience})
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
