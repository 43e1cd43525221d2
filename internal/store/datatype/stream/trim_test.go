package stream_test

import (
	"testing"

	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// TestTrimInSteps trims streams that have more blocks than one trimming may remove: each call removes some, until what was asked for is done.
func TestTrimInSteps(t *testing.T) {
	const entries, most = 5000, 2000
	defer stream.LimitPassedBlocks(most)()
	large := [][]byte{[]byte("f"), make([]byte, 600)} // in a block of its own
	for name, tt := range map[string]struct {
		stream.Trimming
		left int
	}{
		"to a length":           {stream.Trimming{MaxLen: 10}, 10},
		"by id":                 {stream.Trimming{ByID: true, MinID: stream.ID{Ms: entries - 9}}, 10},
		"with their references": {stream.Trimming{MaxLen: 10, References: stream.DeleteReferences}, 10},
		"by an id above all":    {stream.Trimming{ByID: true, MinID: stream.ID{Ms: entries + 1}}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			store := collectiontest.New()
			s := stream.Open(store)
			for i := range uint64(entries) {
				s.Add(stream.ID{Ms: i + 1}, large)
			}
			s.Save()
			removed, calls := 0, 0
			for ; removed < entries-tt.left; calls++ {
				s = stream.Open(store)
				n := s.Trim(tt.Trimming)
				if s.Save(); n == 0 || s.Len() != entries-removed-n {
					t.Fatalf("removed %d, then %d; %d are left", removed, n, s.Len())
				}
				removed += n
			}
			first, found := stream.ID{}, 0
			stream.Open(store).Ascend(stream.ID{}, stream.MaxID, func(e stream.Entry) bool {
				if found++; found == 1 {
					first = e.ID
				}
				return true
			})
			if found != tt.left || found > 0 && first.Ms != entries-9 || calls > 1+entries/most || store.Damage != "" {
				t.Errorf("%d entries from %v on after %d calls; damage: %q", found, first, calls, store.Damage)
			}
		})
	}
}

// TestTrimToNothing empties a stream without a look at its blocks.
func TestTrimToNothing(t *testing.T) {
	defer stream.LimitPassedBlocks(1)()
	store := collectiontest.New()
	s := stream.Open(store)
	for i := range uint64(200_000) {
		s.Add(stream.ID{Ms: i + 1}, [][]byte{[]byte("f"), []byte("v")})
	}
	if n := s.Trim(stream.Trimming{}); n != 200_000 || s.Len() != 0 {
		t.Errorf("removed %d, %d are left", n, s.Len())
	}
	s.Save()
	s = stream.Open(store)
	s.Add(stream.ID{Ms: 300_000}, [][]byte{[]byte("f"), []byte("v")})
	if s.Save(); stream.Open(store).Len() != 1 || store.Damage != "" {
		t.Errorf("then it has %d entries; damage: %q", s.Len(), store.Damage)
	}
}
