package placement_test

import (
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// world is what the slots really hold and are asked for.
type world struct{ bytes, load [katakv.SlotCount]int64 }

// newWorld spreads keys evenly, unevenly, or nearly all over a few slots.
func newWorld(rng *rand.Rand) *world {
	w := &world{}
	for _, weights := range []*[katakv.SlotCount]int64{&w.bytes, &w.load} {
		skew := rng.IntN(3)
		for i := range weights {
			weights[i] = rng.Int64N(100)
			if skew > 0 && rng.IntN(katakv.SlotCount/8) == 0 {
				weights[i] = rng.Int64N(1_000_000)
			}
			if skew == 2 && weights[i] < 100 {
				weights[i] = 0
			}
		}
	}
	return w
}

func sum(weights []int64) int64 {
	total := int64(0)
	for _, w := range weights {
		total += w
	}
	return total
}

func (w *world) usage(m *placement.Map) map[katakv.ShardID]placement.Usage {
	all := map[katakv.ShardID]placement.Usage{}
	for i := range m.Shards {
		if s := &m.Shards[i]; s.Slots != nil {
			bytes, load := w.bytes[s.Slots.First:s.Slots.Last+1], w.load[s.Slots.First:s.Slots.Last+1]
			all[s.ID] = placement.Usage{
				Bytes: sum(bytes), WritesPerSecond: float64(sum(load)),
				HalfBytes: placement.Halfway(s.Slots.First, bytes), HalfLoad: placement.Halfway(s.Slots.First, load),
			}
		}
	}
	return all
}

// What is planned fits and helps, and applied until nothing is left to plan it comes to an end: then no shard is too large that
// could be divided, unless there are as many as there may be.
func TestPlanSplitsEnds(t *testing.T) {
	ended, full := 0, 0
	for seed := range uint64(150) {
		rng := rand.New(rand.NewPCG(seed, 8))
		w, m := newWorld(rng), newMap(t, 3+rng.IntN(3), 1+rng.IntN(20), 3)
		limits := placement.SplitLimits{
			Bytes: 1 + sum(w.bytes[:])/(1+rng.Int64N(200)), Operations: 1 + float64(sum(w.load[:]))/(1+200*rng.Float64()), Shards: 5 + rng.IntN(30),
		}
		most := limits.Shards*len(m.Nodes) + 1
		for {
			usage := w.usage(m)
			splits := placement.PlanSplits(m, usage, limits)
			if len(splits) == 0 {
				for id, u := range usage {
					if u.Bytes > limits.Bytes && u.HalfBytes != 0 && len(m.Shards) < most {
						t.Fatalf("seed %d: %v has %+v and is not split; limits %+v", seed, id, u, limits)
					}
				}
				break
			}
			before := len(m.Shards)
			m = apply(t, m, placement.Change{SplitShards: &placement.SplitShards{Splits: splits}})
			if len(m.Shards) != before+len(splits) || len(m.Shards) > max(before, most) {
				t.Fatalf("seed %d: %d splits of %d shards make %d, and there may be %d", seed, len(splits), before, len(m.Shards), most)
			}
			if again := placement.PlanSplits(m, usage, limits); len(again) > 0 && again[0].Shard == splits[0].Shard {
				t.Fatalf("seed %d: %v is to be split while it is", seed, again[0].Shard)
			}
			for i := range m.Shards {
				if m.Shards[i].Splitting {
					m = apply(t, m, placement.Change{FinishSplit: &placement.FinishSplit{Shard: m.Shards[i].ID}})
				}
			}
		}
		ended++
		if len(m.Shards) == most {
			full++
		}
	}
	if full == 0 || full == ended {
		t.Errorf("%d of %d clusters had as many shards as they may: the limits say nothing", full, ended)
	}
}

func TestPlanSplitsLeavesAlone(t *testing.T) {
	m := newMap(t, 3, 8, 3)
	usage := func(u placement.Usage) map[katakv.ShardID]placement.Usage {
		all := map[katakv.ShardID]placement.Usage{}
		for id := katakv.ShardID(2); id <= 8; id++ {
			all[id] = placement.Usage{ReadsPerSecond: 5000}
		}
		all[1] = u
		return all
	}
	const large = placement.DefaultSplitBytes + 1
	for name, test := range map[string]struct {
		usage placement.Usage
		want  int
	}{
		"large":                         {placement.Usage{Bytes: large, HalfBytes: 900}, 1},
		"large, all of it in one slot":  {placement.Usage{Bytes: large}, 0},
		"busy":                          {placement.Usage{WritesPerSecond: 50_000, HalfLoad: 1000}, 1},
		"busy with one key":             {placement.Usage{WritesPerSecond: 50_000}, 0},
		"busier than others, not busy":  {placement.Usage{WritesPerSecond: 9_000, HalfLoad: 1000}, 0},
		"halved where it has no slots":  {placement.Usage{Bytes: large, HalfBytes: 16000}, 0},
		"large, and halved by its load": {placement.Usage{Bytes: large, HalfLoad: 900}, 0},
	} {
		if got := placement.PlanSplits(m, usage(test.usage), placement.SplitLimits{}); len(got) != test.want {
			t.Errorf("%s: got %+v, want %d", name, got, test.want)
		}
	}
	even := map[katakv.ShardID]placement.Usage{} // all are busy, and no node has more to do than others
	for id := katakv.ShardID(1); id <= 8; id++ {
		even[id] = placement.Usage{ReadsPerSecond: 50_000, HalfLoad: m.Shard(id).Slots.First + 9}
	}
	if got := placement.PlanSplits(m, even, placement.SplitLimits{}); len(got) != 0 {
		t.Errorf("all alike: got %+v", got)
	}
}

func TestHalfway(t *testing.T) {
	for _, test := range []struct {
		weights []int64
		want    katakv.Slot
	}{
		{nil, 0},
		{[]int64{5}, 0},
		{[]int64{0, 0, 0}, 0},
		{[]int64{1, 1, 1, 1}, 102},
		{[]int64{9, 1, 1, 7}, 101},
		{[]int64{1, 1, 90, 1}, 0}, // the large one cannot be divided
		{[]int64{1, 0, 0, 3}, 101},
	} {
		if got := placement.Halfway(100, test.weights); got != test.want {
			t.Errorf("%v: got %d, want %d", test.weights, got, test.want)
		}
	}
}

func TestSizeIsNoReasonWhileEveryNodeHoldsAllData(t *testing.T) {
	usage := map[katakv.ShardID]placement.Usage{1: {Bytes: 10 * placement.DefaultSplitBytes, HalfBytes: 8000}}
	for name, test := range map[string]struct {
		nodes      int
		splitBytes int64
		want       int
	}{
		"one node":           {1, 0, 0},
		"three nodes":        {3, 0, 0},
		"four nodes":         {4, 0, 1},
		"split-bytes is set": {3, placement.DefaultSplitBytes, 1},
	} {
		m := newMap(t, test.nodes, 1, min(test.nodes, 3))
		m.Growth.Shards, m.Settings.SplitBytes = true, test.splitBytes
		if got := placement.PlanSplits(m, usage, placement.SplitLimits{}); len(got) != test.want {
			t.Errorf("%s: got %+v, want %d", name, got, test.want)
		}
	}
}
