package quota_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/quota"
)

func shard(first, last katakv.Slot, databases ...quota.Database) quota.Usage {
	return quota.Usage{Slots: slot.Range{First: first, Last: last}, Databases: databases}
}

func db(number uint8, bytes int64) quota.Database {
	return quota.Database{Number: number, Bytes: bytes}
}

func excesses(shards []quota.Usage, over int64) (all []int64) {
	for i, own := range shards {
		all = append(all, quota.Excess(own, slices.Delete(slices.Clone(shards), i, i+1), over))
	}
	return all
}

func TestExcess(t *testing.T) {
	pinned := quota.Database{Number: 1, Bytes: 9000, Pinned: true}
	for _, test := range []struct {
		name   string
		shards []quota.Usage
		over   int64
		want   []int64
	}{
		{"one shard", []quota.Usage{shard(0, 15, db(0, 500), db(1, 500))}, 100, []int64{100}},
		{"the largest database", []quota.Usage{shard(0, 7, db(1, 900)), shard(8, 15, db(9, 100))}, 100, []int64{100, 0}},
		{"down to one level", []quota.Usage{shard(0, 7, db(1, 900)), shard(8, 15, db(9, 800))}, 300, []int64{200, 100}},
		{"by slots", []quota.Usage{shard(0, 11, db(0, 1200)), shard(12, 15, db(0, 400))}, 160, []int64{120, 40}},
		{"pinned", []quota.Usage{shard(0, 7, pinned), shard(8, 15, db(9, 800))}, 300, []int64{0, 300}},
		{"more than there is", []quota.Usage{shard(0, 7, pinned), shard(8, 15, db(0, 80))}, 300, []int64{0, 80}},
	} {
		if got := excesses(test.shards, test.over); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %v, want %v", test.name, got, test.want)
		}
	}
}

// Together the shards free what is needed, and no more than rounding adds.
func TestExcessesAddUp(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var shards []quota.Usage
		var total int64
		for i := range katakv.Slot(1 + rng.IntN(8)) {
			s := shard(i*100, i*100+katakv.Slot(rng.IntN(100)), db(0, rng.Int64N(1<<20)), db(uint8(i+1), rng.Int64N(1<<22)))
			shards, total = append(shards, s), total+s.Bytes()
		}
		over, sum := 1+rng.Int64N(total), int64(0)
		for _, excess := range excesses(shards, over) {
			sum += excess
		}
		if sum < over || sum > over+int64(2*len(shards)+1) {
			t.Fatalf("%v free %d bytes, want %d", shards, sum, over)
		}
	}
}
