package operation

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

func TestBadFlags(t *testing.T) {
	t.Parallel()
	tests := []struct {
		words string
		args  []string
	}{
		{"unknown command", []string{"seve"}},
		{"did you mean --peer-listen?", []string{"serve", "--data", "x", "--peer-lisen", "127.0.0.1:1"}},
		{`"lots" is not a size`, []string{"serve", "--data", "x", "--memory", "lots"}},
		{"pass --peers", []string{"cluster", "create"}},
		{"did you mean create?", []string{"cluster", "crate"}},
		{"max-value-bytes", []string{"cluster", "create", "--peers", "127.0.0.1:1", "--max-value-bytes", "1GiB"}},
		{"between 1s and 24h", []string{"cluster", "create", "--peers", "127.0.0.1:1", "--request-retention", "25h"}},
		{"received 0\nUsage: katakv get KEY", []string{"get"}},
		{"not a 64-bit integer", []string{"incr", "k", "much"}},
	}
	for _, test := range tests {
		harness.WantFailure(t, 2, test.words, test.args...)
	}
	harness.WantFailure(t, 1, "start the node with katakv serve", "cluster", "create", "--peers", "127.0.0.1:1", "--yes")
	harness.WantFailure(t, 1, "--addr", "get", "k", "--addr", "127.0.0.1:1")
	if r := harness.RunKatakv(t, "--help"); r.Code != 0 || !strings.Contains(r.Stdout, "katakv up") {
		t.Errorf("katakv --help: got %+v", r)
	}
	if r := harness.RunKatakv(t, "version", "--json"); r.Code != 0 || !strings.Contains(r.Stdout, `"version":`) {
		t.Errorf("katakv version: got %+v", r)
	}
}

func TestRefusesBeyondLoopback(t *testing.T) {
	t.Parallel()
	for _, port := range []string{"peer", "cluster", "plain", "http"} {
		harness.WantFailure(t, 78, "--insecure-listen", "serve", "--data", t.TempDir(), "--"+port+"-listen", "0.0.0.0:0", "--advertise-"+port, "host:1")
	}
}

func TestTwoProcessesOneDataDir(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	harness.WantFailure(t, 1, "in use by another process", harness.ServeArgs(c.Nodes[0].Data)...)
}

func TestForeignDataDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	photo := filepath.Join(dir, "holiday.jpg")
	if err := os.WriteFile(photo, []byte("sea"), 0o600); err != nil {
		t.Fatal(err)
	}
	harness.WantFailure(t, 1, "KataKV did not create it", harness.ServeArgs(dir)...)
	if data, err := os.ReadFile(photo); err != nil || string(data) != "sea" {
		t.Errorf("the file there is %q now (%v)", data, err)
	}
}

// TestWipedNodeDoesNotComeBack empties the data directory of one node of three.
func TestWipedNodeDoesNotComeBack(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	harness.WriteAll(t, c.Nodes[0].Plain, "kept ")
	wiped := c.Nodes[1]
	if err := wiped.Terminate(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(wiped.Data); err != nil {
		t.Fatal(err)
	}
	if err := wiped.Start(); err != nil {
		t.Fatal(err)
	}
	if err := wiped.WaitAnswering(t.Context()); err != nil {
		t.Fatal(err)
	}
	peers := make([]string, len(c.Nodes))
	for i, n := range c.Nodes {
		peers[i] = n.Peer
	}
	harness.WantFailure(t, 1, "node at "+wiped.Peer+" is empty", "cluster", "create", "--yes", "--peers", strings.Join(peers, ","))
	if err := wiped.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "not part of a cluster") {
		t.Errorf("the wiped node says %v of itself, want that it is not part of a cluster", err)
	}
	harness.WantFailure(t, 1, "LOADING", "get", harness.Key(1), "--addr", wiped.Plain)
	harness.ReadAll(t, c.Nodes[0].Plain, "kept ")
	harness.WriteAll(t, c.Nodes[2].Plain, "new ")
}

// TestNodeOfAnotherClusterIsRefused starts a node at the place of one of another cluster: nobody speaks to it.
func TestNodeOfAnotherClusterIsRefused(t *testing.T) {
	t.Parallel()
	ours, theirs := harness.Start(t, localcluster.Options{Shards: 2}), harness.Start(t, localcluster.Options{Shards: 2})
	harness.WriteAll(t, ours.Nodes[0].Plain, "ours ")
	stranger := theirs.Nodes[2]
	if err := stranger.Terminate(); err != nil {
		t.Fatal(err)
	}
	if err := ours.Nodes[2].Terminate(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(ours.Nodes[2].Data); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(stranger.Data, ours.Nodes[2].Data); err != nil {
		t.Fatal(err)
	}
	if err := ours.Nodes[2].Start(); err != nil {
		t.Fatal(err)
	}
	if err := ours.Nodes[2].WaitAnswering(t.Context()); err != nil {
		t.Fatal(err)
	}
	peers := make([]string, len(ours.Nodes))
	for i, n := range ours.Nodes {
		peers[i] = n.Peer
	}
	harness.WantFailure(t, 1, "belongs to cluster", "cluster", "create", "--yes", "--peers", strings.Join(peers, ","))
	harness.WriteAll(t, ours.Nodes[0].Plain, "still ours ")
	harness.ReadAll(t, ours.Nodes[1].Plain, "still ours ")
	harness.Eventually(t, func() error {
		log, err := os.ReadFile(ours.Nodes[0].Log)
		if err == nil && !strings.Contains(string(log), "part of cluster") {
			err = errors.New("node 1 does not log that a stranger is there")
		}
		return err
	})
}
