package archive_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/ops/archive"
)

// With random change objects missing, the listed periods contain exactly the restore points that have a plan.
func TestPeriodsExcludeGaps(t *testing.T) {
	for seed := range uint64(20) {
		f, rng := newForked(t), rand.New(rand.NewPCG(seed, 1))
		var points []time.Time
		for index := katakv.Index(80); index < 120; index++ {
			timeline := katakv.TimelineID(1 + index/101)
			if index == 80 || rng.IntN(6) == 0 {
				f.copy(timeline, index, 0)
			}
			if rng.IntN(8) != 0 {
				f.putChanges(timeline, index, index)
			}
			f.cut(timeline, index, 0)
			points, f.now = append(points, f.now), f.now.Add(20*time.Second)
		}
		contents, err := f.Contents(t.Context())
		must(t, err)
		for _, at := range points {
			listed := slices.ContainsFunc(contents.Periods, func(p archive.Period) bool {
				return !at.Before(p.From) && !at.After(p.To)
			})
			if _, _, err := f.PlanAt(t.Context(), at); listed != (err == nil) {
				t.Fatalf("seed %d: the periods are %v, but planning %v returns %v", seed, contents.Periods, at, err)
			}
		}
	}
}
