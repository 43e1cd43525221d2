package failures_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestUserChangesReachAllNodes changes users through node 4 while node 5 has one fault after another.
func TestUserChangesReachAllNodes(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 5, Shards: 1, Gated: []int{5}})
	via, victim := c.Nodes[3], c.Nodes[4]
	admin := harness.DialWith(t, via.Plain, client.Options{Timeout: harness.Patience})
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	users := 0
	add := func() error {
		users++
		_, err := admin.Do(t.Context(), "ACL", "SETUSER", fmt.Sprint("user", users), "on", ">secret")
		return err
	}
	authenticate := func(conn *client.Conn) error {
		_, err := conn.Do(t.Context(), "AUTH", fmt.Sprint("user", users), "secret")
		return err
	}
	var conns []*client.Conn
	for _, n := range c.Nodes {
		conns = append(conns, harness.Dial(t, n.Plain))
	}
	wantEnforced := func(conns []*client.Conn) {
		t.Helper()
		harness.Eventually(t, add) // the meta shard may be electing a leader
		for _, conn := range conns {
			check(authenticate(conn))
		}
	}
	for range 10 {
		wantEnforced(conns)
	}

	t.Log("a reachable node that cannot store the map prevents the acknowledgement")
	obstacle := filepath.Join(victim.Data, "MAP.new")
	harness.Eventually(t, func() error { return os.Mkdir(obstacle, 0o700) })
	harness.Eventually(t, func() error { // a busy machine can make the node unreachable for a moment
		if got := fmt.Sprint(add()); !strings.Contains(got, "UNKNOWN") || !strings.Contains(got, "[n5]") {
			return fmt.Errorf("got %s, want UNKNOWN that names n5", got)
		}
		return nil
	})
	check(os.Remove(obstacle))
	wantEnforced(conns)

	t.Log("an unreachable node does not, and catches up afterwards")
	for _, fault := range []struct{ begin, end func() error }{
		{victim.Pause, victim.Resume}, {victim.Cut, victim.Heal}, {victim.Kill, victim.Start},
	} {
		check(fault.begin())
		harness.Eventually(t, func() error {
			err := add()
			if err != nil && strings.Contains(err.Error(), "[n5]") {
				t.Fatal(err)
			}
			return err
		})
		wantEnforced(conns[:4])
		check(fault.end())
		harness.WaitReady(t, c)
		conn := harness.Dial(t, victim.Plain)
		harness.Eventually(t, func() error { return authenticate(conn) })
	}
}
