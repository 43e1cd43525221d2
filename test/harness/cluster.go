package harness

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/faultnet"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
)

// CheckAlive checks that no node has died and that each still takes and gives.
func CheckAlive(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		if !n.Running() {
			t.Fatalf("node %d has died: %s", n.ID, n.LogTail())
		}
		// Each node has its own key, because a write that timed out may take effect later.
		conn, key := Dial(t, n.Plain), fmt.Sprint("{alive}", n.ID)
		DoIdempotent(t, conn, "SET", key, n.ID)
		if got := Do(t, conn, "GET", key).Text(); got != strconv.Itoa(n.ID) {
			t.Errorf("GET at node %d: got %q, want %d", n.ID, got, n.ID)
		}
	}
}

// WaitForLog waits until a node has logged the words.
func WaitForLog(t *testing.T, n *localcluster.Node, words string) {
	t.Helper()
	Eventually(t, func() error {
		log, err := os.ReadFile(n.Log)
		if err == nil && !strings.Contains(string(log), words) {
			err = fmt.Errorf("node %d has not logged %q", n.ID, words)
		}
		return err
	})
}

// SmallDisk mounts a file system of its own for the test.
func SmallDisk(t *testing.T, mib int, at string) {
	t.Helper()
	require.Root(t)
	mkfs := require.Tool(t, "mkfs.ext4")
	mount, umount := require.Tool(t, "mount"), require.Tool(t, "umount")
	image := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, int64(mib)<<20); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(at, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(mkfs, "-q", "-m", "0", image).CombinedOutput(); err != nil {
		t.Fatalf("mkfs.ext4: %v: %s", err, out)
	}
	if out, err := exec.Command(mount, "-o", "loop", image, at).CombinedOutput(); err != nil {
		require.Available(t, fmt.Errorf("a file cannot be mounted as a disk here: %w: %s", err, out))
	}
	t.Cleanup(func() {
		if out, err := exec.Command(umount, at).CombinedOutput(); err != nil {
			t.Errorf("umount: %v: %s", err, out)
		}
	})
}

// WantReplicas waits until nothing moves, and checks how many replicas a node has.
func WantReplicas(t *testing.T, n *localcluster.Node, id katakv.NodeID, want int) {
	t.Helper()
	Eventually(t, func() error {
		var view adminapi.ClusterView
		if err := adminapi.Fetch(t.Context(), n.HTTP, "/v1/cluster", &view); err != nil {
			return err
		}
		for _, row := range view.Nodes {
			if row.ID == id && row.Replicas == want && view.Moving+view.Planned == 0 && view.Ready {
				return nil
			}
		}
		return fmt.Errorf("want %d replicas on %v, and %d moves to come to their end, of %+v", want, id, view.Moving+view.Planned, view.Nodes)
	})
}

// View returns the cluster as a node knows it.
func View(t *testing.T, n *localcluster.Node) *adminapi.ClusterView {
	t.Helper()
	v := &adminapi.ClusterView{}
	if err := adminapi.Fetch(t.Context(), n.HTTP, "/v1/cluster", v); err != nil {
		t.Fatal(err)
	}
	return v
}

// KillAll kills all nodes at once and waits until all have ended.
func KillAll(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	var group sync.WaitGroup
	for _, n := range c.Nodes {
		group.Go(func() {
			if err := n.Kill(); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
}

// StartAll starts all nodes without waiting for them.
func StartAll(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			t.Fatal(err)
		}
	}
}

// WaitReady waits until the replicas of every running node have leaders and the latest writes.
func WaitReady(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	if err := c.WaitReady(ctx); err != nil {
		t.Fatal(err)
	}
}

// Leads returns how many shards a node leads, as another one knows it.
func Leads(t *testing.T, asked *localcluster.Node, id int) int {
	t.Helper()
	var view adminapi.ClusterView
	if err := adminapi.Fetch(t.Context(), asked.HTTP, "/v1/cluster", &view); err != nil {
		t.Fatal(err)
	}
	return view.Nodes[id-1].Leads
}

// SameChecksums waits until all replicas of each shard, on the nodes that run, have the same checksum at the same
// applied index, and fails when two differ at the same one.
func SameChecksums(t *testing.T, c *localcluster.Cluster) {
	t.Helper()
	type position struct{ shard, applied uint64 }
	seen := map[position]string{}
	// With gigabytes, one attempt takes minutes, and a moved leader meanwhile changes the meta shard's index.
	require.Eventually(t, Patience*time.Duration(Sized(1, 15)), func() error {
		applied := map[uint64]uint64{}
		var behind []string
		for _, n := range c.Nodes {
			if !n.Running() {
				continue
			}
			var answer struct {
				Checksums []adminapi.Checksum `json:"checksums"`
			}
			if err := adminapi.Fetch(t.Context(), n.HTTP, "/v1/checksums", &answer); err != nil {
				return err
			}
			for _, row := range answer.Checksums {
				at := position{uint64(row.Shard), uint64(row.Applied)}
				if sum, ok := seen[at]; ok && sum != row.Checksum {
					t.Fatalf("shard %v at applied index %v: checksum %s at node %d, %s elsewhere", row.Shard, row.Applied, row.Checksum, n.ID, sum)
				}
				seen[at] = row.Checksum
				if first, ok := applied[at.shard]; !ok {
					applied[at.shard] = at.applied
				} else if first != at.applied {
					behind = append(behind, fmt.Sprintf("shard %v at %v on node %d", row.Shard, row.Applied, n.ID))
				}
			}
		}
		if len(behind) > 0 {
			return fmt.Errorf("not all equal: %s", strings.Join(behind, ", "))
		}
		return nil
	})
}

// Join lets one more node join and waits until it is ready.
func Join(t *testing.T, c *localcluster.Cluster) *localcluster.Node {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	n, err := c.Join(ctx)
	if err == nil {
		err = n.WaitReady(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Settled waits until nothing is under way in the cluster.
func Settled(t *testing.T, n *localcluster.Node) {
	t.Helper()
	if r := RunKatakv(t, "status", "--wait", "--addr", n.HTTP); r.Code != 0 {
		t.Fatalf("%+v", r)
	}
}

// NewNetwork makes a network, which is removed when the test and the processes in it have ended.
func NewNetwork(t *testing.T, nodes int) *faultnet.Network {
	t.Helper()
	require.Root(t)
	for _, tool := range []string{"ip", "nft", "nsenter"} {
		require.Tool(t, tool)
	}
	require.Available(t, faultnet.Available(t.Context()))
	network, err := faultnet.New(t.Context(), faultnet.Options{Nodes: nodes, Seed: require.Seed(t)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := network.Close(); err != nil {
			t.Error(err)
		}
	})
	return network
}

// Terms returns the highest Raft term of each shard.
func Terms(t *testing.T, c *localcluster.Cluster) map[katakv.ShardID]katakv.Term {
	t.Helper()
	terms := map[katakv.ShardID]katakv.Term{}
	for _, n := range c.Nodes {
		var rows struct{ Replicas []adminapi.ReplicaRow }
		if err := adminapi.Fetch(t.Context(), n.HTTP, "/v1/replicas", &rows); err != nil {
			t.Fatal(err)
		}
		for _, r := range rows.Replicas {
			terms[r.Shard] = max(terms[r.Shard], r.Term)
		}
	}
	return terms
}
