package placement_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/testbed/require"
)

const mib, gib = 1 << 20, 1 << 30

// storage is a cluster whose disks hold nothing but its replicas.
type storage struct {
	m     *placement.Map
	sizes map[katakv.ShardID]int64
	disks map[katakv.NodeID]int64
}

// newStorage returns a new cluster with three replicas, in which the data shard of each rank, from 1, has a size.
func newStorage(t testing.TB, disks []int64, shards int, size func(rank int) int64) *storage {
	t.Helper()
	m, err := placement.Bootstrap(1, make([]placement.Node, len(disks)), shards, placement.Settings{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	s := &storage{m: m, sizes: map[katakv.ShardID]int64{katakv.MetaShard: 0}, disks: map[katakv.NodeID]int64{}}
	for i, bytes := range disks {
		s.disks[m.Nodes[i].ID] = bytes
	}
	for i, rank := range rand.New(rand.NewPCG(1, 2)).Perm(shards) {
		s.sizes[m.Shards[i+1].ID] = size(rank + 1)
	}
	return s
}

func (s *storage) join(disk int64) {
	s.disks[s.m.NextNode] = disk
	s.m.Nodes = append(s.m.Nodes, placement.Node{ID: s.m.NextNode, Weight: 1})
	s.m.NextNode++
}

func (s *storage) measure() *placement.Measurements {
	ms := &placement.Measurements{Sizes: s.sizes, Nodes: map[katakv.NodeID]placement.NodeSpace{}}
	for id, bytes := range s.disks {
		ms.Nodes[id] = placement.NodeSpace{Disk: placement.Disk{FreeBytes: bytes, ReserveBytes: bytes / 100}}
	}
	for i := range s.m.Shards {
		shard := &s.m.Shards[i]
		for _, r := range shard.Replicas {
			n := ms.Nodes[r.Node]
			n.DataBytes, n.FreeBytes = n.DataBytes+s.sizes[shard.ID], n.FreeBytes-s.sizes[shard.ID]
			n.Stored = append(n.Stored, shard.ID)
			ms.Nodes[r.Node] = n
		}
	}
	for _, n := range s.m.Nodes {
		if ms.Nodes[n.ID].IsShort() {
			ms.Full = append(ms.Full, n.ID)
		}
	}
	return ms
}

// settle carries out plans until one has no moves, and returns that one and the bytes that were copied. No plan may
// take more than the room of a disk, even before the replicas that leave it are gone.
func (s *storage) settle(t testing.TB) (last placement.MovePlan, copied int64) {
	t.Helper()
	for range 20 {
		ms := s.measure()
		plan := placement.PlanMoves(s.m, ms)
		if len(plan.Moves) == 0 {
			return plan, copied
		}
		arriving := map[katakv.NodeID]int64{}
		for _, move := range plan.Moves {
			if move.Target == 0 {
				continue
			}
			arriving[move.Target] += s.sizes[move.Shard]
			copied += s.sizes[move.Shard]
			if room := ms.Nodes[move.Target].Room(); arriving[move.Target] > room {
				t.Fatalf("%v: %d bytes arrive, and there is room for %d", &move, arriving[move.Target], room)
			}
		}
		s.m = placement.After(s.m, plan.Moves)
	}
	t.Fatal("the plans do not come to an end")
	return last, copied
}

// fullness returns how full the disk of each active node is, as a multiple of the mean.
func (s *storage) fullness() (multiples []float64) {
	ms, data, space := s.measure(), 0.0, 0.0
	for _, n := range s.m.Nodes {
		if n.State == placement.NodeActive {
			data, space = data+float64(ms.Nodes[n.ID].DataBytes), space+float64(s.disks[n.ID])
			multiples = append(multiples, float64(ms.Nodes[n.ID].DataBytes)/float64(s.disks[n.ID]))
		}
	}
	for i := range multiples {
		multiples[i] /= data / space
	}
	return multiples
}

func equalSizes(bytes int64) func(int) int64 { return func(int) int64 { return bytes } }

func equalDisks(count int, bytes int64) []int64 { return slices.Repeat([]int64{bytes}, count) }

func TestRepairWaitsForSpace(t *testing.T) {
	for _, state := range []placement.NodeState{placement.NodeDead, placement.NodeDraining} {
		s := newStorage(t, equalDisks(4, 12*gib), 12, equalSizes(gib))
		s.m.Nodes[3].State = state
		plan, copied := s.settle(t)
		if len(plan.Waiting) != 3 || plan.MissingBytes != 3*gib || copied != 6*gib {
			t.Errorf("%v: copied %d bytes and left %+v, want two shards on each node, and three that wait",
				state, copied, plan)
		}
		s.join(12 * gib)
		plan, _ = s.settle(t)
		if len(plan.Waiting) > 0 || s.m.HasReplicas(4) {
			t.Errorf("%v: with a new node, got %+v", state, plan)
		}
	}
}

func TestMetaShardIsRepairedFirst(t *testing.T) {
	s := newStorage(t, equalDisks(4, 100*gib), 12, equalSizes(gib))
	s.m.Node(s.m.Shards[0].Replicas[0].Node).State = placement.NodeDead
	if moves := placement.PlanMoves(s.m, s.measure()).Moves; moves[0].Shard != katakv.MetaShard {
		t.Errorf("got %v, want the meta shard first", moves)
	}
}

func TestSmallDiskGetsSmallShare(t *testing.T) {
	for _, size := range []int64{0, gib} {
		s := newStorage(t, append(equalDisks(4, 60*gib), 10*gib), 20, equalSizes(size))
		s.settle(t)
		if got := len(s.measure().Nodes[5].Stored); got < 2 || got > 3 {
			t.Errorf("shards of %d bytes: the small disk has %d of 60 replicas, want a 25th", size, got)
		}
	}
}

func TestCapacitySettingOverridesDisk(t *testing.T) {
	s := newStorage(t, append(equalDisks(4, 600*gib), 100*gib), 20, equalSizes(gib))
	ms := s.measure()
	for id, n := range ms.Nodes {
		n.CapacityBytes = gib
		ms.Nodes[id] = n
	}
	if plan := placement.PlanMoves(s.m, ms); len(plan.Moves) > 0 {
		t.Errorf("with equal capacities, got %v", plan.Moves)
	}
}

func TestShortDiskIsRelieved(t *testing.T) {
	s := newStorage(t, equalDisks(5, 100*gib), 20, equalSizes(gib))
	ms := s.measure()
	n := ms.Nodes[1]
	n.DataBytes, n.FreeBytes = 98*gib, 2*gib // indexes, which no shard's size includes
	ms.Nodes[1], ms.Full = n, []katakv.NodeID{1}
	moves := placement.PlanMoves(s.m, ms).Moves
	leaving := slices.DeleteFunc(slices.Clone(moves), func(b placement.BeginMove) bool {
		return b.Source != 1 || b.Reason != placement.ReasonFullDisk
	})
	arrives := slices.ContainsFunc(moves, func(b placement.BeginMove) bool { return b.Target == 1 })
	if len(leaving) != 9 || arrives {
		t.Errorf("got %v, want 9 GiB to leave node 1, for two margins above its reserve", moves)
	}
}

func TestSkewedShardsAreSpreadByBytes(t *testing.T) {
	for _, test := range []struct{ shards, largest int64 }{{12, 4 * gib}, {12, 32 * mib}, {24, 32 * mib}} {
		s := newStorage(t, equalDisks(3, 100*gib), int(test.shards), func(rank int) int64 {
			if rank > 12 { // a split has left it empty
				return 0
			}
			return test.largest / int64(rank)
		})
		for range 3 {
			s.join(100 * gib)
		}
		s.settle(t)
		if f := s.fullness(); slices.Max(f) > 1.2*slices.Min(f) {
			t.Errorf("%+v: the nodes have %.2f times the mean", test, f)
		}
	}
}

func TestAlikeShardsAndDisksMoveTheMinimum(t *testing.T) {
	s := newStorage(t, []int64{100 * gib, 101 * gib, 102 * gib, 99 * gib}, 16, func(rank int) int64 {
		return gib + int64(rank)*10*mib
	})
	s.join(100 * gib)
	if got, want := placement.PlanMoves(s.m, s.measure()), placement.Plan(s.m); len(got.Moves) != len(want) || got.BySize {
		t.Errorf("got %+v, want %v", got, want)
	}
}

func TestNothingIsBalancedUntilAllIsMeasured(t *testing.T) {
	s := newStorage(t, equalDisks(4, 100*gib), 12, equalSizes(gib))
	s.join(100 * gib)
	s.m.Nodes[0].State = placement.NodeDead
	ms := s.measure()
	delete(ms.Nodes, 2)
	moves := placement.PlanMoves(s.m, ms).Moves
	isOther := func(b placement.BeginMove) bool { return b.Reason != placement.ReasonDeadNode }
	if len(moves) != len(ms.Nodes[1].Stored) || slices.ContainsFunc(moves, isOther) {
		t.Errorf("got %v, want only the repairs", moves)
	}
}

// With ample space, the plans end with every shard on enough active nodes and in as many zones as by counts.
func TestPackingFromAnywhere(t *testing.T) {
	for _, seed := range require.Seeds(t, 1000) {
		rng := rand.New(rand.NewPCG(seed, 7))
		s := &storage{m: drawMap(t, rng, 9, 24), sizes: map[katakv.ShardID]int64{}, disks: map[katakv.NodeID]int64{}}
		if s.m.ActiveNodes() == 0 {
			continue
		}
		isAmple := rng.IntN(2) == 0
		for _, id := range s.m.DataShards() {
			s.sizes[id] = 4 * gib / (1 + rng.Int64N(20))
		}
		s.sizes[katakv.MetaShard] = 0
		for _, n := range s.m.Nodes {
			s.disks[n.ID] = (2 + rng.Int64N(20)) * gib
			if isAmple {
				s.disks[n.ID] *= 100
			}
		}
		t.Logf("seed %d", seed)
		plan, _ := s.settle(t)
		if isAmple && len(plan.Waiting) > 0 {
			t.Fatalf("seed %d: %v wait", seed, plan.Waiting)
		}
		for _, move := range placement.Plan(s.m) {
			if len(plan.Waiting) == 0 && !move.Reason.OnlyBalances() {
				t.Fatalf("seed %d: %v (%v) is left\n%s", seed, &move, move.Reason, s.m.Encode())
			}
		}
	}
}

// newLargeStorage has 200 nodes of three sizes, and 10,000 shards with Zipf-distributed sizes. The largest is 1 % of the
// data, which is more than the share of a small disk.
func newLargeStorage(t testing.TB) *storage {
	t.Helper()
	var disks []int64
	for i := range 200 {
		disks = append(disks, 1000*gib<<(i%3))
	}
	return newStorage(t, disks, 10_000, func(rank int) int64 { return int64(700 * gib / math.Pow(float64(rank), 0.6)) })
}

// necessaryBytes returns how much the disks have above the mean fullness.
func (s *storage) necessaryBytes() (bytes float64) {
	ms := s.measure()
	for i, multiple := range s.fullness() {
		if multiple > 1 {
			bytes += float64(ms.Nodes[s.m.Nodes[i].ID].DataBytes) * (1 - 1/multiple)
		}
	}
	return bytes
}

func TestLargeCluster(t *testing.T) {
	s := newLargeStorage(t)
	check := func(step string, necessary float64) {
		t.Helper()
		_, copied := s.settle(t)
		fullest, moved := slices.Max(s.fullness()), float64(copied)/necessary
		report := fmt.Sprintf("%s: the fullest disk has %.3f times the mean, %.3f times the necessary bytes moved",
			step, fullest, moved)
		t.Log(report)
		if fullest > 1.1 || moved > 1.3 {
			t.Error(report)
		}
	}
	check("from equal counts", s.necessaryBytes())
	for range 20 {
		s.join(2000 * gib)
	}
	check("20 nodes join", s.necessaryBytes())
	lost := int64(0)
	for i := range 10 {
		s.m.Nodes[i].State = placement.NodeDraining
		lost += s.measure().Nodes[s.m.Nodes[i].ID].DataBytes
	}
	check("10 nodes leave", float64(lost))
}

func BenchmarkPlanBySize(b *testing.B) {
	s := newLargeStorage(b)
	run := func(b *testing.B) {
		ms := s.measure()
		for b.Loop() {
			placement.PlanMoves(s.m, ms)
		}
	}
	b.Run("from equal counts", run)
	s.settle(b)
	b.Run("balanced", run)
}

// A node with a few large replicas would otherwise lead them all, and have no quiet shard to take in exchange.
func TestNodeWithFewReplicasLeadsFew(t *testing.T) {
	s := newStorage(t, append(equalDisks(5, 100*gib), 30*gib), 24, equalSizes(gib))
	s.settle(t)
	led := 0
	for _, id := range s.m.DataShards() {
		if s.m.Shard(id).Leader == 6 {
			led++
		}
	}
	if held := len(s.measure().Nodes[6].Stored); held != 4 || led > 2 {
		t.Errorf("the node leads %d of its %d replicas, want at most 2 of 4", led, held)
	}
}
