package heap_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/search/heap"
)

type item = heap.Item[int, int]

func descending(a, b int) int { return b - a }

func TestHeapAgreesWithSorting(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for size := range 100 {
		var numbers, popped []int
		var pushed, byKey, byValue heap.Heap[int, int]
		limit := 1 + random.IntN(size+5)
		for range size {
			n := random.IntN(50)
			numbers = append(numbers, n)
			pushed.Push(item{Key: n, Value: n})
			if len(byKey) < limit || n > byKey[0].Key {
				byKey.Keep(item{Key: n, Value: n}, limit, nil)
				byValue.Keep(item{Value: n}, limit, descending)
			}
		}
		for len(pushed) > 0 {
			popped = append(popped, pushed.Pop().Value)
		}
		if slices.Sort(numbers); !slices.Equal(popped, numbers) {
			t.Fatalf("popped %v, want %v", popped, numbers)
		}
		for _, h := range []heap.Heap[int, int]{byKey, byValue} {
			var kept []int
			for _, item := range h {
				kept = append(kept, item.Value)
			}
			if slices.Sort(kept); !slices.Equal(kept, numbers[max(size-limit, 0):]) {
				t.Fatalf("kept %v, want the last %d of %v", kept, limit, numbers)
			}
		}
	}
}
