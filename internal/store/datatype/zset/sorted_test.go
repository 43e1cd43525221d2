package zset_test

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/zset"
)

type scored struct {
	member string
	score  float64
}

func bySortedSet(a, b scored) int {
	return cmp.Or(cmp.Compare(a.score, b.score), cmp.Compare(a.member, b.member))
}

// TestSortedSetIsASortedMap compares a sorted set with a map, small and large, opened again and again.
func TestSortedSetIsASortedMap(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	for _, most := range []int{20, 200, 1000} {
		store, want := collectiontest.New(), map[string]float64{}
		scores := []float64{math.Inf(-1), math.Inf(1), 0, math.Copysign(0, -1), -1.5, 1e300, math.SmallestNonzeroFloat64, -math.MaxFloat64}
		for step := range 6 * most {
			s := zset.Open(store)
			for range 1 + random.IntN(5) {
				member := fmt.Sprint(random.IntN(most)) + strings.Repeat("\x00", random.IntN(2)*random.IntN(100))
				if growing := step/(3*most/2)%2 == 0; random.IntN(10) < 7 == growing {
					score := scores[random.IntN(len(scores))] + float64(random.IntN(3))
					s.Set([]byte(member), score)
					if old, ok := want[member]; !ok || old != score {
						want[member] = score
					}
				} else {
					_, found := want[member]
					if got := s.Remove([]byte(member)); got != found {
						t.Fatalf("removed %q: got %t, want %t", member, got, found)
					}
					delete(want, member)
				}
			}
			s.Save()
			if step%(1+most/5) == 0 {
				compareSortedSets(t, random, zset.Open(store), want)
			}
		}
		s := zset.Open(store)
		for member := range maps.Keys(want) {
			s.Remove([]byte(member))
		}
		s.Save()
		if store.Size() != 0 || store.SubkeyCount() != 0 {
			t.Fatalf("%d elements and %d subkeys are left of nothing", store.Size(), store.SubkeyCount())
		}
	}
}

// TestFillSortedSet compares sets that were filled at once with maps, also after they have changed.
func TestFillSortedSet(t *testing.T) {
	random := rand.New(rand.NewPCG(7, 8))
	for _, size := range []int{1, 128, 129, 3000} {
		store, want := collectiontest.New(), map[string]float64{}
		elements := make([]zset.Scored, size)
		for i := range elements {
			member := fmt.Sprint(i) + strings.Repeat("x", random.IntN(2)*random.IntN(100))
			want[member] = float64(random.IntN(100) - 50)
			elements[i] = zset.Scored{Member: []byte(member), Score: want[member]}
		}
		s := zset.Open(store)
		s.Fill(elements)
		s.Save()
		compareSortedSets(t, random, zset.Open(store), want)
		s = zset.Open(store)
		for i := range size / 2 {
			s.Remove(elements[2*i].Member)
			delete(want, string(elements[2*i].Member))
			s.Set(elements[2*i+1].Member, 7)
			want[string(elements[2*i+1].Member)] = 7
		}
		s.Save()
		compareSortedSets(t, random, zset.Open(store), want)
	}
}

func compareSortedSets(t *testing.T, random *rand.Rand, s *zset.SortedSet, members map[string]float64) {
	t.Helper()
	want := make([]scored, 0, len(members))
	for member, score := range members {
		want = append(want, scored{member, score + 0}) // -0 is 0
	}
	slices.SortFunc(want, bySortedSet)
	if s.Len() != len(want) {
		t.Fatalf("got %d elements, want %d", s.Len(), len(want))
	}
	from, to := random.IntN(len(want)+1), random.IntN(len(want)+1)
	r := zset.Range{Reverse: random.IntN(2) == 0, Skip: random.IntN(2) * random.IntN(5), Limit: random.IntN(10) - 1}
	if from < len(want) {
		r.From = zset.BeforeMember(want[from].score, []byte(want[from].member))
		if got := s.Rank(r.From); got != from {
			t.Fatalf("rank: got %d, want %d", got, from)
		}
	} else {
		r.From = zset.AfterScore(math.Inf(1))
	}
	if to < len(want) {
		r.To = zset.BeforeMember(want[to].score, []byte(want[to].member))
	}
	if got := s.Count(r.From, r.To); got != max(0, to-from) {
		t.Fatalf("from %d to %d: got %d elements", from, to, got)
	}
	part := slices.Clone(want[min(from, to):to])
	if r.Reverse {
		slices.Reverse(part)
	}
	part = part[min(r.Skip, len(part)):]
	if r.Limit >= 0 {
		part = part[:min(r.Limit, len(part))]
	}
	var got []scored
	s.Visit(r, func(e zset.Scored) bool {
		got = append(got, scored{string(e.Member), e.Score + 0})
		return true
	})
	if fmt.Sprint(got) != fmt.Sprint(part) {
		t.Fatalf("%+v of %d:\ngot  %v\nwant %v", r, len(want), got, part)
	}
	seen := map[string]bool{}
	for cursor := uint64(0); ; {
		cursor = s.Scan(cursor, 7, func(e zset.Scored) {
			if score, ok := members[string(e.Member)]; !ok || score != e.Score {
				t.Fatalf("scan: got %v", e)
			}
			seen[string(e.Member)] = true
		})
		if cursor == 0 {
			break
		}
	}
	if len(seen) != len(want) {
		t.Fatalf("a scan visits %d of %d", len(seen), len(want))
	}
}

func TestBoundsLieAroundScores(t *testing.T) {
	scores := []float64{math.Inf(-1), -2, -1, math.Copysign(0, -1), 1, 1.5, math.Inf(1)}
	for i, score := range scores {
		before, behind := zset.BeforeScore(score), zset.AfterScore(score)
		member := zset.BeforeMember(score, []byte{255, 255})
		if bytes.Compare(before, member) >= 0 || bytes.Compare(member, behind) >= 0 {
			t.Errorf("%v: %x, %x, %x", score, before, member, behind)
		}
		if i > 0 && bytes.Compare(zset.AfterScore(scores[i-1]), before) > 0 {
			t.Errorf("%v does not lie behind %v", score, scores[i-1])
		}
	}
	if !bytes.Equal(zset.BeforeScore(0), zset.BeforeScore(math.Copysign(0, -1))) {
		t.Error("0 and -0 differ")
	}
}

// A window that is filled and trimmed in turn shows no removed member, and its stale members do not pile up.
func TestStaleMembersAreHiddenAndSwept(t *testing.T) {
	const step = 1000
	random, store, want := rand.New(rand.NewPCG(5, 6)), collectiontest.New(), map[string]float64{}
	store.Removals = &collection.Budget{}
	for round := range 30 {
		for i := round * step; i < (round+1)*step; i++ {
			s := zset.Open(store)
			s.Set(fmt.Append(nil, i), float64(i))
			s.Save()
			want[fmt.Sprint(i)] = float64(i)
		}
		if round < 2 {
			continue
		}
		if zset.HasStaleMembers(store.Head()) && round == 29 || store.SubkeyCount() > 2*len(want)+step {
			t.Fatalf("round %d: %d subkeys for %d members, head %x", round, store.SubkeyCount(), len(want), store.Head())
		}
		s := zset.Open(store)
		s.RemoveRange(zset.Range{Limit: step})
		s.Save()
		s = zset.Open(store)
		for i := (round - 2) * step; i < (round-1)*step; i++ {
			delete(want, fmt.Sprint(i))
			if _, found := s.Score(fmt.Append(nil, i)); found || !zset.HasStaleMembers(store.Head()) {
				t.Fatalf("member %d: found is %t, head %x", i, found, store.Head())
			}
		}
		compareSortedSets(t, random, s, want)
	}
}
