package failures_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestStandbyOutlivesThePrimarysNodes replaces the only node that a standby was told of, while the standby is down.
func TestStandbyOutlivesThePrimarysNodes(t *testing.T) {
	t.Parallel()
	options := localcluster.Options{Nodes: 1, Shards: 1}
	primary, standby := harness.Start(t, options), harness.Start(t, options)
	first, replica := primary.Nodes[0], standby.Nodes[0]
	harness.Change(t, primary, "set", "feed=true")
	harness.Change(t, standby, "set", "follow=katakv://"+first.Plain)
	awaitFollowed(t, standby, time.Now())

	second := harness.Join(t, primary)
	harness.Change(t, primary, "drain", "n1")
	harness.Settled(t, second)
	harness.Eventually(t, func() error {
		var role struct{ PrimaryNodes []string }
		err := adminapi.Fetch(t.Context(), replica.HTTP, "/v1/replication", &role)
		if err == nil && !slices.Contains(role.PrimaryNodes, second.Plain) {
			err = fmt.Errorf("the standby knows only of %v", role.PrimaryNodes)
		}
		return err
	})
	harness.KillAll(t, standby)
	if err := first.Terminate(); err != nil {
		t.Fatal(err)
	}
	region{Cluster: &localcluster.Cluster{Nodes: []*localcluster.Node{second}}}.insist(t, "remove", "n1")
	harness.Do(t, harness.Dial(t, second.Plain), "SET", "key", "after the replacement")
	harness.StartAll(t, standby)
	awaitFollowed(t, standby, time.Now())
	harness.WantGet(t, replica.Plain, "key", "after the replacement")
	_, port, _ := net.SplitHostPort(second.Plain)
	harness.Eventually(t, func() error {
		if role := harness.RedisCLI(t, replica.Plain, "ROLE"); !strings.Contains(role, port) {
			return fmt.Errorf("ROLE is %q, want port %s", role, port)
		}
		return nil
	})

	harness.Change(t, standby, "switchover")
	harness.Do(t, harness.Dial(t, replica.Plain), "SET", "key", "after the switchover")

	// The roles are reversed now. The URL of a standby with keys can change, but not to another cluster.
	former := region{Cluster: &localcluster.Cluster{Nodes: []*localcluster.Node{second}}}
	foreign := harness.Start(t, options).Nodes[0]
	harness.WantFailure(t, 1, "belongs to another cluster", "set", "follow=katakv://"+foreign.Plain, "--addr", second.HTTP)
	former.insist(t, "set", "follow=katakv://"+first.Plain) // nothing listens there
	former.insist(t, "set", "follow=katakv://"+first.Plain+","+replica.Plain)
	awaitFollowed(t, former.Cluster, time.Now())
	harness.WantGet(t, second.Plain, "key", "after the switchover")
}
