package kv_test

import (
	"errors"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/inventory"
)

// TestHalfBytes puts records into slots 4, 5 and 7 of the range 0 to 9, of the sizes that are given: into database 0,
// into another one, and as chunks of long strings.
func TestHalfBytes(t *testing.T) {
	for _, test := range []struct {
		sizes [3]int
		want  katakv.Slot
	}{
		{[3]int{}, 0},
		{[3]int{100, 100, 200}, 6},
		{[3]int{300, 100, 100}, 5},
		{[3]int{0, 900, 0}, 0}, // nothing can be halved
		{[3]int{900, 10, 10}, 0},
		{[3]int{0, 500, 500}, 6},
	} {
		for _, prefix := range []byte{'k', 'K', 'c'} {
			e := engine.NewMemory()
			b := e.NewBatch()
			for i, s := range []byte{4, 5, 7} {
				if size := test.sizes[i]; size > 0 {
					b.Set([]byte{prefix, 0, s, 'a'}, make([]byte, size))
				}
			}
			if err := errors.Join(e.Commit(b), e.Flush()); err != nil {
				t.Fatal(err)
			}
			if got, err := inventory.HalfBytes(e, slot.Range{First: 0, Last: 9}); err != nil || got != test.want {
				t.Errorf("%v under %c: got %d, %v; want %d", test.sizes, prefix, got, err, test.want)
			}
		}
	}
}
