package failures

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/api/problems"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// startOnDisks starts nodes on the first of some disks, whose sizes are in MiB. The other disks are for nodes that join.
func startOnDisks(t *testing.T, nodes int, disks ...int) *localcluster.Cluster {
	t.Helper()
	require.Root(t)
	dir := t.TempDir()
	options := localcluster.Options{Dir: filepath.Join(dir, "cluster"), Nodes: nodes}
	for i, mebibytes := range disks {
		mount := filepath.Join(dir, fmt.Sprint("disk", i))
		err := os.Mkdir(mount, 0o700)
		if err != nil {
			t.Fatal(err)
		}
		mountMemoryDisk(t, mount, mebibytes)
		options.DataDirs = append(options.DataDirs, filepath.Join(mount, "data"))
	}
	return harness.Start(t, options)
}

// awaitView waits until the view of the first node passes a check. No disk may become nearly full meanwhile.
func awaitView(t *testing.T, c *localcluster.Cluster, check func(*adminapi.ClusterView) error) {
	t.Helper()
	harness.Eventually(t, func() error {
		view := harness.View(t, c.Nodes[0])
		for _, n := range view.Nodes {
			if n.DiskNearlyFull {
				t.Fatalf("the disk of %v is nearly full: %+v", n.ID, n.Usage)
			}
		}
		return check(view)
	})
}

// awaitMeasured waits until the sizes of the shards include most of the data.
func awaitMeasured(t *testing.T, c *localcluster.Cluster, bytes int) {
	t.Helper()
	awaitView(t, c, func(view *adminapi.ClusterView) error {
		measured := 0
		for _, n := range view.Nodes {
			if n.Usage != nil {
				measured += int(n.Usage.ReplicaBytes) / view.Settings.Replicas
			}
		}
		if measured < bytes/10*9 {
			return fmt.Errorf("%d of %d bytes are measured", measured, bytes)
		}
		return nil
	})
}

func TestRebuildWaitsForDiskSpace(t *testing.T) {
	c := startOnDisks(t, 4, 256, 256, 256, 256, 256)
	data := &harness.Bulk{Count: 11_000, ValueBytes: 16 << 10, Prefix: "key:", Seed: 1}
	data.Write(t, c.Nodes...)
	awaitMeasured(t, c, data.Count*data.ValueBytes)
	plan := harness.Change(t, c, "plan", "drain", "n4")
	t.Log(plan)
	harness.WantTold(t, "the plan", plan, "FREE", "Waiting for disk space", "drain", "is missing")

	err := c.Nodes[3].Kill()
	if err != nil {
		t.Fatal(err)
	}
	harness.Change(t, c, "dead", "n4")
	awaitView(t, c, func(view *adminapi.ClusterView) error {
		if !slices.ContainsFunc(view.Problems, func(p problems.Problem) bool { return p.Kind == "moves-lack-space" }) {
			return fmt.Errorf("%d moves wait, and the problems are %+v", view.Waiting, view.Problems)
		}
		return nil
	})
	status := harness.Change(t, c, "status")
	t.Log(status)
	harness.WantTold(t, "the status", status, "under-replicated", "is missing", "waiting", "dead-node", "FREE")
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "SET", "still", "writable")

	harness.Join(t, c)
	awaitView(t, c, func(view *adminapi.ClusterView) error {
		if view.Nodes[3].Replicas > 0 {
			return fmt.Errorf("%d replicas are not rebuilt: %+v", view.Nodes[3].Replicas, view.Moves)
		}
		return nil
	})
	data.Read(t, c.Nodes[0])
}

func TestSmallDiskKeepsItsNodeRunning(t *testing.T) {
	c := startOnDisks(t, 5, 768, 768, 768, 768, 128)
	awaitView(t, c, func(view *adminapi.ClusterView) error {
		if view.Nodes[4].Replicas > 3 || view.Moving > 0 {
			return fmt.Errorf("the small disk has %d replicas: %+v", view.Nodes[4].Replicas, view.Moves)
		}
		return nil
	})
	// An equal share of this would be 150 MiB.
	data := &harness.Bulk{Count: 16_000, ValueBytes: 16 << 10, Prefix: "key:", Seed: 2}
	data.Write(t, c.Nodes[:4]...)
	awaitMeasured(t, c, data.Count*data.ValueBytes)
	t.Log(harness.Change(t, c, "status"))
	harness.CheckAlive(t, c)
	data.Read(t, c.Nodes[4])
}

func TestJoinSpreadsBytesOfSkewedShards(t *testing.T) {
	c := startOnDisks(t, 3, slices.Repeat([]int{400}, 6)...)
	const valueBytes = 16 << 10
	shards, total := harness.View(t, c.Nodes[0]).Shards[1:], 0
	for i, shard := range shards {
		tag := "{" + shard.Slots.Key("tag") + "}"
		data := &harness.Bulk{Count: 3000 / (i + 1), ValueBytes: valueBytes, Prefix: tag, Seed: 3}
		data.Write(t, c.Nodes...)
		total += data.Count * valueBytes
	}
	awaitMeasured(t, c, total)
	for range 3 {
		harness.Join(t, c)
	}
	awaitView(t, c, func(view *adminapi.ClusterView) error {
		var bytes []float64
		for _, n := range view.Nodes {
			if n.Usage != nil {
				bytes = append(bytes, float64(n.Usage.ReplicaBytes))
			}
		}
		if len(bytes) < 6 || view.Moving+view.Planned > 0 || slices.Max(bytes) > 1.3*slices.Min(bytes) {
			return fmt.Errorf("the nodes have %.0f bytes, and these moves are left: %+v", bytes, view.Moves)
		}
		t.Logf("the fullest node has %.2f times the bytes of the emptiest", slices.Max(bytes)/slices.Min(bytes))
		return nil
	})
}
