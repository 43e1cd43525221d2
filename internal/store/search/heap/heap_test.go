package heap_test

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/search/heap"
)

type item = heap.Item[int, int]

func less(a, b int) bool    { return a < b }
func compare(a, b item) int { return cmp.Or(a.Key-b.Key, a.Value-b.Value) }

func TestHeapAgreesWithSorting(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for size := range 100 {
		var items []item
		var pushed, kept heap.Heap[int, int]
		limit := 1 + random.IntN(size+5)
		for range size {
			next := item{Key: random.IntN(5), Value: random.IntN(50)}
			items = append(items, next)
			pushed.Push(next, less)
			if len(kept) < limit || compare(next, kept[0]) > 0 {
				kept.Keep(next, limit, less)
			}
		}
		slices.SortFunc(items, compare)
		var popped []item
		for len(pushed) > 0 {
			popped = append(popped, pushed.Pop(less))
		}
		if !slices.Equal(popped, items) {
			t.Fatalf("popped %v, want %v", popped, items)
		}
		if slices.SortFunc(kept, compare); !slices.Equal(kept, items[max(size-limit, 0):]) {
			t.Fatalf("kept %v, want the last %d of %v", kept, limit, items)
		}
	}
}
