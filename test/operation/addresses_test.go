package operation

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// moved returns other addresses for a node, at ports that are the node's already. Nobody listens any more where its peer port was.
func moved(t *testing.T, a placement.Addresses) placement.Addresses {
	t.Helper()
	require.Linux(t, "loopback addresses other than 127.0.0.1")
	at := func(host, address string) string {
		_, port, err := net.SplitHostPort(address)
		if err != nil {
			t.Fatal(err)
		}
		return net.JoinHostPort(host, port)
	}
	return placement.Addresses{
		Peer: at("localhost", a.HTTP), Cluster: at("localhost", a.Plain), Plain: at("localhost", a.Cluster), HTTP: at("127.0.0.3", a.Peer),
	}
}

// TestAllAddressesChange starts a whole cluster elsewhere. The nodes find each other by --join, and clients hear where they are.
func TestAllAddressesChange(t *testing.T) {
	t.Parallel()
	join := ""
	c := harness.Start(t, localcluster.Options{Shards: 2, Wrap: func(n *localcluster.Node, cmd *exec.Cmd) error {
		if join != "" && n.ID > 1 {
			cmd.Args = append(cmd.Args, "--join", join)
		}
		return nil
	}})
	harness.WriteAll(t, c.Nodes[0].Plain, "moved ")
	harness.KillAll(t, c)
	plan := []string{"recover", "plan"}
	for _, n := range c.Nodes {
		n.Addresses = moved(t, n.Addresses)
		plan = append(plan, n.Data)
	}
	harness.WantFailure(t, 1, "--join", plan...)

	join = c.Nodes[0].Peer
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
	for _, n := range c.Nodes {
		harness.Eventually(t, func() error { return n.Ready(t.Context()) })
		harness.ReadAll(t, n.Plain, "moved ")
	}
	harness.Eventually(t, func() error {
		told := harness.Do(t, harness.Dial(t, c.Nodes[1].Cluster), "CLUSTER", "NODES").Text()
		for _, n := range c.Nodes {
			if !strings.Contains(told, " "+n.Cluster+"@") {
				return fmt.Errorf("clients do not hear of %s:\n%s", n.Cluster, told)
			}
		}
		return nil
	})
}
