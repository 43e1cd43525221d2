package stream_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// model is a stream as a slice.
type model struct {
	entries                 []stream.Entry
	last, maxDeleted, first stream.ID
	added                   uint64
}

// TestModel compares random changes with a slice, and opens the stream anew after each.
func TestModel(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 0))
			m, store := model{}, collectiontest.New()
			for range 400 {
				s := stream.Open(store)
				m.change(t, rng, s)
				s.Save()
				m.compare(t, rng, stream.Open(store))
				if store.Damage != "" {
					t.Fatal(store.Damage)
				}
			}
		})
	}
}

// someID returns an id within or around the entries.
func (m *model) someID(rng *rand.Rand) stream.ID {
	id := stream.ID{Ms: rng.Uint64N(m.last.Ms + 2), Seq: rng.Uint64N(3)}
	if len(m.entries) > 0 && rng.IntN(3) > 0 {
		id = m.entries[rng.IntN(len(m.entries))].ID
	}
	return id
}

func (m *model) change(t *testing.T, rng *rand.Rand, s *stream.Stream) {
	switch kind := rng.IntN(20); {
	case kind < 12:
		for range 1 + rng.IntN(4) {
			m.add(rng, s)
		}
	case kind < 16:
		id := m.someID(rng)
		at, found := slices.BinarySearchFunc(m.entries, id, func(e stream.Entry, id stream.ID) int { return e.ID.Compare(id) })
		if s.Delete(id) != found {
			t.Fatalf("delete %v: got %v", id, !found)
		}
		if found {
			m.entries = slices.Delete(m.entries, at, at+1)
			if m.maxDeleted.Less(id) {
				m.maxDeleted = id
			}
		}
	case kind == 16:
		low := m.someID(rng)
		got := s.Trim(stream.Trimming{ByID: true, MinID: low})
		want := 0
		for want < len(m.entries) && m.entries[want].ID.Less(low) {
			want++
		}
		if got != want {
			t.Fatalf("trim below %v: removed %d, want %d", low, got, want)
		}
		m.entries = m.entries[got:]
	case kind == 17:
		keep := rng.IntN(len(m.entries) + 2)
		got := s.Trim(stream.Trimming{MaxLen: uint64(keep)})
		if want := max(len(m.entries)-keep, 0); got != want {
			t.Fatalf("trim %d entries to %d: removed %d", len(m.entries), keep, got)
		}
		m.entries = m.entries[got:]
	case kind == 18:
		keep, limit := rng.IntN(len(m.entries)+2), rng.IntN(200)
		got := s.Trim(stream.Trimming{MaxLen: uint64(keep), Approximate: true, Limit: limit})
		if got > max(len(m.entries)-keep, 0) || limit > 0 && got > limit {
			t.Fatalf("trim %d entries to about %d, by %d at most: removed %d", len(m.entries), keep, limit, got)
		}
		m.entries = m.entries[got:]
	default:
		m.last = stream.ID{Ms: m.last.Ms + rng.Uint64N(3), Seq: m.last.Seq + 1}
		if n := len(m.entries); n > 0 && rng.IntN(2) == 0 {
			m.last = m.entries[n-1].ID
		}
		s.SetLastID(m.last)
	}
}

func (m *model) add(rng *rand.Rand, s *stream.Stream) {
	m.last.Seq += 1 + rng.Uint64N(2)
	if rng.IntN(2) == 0 {
		m.last = stream.ID{Ms: m.last.Ms + 1 + rng.Uint64N(300), Seq: rng.Uint64N(3)}
	}
	var fields [][]byte
	for i := range 1 + rng.IntN(3) {
		size := rng.IntN(30)
		if rng.IntN(50) == 0 {
			size = rng.IntN(3000)
		}
		fields = append(fields, fmt.Append(nil, "field", i), []byte(strings.Repeat("v", size)))
	}
	s.Add(m.last, fields)
	m.entries = append(m.entries, stream.Entry{ID: m.last, Fields: fields})
	m.added++
}

func (m *model) compare(t *testing.T, rng *rand.Rand, s *stream.Stream) {
	t.Helper()
	m.first = stream.ID{}
	if len(m.entries) > 0 {
		m.first = m.entries[0].ID
	}
	got := fmt.Sprint(s.Exists(), s.Len(), s.FirstID(), s.LastID(), s.MaxDeletedID(), s.EntriesAdded())
	if want := fmt.Sprint(true, len(m.entries), m.first, m.last, m.maxDeleted, m.added); got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	from, to := m.someID(rng), m.someID(rng)
	if rng.IntN(4) == 0 {
		from, to = stream.ID{}, stream.MaxID
	}
	var want []stream.Entry
	for _, e := range m.entries {
		if !e.ID.Less(from) && !to.Less(e.ID) {
			want = append(want, e)
		}
	}
	most := 1 + rng.IntN(len(want)+1)
	expect(t, s.Ascend, from, to, want[:min(most, len(want))], most)
	slices.Reverse(want)
	expect(t, s.Descend, from, to, want[:min(most, len(want))], most)
}

// expect reads up to most entries between two ids.
func expect(t *testing.T, read func(from, to stream.ID, visit func(stream.Entry) bool), from, to stream.ID, want []stream.Entry, most int) {
	t.Helper()
	var got []stream.Entry
	read(from, to, func(e stream.Entry) bool {
		got = append(got, e.Clone())
		return len(got) < most
	})
	if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
		t.Fatalf("from %v to %v: got %q, want %q", from, to, got, want)
	}
}

// TestCostOfAdditions measures what an addition writes: as much to a long stream as to a short one, and no entry that is large.
func TestCostOfAdditions(t *testing.T) {
	store := collectiontest.New()
	written := func(id uint64, value string) int {
		before := store.Bytes
		s := stream.Open(store)
		s.Add(stream.ID{Ms: id}, [][]byte{[]byte("field"), []byte(value)})
		s.Save()
		return store.Bytes - before
	}
	const most = 1200 // a full block, which becomes a subkey, and the head
	for i := range uint64(20_000) {
		if got := written(2*i+1, "value"); got > most {
			t.Fatalf("addition %d writes %d bytes", i, got)
		}
	}
	large := strings.Repeat("v", 100_000)
	if got := written(50_001, large); got > len(large)+most {
		t.Errorf("an entry of %d bytes writes %d", len(large), got)
	}
	if got := written(50_002, "value"); got > most {
		t.Errorf("the next one writes %d bytes", got)
	}
}
