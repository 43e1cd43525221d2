package operation

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/test/harness"
)

const clusterPassword = "hush-hush"

func writePassword(t *testing.T, password string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(path, []byte(password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// startJoiner starts an empty node that asks a member to admit it, and then resets the password.
func startJoiner(t *testing.T, member *localcluster.Node, env ...string) *localcluster.Node {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	args := append(harness.ServeArgs(t.TempDir()), "--join", member.Peer, "--reset-password-file", writePassword(t, "mine"))
	cmd := exec.CommandContext(t.Context(), harness.Executable, args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), env...), log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return &localcluster.Node{Log: log.Name()}
}

// tryPassword returns nil if a Redis port serves a client with this password, which may be empty.
func tryPassword(t *testing.T, address, password string) error {
	conn, err := client.Dial(t.Context(), address, client.Options{Password: password})
	if err != nil {
		return err
	}
	defer conn.Close()
	_, err = conn.Do(t.Context(), "SET", "key", "value")
	return err
}

// wantPassword checks that a Redis port requires this password, at once.
func wantPassword(t *testing.T, address, password string) {
	t.Helper()
	if err := tryPassword(t, address, ""); err == nil || !strings.Contains(err.Error(), "NOAUTH") {
		t.Errorf("%s without a password: got %v, want NOAUTH", address, err)
	}
	harness.Eventually(t, func() error { return tryPassword(t, address, password) })
}

// awaitClosedPeerPorts waits until no node gives the cluster map to a stranger.
func awaitClosedPeerPorts(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		harness.Eventually(t, func() error {
			answer, err := transport.Client{Dial: transport.DialTCP}.Ask(t.Context(), n.Peer, &wire.NodeStatusRequest{})
			if err == nil && len(answer.(*wire.NodeStatus).Map) > 0 {
				err = fmt.Errorf("node %d gives the cluster map to anybody", n.ID)
			}
			return err
		})
	}
}

func startAgain(t *testing.T, c *localcluster.Cluster, n *localcluster.Node) {
	t.Helper()
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	harness.WaitReady(t, c)
}

// setPasswordWithoutANode sets the password while the last node is down. That node then returns without knowing it.
func setPasswordWithoutANode(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	absent := c.Nodes[len(c.Nodes)-1]
	if err := absent.Terminate(); err != nil {
		t.Fatal(err)
	}
	harness.DoIdempotent(t, harness.Dial(t, c.Nodes[0].Plain), "CONFIG", "SET", "requirepass", clusterPassword)
	startAgain(t, c, absent)
	awaitClosedPeerPorts(t, c)
	wantPassword(t, absent.Plain, clusterPassword)
}

func TestJoiningNeedsThePassword(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1})
	setPasswordWithoutANode(t, c)
	member := c.Nodes[0]
	admin := harness.DialWith(t, member.Plain, client.Options{Password: clusterPassword})
	harness.Do(t, admin, "ACL", "SETUSER", "shop", "on", ">shop-password", "allkeys", "+@read", "+@write")
	harness.Do(t, admin, "ACL", "SETUSER", "ops", "on", ">ops-password", "allkeys", "+@all")

	harness.WaitForLog(t, startJoiner(t, member), "authentication required: set KATAKV_PASSWORD")
	harness.WaitForLog(t, startJoiner(t, member, "KATAKV_PASSWORD=guess"), "wrong password")
	harness.WaitForLog(t, startJoiner(t, member, "KATAKV_USER=shop", "KATAKV_PASSWORD=shop-password"), "may not add nodes")
	if _, err := c.Join(t.Context()); err == nil || !strings.Contains(err.Error(), "KATAKV_PASSWORD") {
		t.Errorf("a local node without the password: got %v, want a refusal", err)
	}
	if _, m, err := datadir.Peek(member.Data); err != nil || len(m.Nodes) != len(c.Nodes) {
		t.Fatalf("after the refusals: got %+v and %v, want no new node", m, err)
	}
	wantPassword(t, member.Plain, clusterPassword)

	harness.WaitForLog(t, startJoiner(t, member, "KATAKV_USER=ops", "KATAKV_PASSWORD=ops-password"), "reset the default user's password")
	wantPassword(t, member.Plain, "mine")
}

// TestUpgradeClosesThePeerPorts upgrades clusters of the last release whose nodes have no credential at all.
func TestUpgradeClosesThePeerPorts(t *testing.T) {
	previous := buildPrevious(t, previousRelease)
	upgrade := func(t *testing.T, password string) *localcluster.Cluster {
		program := previous
		c := harness.Start(t, localcluster.Options{Shards: 1, Wrap: func(_ *localcluster.Node, cmd *exec.Cmd) error {
			cmd.Path = program
			return nil
		}})
		if password != "" {
			harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "CONFIG", "SET", "requirepass", password)
		}
		program = harness.Executable
		for i, n := range c.Nodes {
			if err := n.Terminate(); err != nil {
				t.Fatal(err)
			}
			// The quorum now depends on the other two nodes, which in the second round run different releases.
			harness.Eventually(t, func() error { return tryPassword(t, c.Nodes[(i+1)%len(c.Nodes)].Plain, password) })
			startAgain(t, c, n)
		}
		return c
	}
	t.Run("with a password", func(t *testing.T) {
		t.Parallel()
		c := upgrade(t, clusterPassword)
		awaitClosedPeerPorts(t, c)
		harness.WaitForLog(t, startJoiner(t, c.Nodes[0]), "authentication required")
		harness.KillAll(t, c)
		harness.StartAll(t, c)
		harness.WaitReady(t, c)
		wantPassword(t, c.Nodes[0].Plain, clusterPassword)
	})
	t.Run("password set later", func(t *testing.T) {
		t.Parallel()
		c := upgrade(t, "")
		harness.Eventually(t, func() error {
			_, m, err := datadir.Peek(c.Nodes[2].Data)
			if err == nil && (m.FeatureLevel != katakv.MaxFeatureLevel || m.TokenKey == nil) {
				err = errors.New("the last node has no cluster key yet")
			}
			return err
		})
		setPasswordWithoutANode(t, c)
	})
}

// TestPasswordOfUp gives the password to a cluster that was open, adds a node, and changes the password.
func TestPasswordOfUp(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startUp(t, "--data", dir, "--nodes", "2", "--shards", "1").stop(t)
	for _, run := range []struct {
		args []string
		want string
	}{
		{[]string{"--password-file", writePassword(t, clusterPassword)}, clusterPassword},
		{nil, clusterPassword},
		{[]string{"--nodes", "3", "--password-file", writePassword(t, clusterPassword)}, clusterPassword},
		{[]string{"--password-file", writePassword(t, "changed")}, "changed"},
	} {
		u := startUp(t, append([]string{"--data", dir}, run.args...)...)
		for _, n := range u.Nodes {
			wantPassword(t, n.Plain, run.want)
		}
		if run.want != clusterPassword && tryPassword(t, u.Nodes[0].Plain, clusterPassword) == nil {
			t.Error("the previous password still works")
		}
		u.stop(t)
	}
}

// TestCreateWithAnotherPassword gives a new cluster another password than its nodes have.
func TestCreateWithAnotherPassword(t *testing.T) {
	t.Parallel()
	own, n := writePassword(t, clusterPassword), newFormingNode(t)
	n.start(t, nil, "--password-file", own)
	n.awaitLog(t, "redis port open")
	wantSuccess(t, "cluster", "create", "--peers", n.peer, "--password-file", own, "--new-password-file", writePassword(t, "other"))
	n.awaitLog(t, "differs from KATAKV_PASSWORD")
	wantPassword(t, n.args[len(n.args)-1], "other")
}
