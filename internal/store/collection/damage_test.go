package collection_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/list"
	"github.com/katakv/katakv/internal/store/datatype/zset"
	"github.com/katakv/katakv/internal/testbed/require"
)

// damages are ways in which something that was stored comes to be another thing.
var damages = []func(*rand.Rand, []byte) []byte{
	func(rng *rand.Rand, data []byte) []byte { return data[:rng.IntN(len(data))] },
	func(rng *rand.Rand, data []byte) []byte {
		data[rng.IntN(len(data))] ^= 1 << rng.IntN(8)
		return data
	},
	func(rng *rand.Rand, data []byte) []byte {
		for i := range data {
			data[i] = byte(rng.Uint32())
		}
		return data
	},
}

// damage changes the head, how many elements there are, a subkey, or a subkey's name.
func damage(rng *rand.Rand, s *collectiontest.Store) (what string) {
	size, head := s.Size(), bytes.Clone(s.Head())
	change := damages[rng.IntN(len(damages))]
	place := rng.IntN(4)
	if place >= 2 && s.SubkeyCount() > 0 {
		var name, value []byte
		skip := rng.IntN(s.SubkeyCount())
		s.Ascend(nil, nil, func(n, v []byte) bool {
			name, value = bytes.Clone(n), bytes.Clone(v)
			skip--
			return skip >= 0
		})
		if place == 2 && len(value) > 0 {
			s.SetSubkey(name, change(rng, bytes.Clone(value)))
			return fmt.Sprintf("the subkey %q, which was %q", name, value)
		}
		s.DeleteSubkey(name)
		if rng.IntN(2) == 0 {
			s.SetSubkey(change(rng, bytes.Clone(name)), value)
		}
		return fmt.Sprintf("the name of the subkey %q", name)
	}
	if place == 1 {
		s.Set([]int{1, size - 1, size + 1, 1 << 31}[rng.IntN(4)], head)
		return fmt.Sprintf("the number of elements, which was %d", size)
	}
	s.Set(size, change(rng, bytes.Clone(head)))
	return fmt.Sprintf("the head, which was %.100q", head)
}

// uses do all that can be done with a collection.
var uses = map[string]struct {
	fill, use func(rng *rand.Rand, s *collectiontest.Store, n int)
}{
	"hash": {
		func(_ *rand.Rand, s *collectiontest.Store, n int) {
			m := collection.OpenMap(s)
			for i := range n {
				m.Set(element(i), []byte("value"))
				if i%3 == 0 {
					m.Expire(element(i), int64(1000+i))
				}
			}
			m.Save()
		},
		func(rng *rand.Rand, s *collectiontest.Store, n int) { useMap(rng, collection.OpenMap(s), n) },
	},
	"set": {
		func(_ *rand.Rand, s *collectiontest.Store, n int) {
			m := collection.OpenSet(s)
			for i := range n {
				m.Set(element(i), nil)
			}
			m.Save()
		},
		func(rng *rand.Rand, s *collectiontest.Store, n int) { useMap(rng, collection.OpenSet(s), n) },
	},
	"list": {
		func(_ *rand.Rand, s *collectiontest.Store, n int) {
			l := list.Open(s)
			for i := range n {
				l.Push(list.Right, element(i))
			}
			l.Save()
		},
		useList,
	},
	"sorted set": {
		func(rng *rand.Rand, s *collectiontest.Store, n int) {
			z := zset.Open(s)
			for i := range n {
				z.Set(element(i), float64(rng.IntN(100)))
			}
			z.Save()
		},
		useSortedSet,
	},
}

// element returns the name of an element; some are too long to appear in full in a subkey's name.
func element(i int) []byte {
	name := fmt.Appendf(nil, "element %d", i)
	if i%7 == 0 {
		name = append(name, bytes.Repeat([]byte("x"), 80)...)
	}
	return name
}

func useMap(rng *rand.Rand, m *collection.Map, n int) {
	i := rng.IntN(n)
	for _, step := range rng.Perm(9) {
		switch step {
		case 0:
			m.Get(element(i))
		case 1:
			m.Set(element(i), []byte("other"))
		case 2:
			m.Delete(element(i + 1))
		case 3:
			m.Names()
		case 4:
			m.Scan(rng.Uint64()>>33, 10, func([]byte, []byte) {})
		case 5:
			m.Draw(3, rng.Uint64)
			m.DrawDistinct(n/2, rng.Uint64)
		case 6:
			m.Expire(element(i), 2000)
			m.Purge(10, 1<<20)
		case 7:
			m.Save()
		case 8:
			_ = m.Encoding().String()
		}
	}
	m.Save()
}

func useList(rng *rand.Rand, s *collectiontest.Store, n int) {
	l := list.Open(s)
	for _, step := range rng.Perm(8) {
		i := rng.IntN(n)
		switch step {
		case 0:
			l.At(i)
		case 1:
			if i < l.Len() {
				l.Set(i, []byte("other"))
			}
		case 2:
			l.Push(list.End(i%2 == 0), element(i))
		case 3:
			l.Pop(list.End(i%2 == 0), 1+i/2)
		case 4:
			if i < l.Len() {
				l.Insert(i, element(i))
			}
		case 5:
			l.Remove(list.Right, element(i), 1)
		case 6:
			l.Ascend(i, func([]byte) bool { return true })
		case 7:
			if i+1 < l.Len() {
				l.Trim(i, 1)
			}
		}
	}
	l.Save()
}

func useSortedSet(rng *rand.Rand, s *collectiontest.Store, n int) {
	z := zset.Open(s)
	for _, step := range rng.Perm(7) {
		i := rng.IntN(n)
		switch step {
		case 0:
			z.Score(element(i))
		case 1:
			z.Set(element(i), float64(i))
		case 2:
			z.Remove(element(i))
		case 3:
			z.Rank(zset.BeforeScore(float64(i)))
		case 4:
			z.At(i)
		case 5:
			z.Visit(zset.Range{Limit: n}, func(zset.Scored) bool { return true })
		case 6:
			z.Scan(rng.Uint64()>>33, 10, func(zset.Scored) {})
		}
	}
	z.Save()
}

// Whatever has become of a collection, commands come to an end, and mostly notice it.
func TestDamageEndsNothing(t *testing.T) {
	seed := require.Seed(t)
	for _, of := range []string{"hash", "set", "list", "sorted set"} {
		for _, n := range []int{20, 700} {
			noticed := 0
			const rounds = 100
			rng := rand.New(rand.NewPCG(seed, uint64(n)))
			whole := collectiontest.New()
			uses[of].fill(rng, whole, n)
			for range rounds {
				s := whole.Clone()
				what := damage(rng, s)
				func() {
					defer func() {
						if r := recover(); r != nil {
							t.Fatalf("a %s of %d elements, with damage to %s: %v", of, n, what, r)
						}
					}()
					uses[of].use(rng, s, n)
				}()
				if s.Damage != "" {
					noticed++
				}
			}
			t.Logf("%s of %d elements: %d of %d noticed", of, n, noticed, rounds)
			if noticed == 0 {
				t.Errorf("%s of %d elements: no damage is noticed", of, n)
			}
			if uses[of].use(rng, whole, n); whole.Damage != "" {
				t.Errorf("a sound %s of %d elements: %s", of, n, whole.Damage)
			}
		}
	}
}
