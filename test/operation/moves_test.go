package operation

import (
	"fmt"
	"math"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/adminapi"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// movePatience is for replicas of a million keys on a busy machine.
const movePatience = 5 * time.Minute

// mostBytes is how much may be sent of the least that has to be; beyond that one shard, since shards are whole.
const mostBytes = 1.05

// sampleShards are soon moved.
const sampleShards = 11

// TestMillionKeysMove lets a node join a cluster that holds a million keys and is in use, and drains it.
func TestMillionKeysMove(t *testing.T) {
	require.Measurement(t)
	c := harness.StartFaulty(t, localcluster.Options{})
	founders := slices.Clone(c.Nodes)
	all := &harness.Bulk{Count: 1_000_000, ValueBytes: 128, Prefix: "key:", Seed: require.Seed(t)}
	all.Write(t, founders...)
	s := &shift{cluster: c, traffic: harness.StartTraffic(all, founders...), bytes: size(t, founders)}
	defer s.traffic.Halt()
	time.Sleep(15 * time.Second) // real time: the duration of the benchmark's baseline
	s.traffic.Take().Report(t, "before")

	s.joins(t, 4)
	s.drained(t, 4)
	s.traffic.Halt()
	all.Read(t, founders...)
	harness.SameChecksums(t, c)
}

// TestDeadNodeIsRebuilt kills a node, removes its disk, and asks nobody to do anything about it.
func TestDeadNodeIsRebuilt(t *testing.T) {
	t.Parallel()
	c := harness.StartFaulty(t, localcluster.Options{Nodes: 4, Shards: harness.Sized(sampleShards, 0)})
	all := &harness.Bulk{Count: harness.Sized(20_000, 1_000_000), ValueBytes: 128, Prefix: "key:", Seed: require.Seed(t)}
	all.Write(t, c.Nodes...)
	harness.Change(t, c, "set", "dead-after=2s")
	began := time.Now()
	dead := c.Nodes[3]
	if err := dead.Kill(); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(dead.Data); err != nil {
		t.Fatal(err)
	}
	settle(t, c.Nodes[0], 4, true)
	harness.Figure(t, "death: time until all replicas are there again", time.Since(began).Seconds(), "s")
	all.Read(t, c.Nodes[:3]...)
	harness.SameChecksums(t, c)
}

// shift is a cluster whose replicas move while clients use it.
type shift struct {
	cluster *localcluster.Cluster
	traffic *harness.Traffic
	bytes   float64 // of all data, once
}

// joins lets a node join, which gets this id.
func (s *shift) joins(t *testing.T, id katakv.NodeID) {
	t.Helper()
	before, after := s.watch(t, "join", func() {
		harness.Join(t, s.cluster)
		settle(t, s.cluster.Nodes[0], id, false)
	})
	fair := float64(len(replicasOf(after, nil))) / float64(len(after.Nodes))
	here := func(r placement.Replica) bool { return r.Node == id }
	off := float64(len(replicasOf(after, here))) - fair
	harness.Figure(t, "join: replicas of the new node beside its fair share", max(off, -off), "")
	if off <= -1 || off >= 1 {
		t.Errorf("the new node has %v replicas more than its fair share of %v", off, fair)
	}
	s.wantStill(t, "join", after, before, here)
}

// drained lets a node give away all that it has, and makes the cluster forget it.
func (s *shift) drained(t *testing.T, id katakv.NodeID) {
	t.Helper()
	before, after := s.watch(t, "drain", func() {
		harness.Change(t, s.cluster, "drain", id.String())
		settle(t, s.cluster.Nodes[0], id, true)
	})
	s.wantStill(t, "drain", before, after, func(r placement.Replica) bool { return r.Node == id })
	if err := s.cluster.Nodes[id-1].Terminate(); err != nil {
		t.Fatal(err)
	}
	harness.Change(t, s.cluster, "remove", id.String())
}

// watch carries out a change that moves a fair share of all replicas of four nodes, and reports what it cost.
func (s *shift) watch(t *testing.T, name string, act func()) (before, after *adminapi.ClusterView) {
	t.Helper()
	before = harness.View(t, s.cluster.Nodes[0])
	sent := s.sent(t)
	s.traffic.Take()
	began := time.Now()
	act()
	harness.Figure(t, name+": time", time.Since(began).Seconds(), "s")
	s.traffic.Take().Report(t, name)
	after = harness.View(t, s.cluster.Nodes[0])
	sent = s.sent(t) - sent
	least := s.bytes * float64(after.Settings.Replicas) / float64(max(len(before.Nodes), len(after.Nodes)))
	harness.Figure(t, name+": sent", sent/(1<<20), "MiB")
	require.Figure(t, name+": bytes sent to the least that suffices", math.Round(100*sent/least)/100, "")
	if sent > mostBytes*least+s.bytes/float64(len(after.Shards)-1) {
		t.Errorf("%s: %.0f bytes of replicas were sent, and %.0f would do", name, sent, least)
	}
	return before, after
}

// sent returns how many bytes of replicas the nodes that run have sent. What clients write meanwhile is not among them.
func (s *shift) sent(t *testing.T) float64 {
	t.Helper()
	sum := 0.0
	for _, n := range s.cluster.Nodes {
		if n.Running() {
			sum += harness.Metric(t, n, "katakv_copied_bytes_total")
		}
	}
	return sum
}

// settle waits until a node has no replicas, or some, and nothing is to move any more, as another one knows it.
func settle(t *testing.T, asked *localcluster.Node, id katakv.NodeID, empty bool) {
	t.Helper()
	require.Eventually(t, movePatience, func() error {
		v := &adminapi.ClusterView{}
		if err := adminapi.Fetch(t.Context(), asked.HTTP, "/v1/cluster", v); err != nil {
			return err
		}
		at := slices.IndexFunc(v.Nodes, func(n adminapi.NodeRow) bool { return n.ID == id })
		if at < 0 || (v.Nodes[at].Replicas == 0) != empty || v.Moving+v.Planned > 0 || !v.Ready {
			return fmt.Errorf("%d replicas move, %d are to follow, of %+v", v.Moving, v.Planned, v.Nodes)
		}
		return nil
	})
}

// wantStill wants every replica of more among those of fewer, except for some.
func (s *shift) wantStill(t *testing.T, name string, more, fewer *adminapi.ClusterView, except func(placement.Replica) bool) {
	t.Helper()
	there := replicasOf(fewer, nil)
	moved := replicasOf(more, func(r placement.Replica) bool { return !except(r) && !slices.Contains(there, r) })
	harness.Figure(t, name+": replicas that moved elsewhere", float64(len(moved)), "")
	if len(moved) > 0 {
		t.Errorf("%s: other replicas moved too: %+v", name, moved)
	}
}

// replicasOf returns the replicas of all shards, or those that are wanted.
func replicasOf(v *adminapi.ClusterView, wanted func(placement.Replica) bool) []placement.Replica {
	var all []placement.Replica
	for _, row := range v.Shards {
		for _, r := range row.Replicas {
			if wanted == nil || wanted(r) {
				all = append(all, r)
			}
		}
	}
	return all
}

// size returns how many bytes a copy of each shard takes together.
func size(t *testing.T, nodes []*localcluster.Node) float64 {
	t.Helper()
	shards := map[katakv.ShardID]int64{}
	for _, n := range nodes {
		var answer struct {
			Checksums []adminapi.Checksum `json:"checksums"`
		}
		if err := adminapi.Fetch(t.Context(), n.HTTP, "/v1/checksums", &answer); err != nil {
			t.Fatal(err)
		}
		for _, row := range answer.Checksums {
			shards[row.Shard] = max(shards[row.Shard], row.Bytes)
		}
	}
	sum := 0.0
	for _, bytes := range shards {
		sum += float64(bytes)
	}
	return sum
}
