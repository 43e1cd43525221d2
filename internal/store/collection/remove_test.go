package collection_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
)

func TestCountedRemovesManyAtOnce(t *testing.T) {
	random, r := rand.New(rand.NewPCG(1, 2)), newRun(t, 6)
	r.store.Removals = &collection.Budget{}
	key := func() string { return fmt.Sprint(random.IntN(5000)) }
	for round := range 300 {
		for range random.IntN(300) {
			r.set(key(), "")
		}
		from, to := key()[:random.IntN(2)], []byte(key())
		if string(to) <= from {
			to = nil
		}
		var gone []string
		r.keys = slices.DeleteFunc(r.keys, func(k string) bool {
			goes := k >= from && (to == nil || k < string(to)) && (round%2 == 0 || random.IntN(9) > 0)
			if goes {
				gone = append(gone, k)
			}
			return goes
		})
		if round%2 == 0 {
			r.RemoveRange([]byte(from), to)
		} else {
			r.RemoveAll(len(gone), false, func(i int) (_, _ []byte) { return []byte(gone[i]), nil })
		}
		r.reopen()
		for range 20 {
			r.checkOnce(key(), 5)
		}
	}
	for len(r.keys) > 0 {
		r.remove(random.IntN(len(r.keys)))
	}
	if r.store.SubkeyCount() != 0 || r.store.Damage != "" {
		t.Errorf("%d subkeys are left, damage: %q", r.store.SubkeyCount(), r.store.Damage)
	}
}

// A leader of another release may repeat an SPOP with the same random numbers, and must remove the same members.
func TestPopRemovesWhatDrawDistinctDraws(t *testing.T) {
	const size = 5000
	for _, n := range []int{10, 2000, 4000, size - 1, size, size + 1} {
		store := collectiontest.New()
		s := collection.OpenSet(store)
		for i := range size {
			s.Set(fmt.Append(nil, i), nil)
		}
		s.Save()
		drawn, popped := s.DrawDistinct(n, rand.NewPCG(7, 8).Uint64), s.Pop(n, rand.NewPCG(7, 8).Uint64)
		s.Save()
		s = collection.OpenSet(store)
		same := slices.EqualFunc(drawn, popped, func(e collection.Element, name []byte) bool { return slices.Equal(e.Name, name) })
		if left := max(size-n, 0); !same || slices.ContainsFunc(popped, s.Has) || s.Len() != left || store.SubkeyCount() != left {
			t.Errorf("pop %d: same members: %t; %d members and %d subkeys are left", n, same, s.Len(), store.SubkeyCount())
		}
	}
}

func TestPopBeyondTheBudgetDeletesRanges(t *testing.T) {
	const size, n = 3000, 2000
	full, first := collectiontest.New(), map[string]bool{}
	full.Removals = &collection.Budget{}
	s := collection.OpenSet(full)
	for i := range size {
		s.Set(fmt.Append(nil, i), nil)
	}
	s.Save()
	for seed := range uint64(10) {
		store := full.Clone()
		s = collection.OpenSet(store)
		popped := s.Pop(n, rand.NewPCG(seed, 1).Uint64)
		s.Save()
		first[string(popped[0])] = true
		if writes := store.Writes - full.Writes; len(popped) != n || slices.ContainsFunc(popped, s.Has) ||
			store.Size() != size-n || store.SubkeyCount() != size-n || writes > 3 {
			t.Errorf("seed %d: popped %d in %d writes, and left %d subkeys", seed, len(popped), writes, store.SubkeyCount())
		}
	}
	if len(first) < 9 {
		t.Errorf("only %d different results", len(first))
	}
}
