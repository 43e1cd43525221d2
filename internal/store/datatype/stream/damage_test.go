package stream_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/stream"
	"github.com/katakv/katakv/internal/testbed/require"
)

// damageSubkey truncates a random subkey, flips one of its bits, or deletes it.
func damageSubkey(r *rand.Rand, s *collectiontest.Store) (what string) {
	var name, value []byte
	skip := r.IntN(s.SubkeyCount())
	s.Ascend(nil, nil, func(n, v []byte) bool {
		name, value = bytes.Clone(n), bytes.Clone(v)
		skip--
		return skip >= 0
	})
	what = fmt.Sprintf("subkey %q, which was %q", name, value)
	switch {
	case len(value) == 0 || r.IntN(8) == 0:
		s.DeleteSubkey(name)
		return what
	case r.IntN(2) == 0:
		value = value[:r.IntN(len(value))]
	default:
		value[r.IntN(len(value))] ^= 1 << r.IntN(8)
	}
	s.SetSubkey(name, value)
	return what
}

// useGroups does what commands do with groups.
func useGroups(r *rand.Rand, s *stream.Stream) {
	for _, g := range s.Groups() {
		c := g.Consumer([]byte("consumer 1"))
		if c == nil {
			c = g.CreateConsumer([]byte("consumer 1"), 5)
		}
		id := stream.ID{Ms: uint64(1 + r.IntN(200))}
		for _, step := range r.Perm(7) {
			switch step {
			case 0:
				g.SetPending(stream.Pending{ID: id, Consumer: c, DeliveredAt: 1, Deliveries: 1})
			case 1:
				g.DeletePending(stream.ID{Ms: id.Ms + 1})
			case 2:
				g.EachPending(id, nil, func(stream.Pending) bool { return true })
				g.EachPending(id, c, func(stream.Pending) bool { return true })
			case 3:
				g.EachConsumer(func(*stream.Consumer) bool { return true })
			case 4:
				g.Deliver(id)
				g.Lag()
			case 5:
				g.LastPending()
			case 6:
				if other := g.Consumer([]byte("consumer 2")); other != nil {
					g.DeleteConsumer(other)
				}
			}
		}
	}
	s.Save()
}

// However the subkeys of groups are corrupted, commands terminate, and mostly detect it.
func TestDamagedGroups(t *testing.T) {
	r := rand.New(rand.NewPCG(require.Seed(t), 0))
	whole := newStore()
	s := stream.Open(whole)
	for _, n := range []int{10, 150} { // packed, and with subkeys
		g := s.CreateGroup(fmt.Append(nil, n), stream.ID{}, 0)
		for i := range n {
			name := fmt.Appendf(nil, "consumer %d", i%(n/6))
			c := g.Consumer(name)
			if c == nil {
				c = g.CreateConsumer(name, 1)
			}
			g.SetPending(stream.Pending{ID: stream.ID{Ms: uint64(i + 1)}, Consumer: c, DeliveredAt: 1, Deliveries: 1})
		}
	}
	s.Save()
	noticed := 0
	const rounds = 1000
	for range rounds {
		s := whole.Clone()
		what := damageSubkey(r, s)
		func() {
			defer func() {
				if err := recover(); err != nil {
					t.Fatalf("with damage to %s: %v", what, err)
				}
			}()
			useGroups(r, stream.Open(s))
		}()
		if s.Damage != "" {
			noticed++
		}
	}
	if noticed < rounds/20 {
		t.Errorf("%d of %d damages were noticed", noticed, rounds)
	}
	if useGroups(r, stream.Open(whole)); whole.Damage != "" {
		t.Errorf("a sound stream: %s", whole.Damage)
	}
}
