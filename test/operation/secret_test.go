package operation

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

const oldSecret, newSecret = "0123456789abcdef0123456789abcdef", "fedcba9876543210fedcba9876543210"

// secretArgs writes secrets to a file, and returns the flag that names it.
func secretArgs(t *testing.T, secrets ...string) []string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(path, []byte(strings.Join(secrets, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"--cluster-secret-file", path}
}

// rollingCluster is a cluster whose nodes get new arguments in rolling restarts.
type rollingCluster struct {
	*localcluster.Cluster
	args []string
}

func startRolling(t *testing.T, options localcluster.Options) *rollingCluster {
	t.Helper()
	c := &rollingCluster{}
	options.Shards, options.Wrap = 1, func(_ *localcluster.Node, cmd *exec.Cmd) error {
		cmd.Args = append(cmd.Args, c.args...)
		return nil
	}
	c.Cluster = harness.Start(t, options)
	return c
}

// roll restarts each node with args. It calls check, unless nil, while the node is down, so that the quorum depends on
// the connection between the other two.
func (c *rollingCluster) roll(t *testing.T, args []string, check func()) {
	t.Helper()
	c.args = args
	for _, n := range c.Nodes {
		if err := n.Terminate(); err != nil {
			t.Fatal(err)
		}
		if check != nil {
			check()
		}
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
		harness.WaitReady(t, c.Cluster)
	}
}

// create returns a command that reads the status of all nodes from their peer ports.
func (c *rollingCluster) create(args ...string) []string {
	var peers []string
	for _, n := range c.Nodes {
		peers = append(peers, n.Peer)
	}
	return append([]string{"cluster", "create", "--shards=1", "--peers", strings.Join(peers, ",")}, args...)
}

// TestClusterSecretRollout adds a secret to a running cluster and rotates it, under writes from plaintext clients.
func TestClusterSecretRollout(t *testing.T) {
	t.Parallel()
	c := startRolling(t, localcluster.Options{})
	writers := harness.NewWriters(harness.View(t, c.Nodes[0]), "secret")
	writers.Start()
	for _, args := range [][]string{
		append(secretArgs(t, oldSecret), "--cluster-secret-mode=prefer"),
		secretArgs(t, oldSecret),
		secretArgs(t, oldSecret, newSecret),
		secretArgs(t, newSecret),
	} {
		c.roll(t, args, func() { writers.WaitProgress(t, 5) })
	}
	writers.Halt()
	writers.Check(t)
	harness.WantFailure(t, 1, "different cluster secret", c.create(secretArgs(t, oldSecret)...)...)
	wantSuccess(t, c.create(secretArgs(t, newSecret)...)...)
}

func TestClusterSecretReplacesCertificates(t *testing.T) {
	t.Parallel()
	dir, secret := makeCerts(t), secretArgs(t, newSecret)
	c := startRolling(t, localcluster.Options{Nodes: 2, TLS: dir.keeper(t), ServeArgs: dir.files("node")})
	c.roll(t, append(secret, "--cluster-secret-mode=prefer"), nil)
	harness.WantFailure(t, 1, "TLS only", c.create()...)
	c.roll(t, secret, nil)
	harness.WantFailure(t, 1, "requires the cluster secret", c.create(dir.files("node")...)...)
	wantSuccess(t, "status", "--wait", "--addr", c.Nodes[0].HTTP, "--tls-ca", dir.path("ca.crt"))

	c.roll(t, append(secret, "--tls-mode=prefer", "--insecure-listen"), nil)
	harness.WantFailure(t, 1, "set KATAKV_CLUSTER_SECRET", c.create()...)
}

func TestClusterSecretGuardsJoining(t *testing.T) {
	t.Parallel()
	c := startRolling(t, localcluster.Options{Nodes: 1})
	c.roll(t, secretArgs(t, newSecret), nil)
	member := c.Nodes[0]
	logs := []string{member.Log}
	join := func(secret string) *localcluster.Node {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		args := append(harness.ServeArgs(t.TempDir()), "--log-level=debug", "--join", member.Peer)
		cmd := exec.CommandContext(t.Context(), harness.Executable, args...)
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "KATAKV_CLUSTER_SECRET="+secret), log, log
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Wait() })
		logs = append(logs, log.Name())
		return &localcluster.Node{Log: log.Name()}
	}
	harness.WaitForLog(t, join(""), "set KATAKV_CLUSTER_SECRET")
	harness.WaitForLog(t, member, "it has no cluster secret")
	harness.WaitForLog(t, join(oldSecret), "it has a different cluster secret")
	harness.WaitForLog(t, member, "it has a different cluster secret")
	if nodes := harness.View(t, member).Nodes; len(nodes) != 1 {
		t.Fatalf("a node has joined without the secret: %+v", nodes)
	}
	join(newSecret)
	harness.Eventually(t, func() error {
		if nodes := harness.View(t, member).Nodes; len(nodes) != 2 {
			return fmt.Errorf("got %d nodes, want 2", len(nodes))
		}
		return nil
	})
	for _, path := range logs {
		log, err := os.ReadFile(path)
		if err != nil || strings.Contains(string(log), oldSecret) || strings.Contains(string(log), newSecret) {
			t.Errorf("want a log without secrets, got %v:\n%s", err, log)
		}
	}
}

func TestClusterSecretIsNoPassword(t *testing.T) {
	t.Setenv("KATAKV_CLUSTER_SECRET", oldSecret+","+newSecret)
	file, dir := secretArgs(t, newSecret)[1], t.TempDir()
	reserved, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer reserved.Close()
	self := reserved.Addr().String()
	redis := []string{"redis-server", "--dir", dir, "--port", "0", "--unixsocket", "socket"}
	for _, args := range [][]string{
		append(harness.ServeArgs(dir), "--single", "--password-file", file),
		append(harness.ServeArgs(dir), "--advertise-peer", self, "--peers", self, "--initial-password-file", file),
		slices.Concat(redis, []string{"--requirepass", newSecret}),
		slices.Concat(redis, []string{"--user", "app", "on", ">" + oldSecret}),
	} {
		harness.WantFailure(t, 1, "also a client's password", args...)
	}
}
