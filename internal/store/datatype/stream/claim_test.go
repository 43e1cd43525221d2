package stream_test

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// TestClaimOrder compares random deliveries, releases and acknowledgements with a map. The pending entries grow beyond the
// packed form, before or after the first use of claim order, and shrink again.
func TestClaimOrder(t *testing.T) {
	for seed := range uint64(8) {
		rng, store := rand.New(rand.NewPCG(seed, 0)), collectiontest.New()
		s := stream.Open(store)
		s.CreateGroup([]byte("g"), stream.ID{}, 0).CreateConsumer([]byte("c"), 0)
		s.Save()
		times, release := map[stream.ID]int64{}, int64(-1e9) // released entries have negative times
		for round := range 200 {
			s = stream.Open(store)
			g, claims := s.Group([]byte("g")), round >= int(seed)*8
			for range 10 {
				switch id, kind := (stream.ID{Ms: 1 + rng.Uint64N(400)}), rng.IntN(6); {
				case kind == 0:
					g.DeletePending(id)
					delete(times, id)
				case kind == 1 && claims:
					g.Nack(id, 1)
					times[id], release = release, release+1
				default:
					times[id] = rng.Int64N(100)
					g.SetPending(stream.Pending{ID: id, Consumer: g.Consumer([]byte("c")), DeliveredAt: times[id]})
				}
			}
			if round%90 == 89 {
				g.DeleteConsumer(g.Consumer([]byte("c")))
				g.CreateConsumer([]byte("c"), 0)
				maps.DeleteFunc(times, func(id stream.ID, at int64) bool { return at >= 0 || round > 100 && g.DeletePending(id) })
			}
			if claims {
				g.PrepareClaims()
				checkClaimOrder(t, g, times, rng.Int64N(110))
			}
			if s.Save(); store.Damage != "" || t.Failed() {
				t.Fatalf("seed %d, round %d: %s", seed, round, store.Damage)
			}
		}
	}
}

func checkClaimOrder(t *testing.T, g *stream.Group, times map[stream.ID]int64, upTo int64) {
	t.Helper()
	want := slices.SortedFunc(maps.Keys(times), func(a, b stream.ID) int { return cmp.Or(cmp.Compare(times[a], times[b]), a.Compare(b)) })
	want = slices.DeleteFunc(want, func(id stream.ID) bool { return times[id] > upTo })
	var got, released []stream.ID
	g.EachIdle(upTo, func(p stream.Pending) bool {
		got = append(got, p.ID)
		return true
	})
	if !slices.Equal(got, want) {
		t.Errorf("idle at %d: got %v, want %v", upTo, got, want)
	}
	g.EachReleased(func(p stream.Pending) { released = append(released, p.ID) })
	if want = slices.DeleteFunc(want, func(id stream.ID) bool { return times[id] >= 0 }); !slices.Equal(released, want) || g.Released() != len(want) {
		t.Errorf("released: got %d, %v, want %v", g.Released(), released, want)
	}
}
