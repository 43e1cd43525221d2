package stream_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/stream"
)

// TestLag has what Redis 7.2.6 and later count, also where entries were deleted or trimmed.
func TestLag(t *testing.T) {
	const unknown = stream.UnknownCount
	type step struct {
		do, id uint64 // to add, delete or deliver an entry, or trim up to it
		read   int64
		lag    int64
	}
	const add, remove, deliver, trim = 1, 2, 3, 4
	for name, steps := range map[string][]step{
		"whole stream": {
			{add, 1, unknown, 1}, {add, 2, unknown, 2}, {add, 3, unknown, 3}, {deliver, 1, 1, 2}, {deliver, 2, 2, 1}, {deliver, 3, 3, 0}, {add, 4, 3, 1},
		},
		"a gap ahead": {
			{add, 1, unknown, 1},
			{add, 2, unknown, 2},
			{add, 3, unknown, 3},
			{add, 4, unknown, 4},
			{remove, 3, unknown, unknown},
			{deliver, 1, unknown, unknown},
			{deliver, 2, unknown, unknown},
			{deliver, 4, 4, 0},
			{add, 5, 4, 1},
			{trim, 5, 4, 1},
		},
		"nothing read, and trimmed beyond the gap": {
			{add, 1, unknown, 1}, {add, 2, unknown, 2}, {add, 3, unknown, 3}, {add, 4, unknown, 4}, {remove, 2, unknown, unknown}, {trim, 3, unknown, 2},
		},
		"the rest is whole again": {
			{add, 1, unknown, 1}, {deliver, 1, 1, 0}, {add, 2, 1, 1}, {add, 3, 1, 2}, {remove, 2, 1, unknown}, {remove, 1, 1, 1}, {deliver, 3, 3, 0},
		},
		"trimmed beyond what was read": {
			{add, 1, unknown, 1}, {add, 2, unknown, 2}, {add, 3, unknown, 3}, {deliver, 1, 1, 2}, {trim, 3, 1, 1}, {deliver, 3, 3, 0}, {remove, 3, 3, 0},
		},
	} {
		store := collectiontest.New()
		s := stream.Open(store)
		s.CreateGroup([]byte("g"), stream.ID{}, unknown)
		s.Save()
		for i, step := range steps {
			s := stream.Open(store)
			g, id := s.Group([]byte("g")), stream.ID{Ms: step.id}
			switch step.do {
			case add:
				s.Add(id, [][]byte{[]byte("f"), []byte("v")})
			case remove:
				s.Delete(id)
			case deliver:
				g.Deliver(id)
			case trim:
				s.Trim(stream.Trimming{ByID: true, MinID: id})
			}
			if g.EntriesRead != step.read || g.Lag() != step.lag {
				t.Errorf("%s, step %d: got %d entries read and a lag of %d, want %s", name, i, g.EntriesRead, g.Lag(), fmt.Sprint(step))
			}
			s.Save()
		}
	}
}
