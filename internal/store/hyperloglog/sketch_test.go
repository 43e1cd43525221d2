package hyperloglog_test

import (
	"math"
	"slices"
	"strconv"
	"testing"

	"github.com/katakv/katakv/internal/store/hyperloglog"
)

// TestEstimates adds elements until the encoding has changed, and halves of them to two sketches that are merged. The
// package command compares the bytes with those of Redis.
func TestEstimates(t *testing.T) {
	sketches := [3]hyperloglog.Sketch{hyperloglog.New(), hyperloglog.New(), hyperloglog.New()}
	for n := 1; n <= 100_000; n++ {
		for _, i := range []int{0, 1 + n%2} {
			next, _, ok := sketches[i].Add(strconv.AppendInt(nil, int64(n), 10))
			if !ok || !next.Valid() {
				t.Fatalf("element %d: the sketch is damaged", n)
			}
			sketches[i] = next
		}
		if !slices.Contains([]int{1, 100, 1000, 10_000, 100_000}, n) {
			continue
		}
		var whole, halves hyperloglog.Registers
		if !whole.Merge(sketches[0]) || !halves.Merge(sketches[1]) || !halves.Merge(sketches[2]) {
			t.Fatal("the sketch is damaged")
		}
		if whole != halves {
			t.Errorf("%d elements: two halves together have other registers", n)
		}
		if got := whole.Estimate(); math.Abs(float64(got)/float64(n)-1) > 0.03 {
			t.Errorf("%d elements: got the estimate %d", n, got)
		}
		sketches[0].Outdate()
		if got, ok := sketches[0].Estimate(); !ok || got != whole.Estimate() {
			t.Errorf("%d elements: the sketch estimates %d, and its registers %d", n, got, whole.Estimate())
		}
		raised, ok := hyperloglog.New().Raise(&whole, sketches[0].Dense())
		if !ok || !raised.Dense() && string(raised[16:]) != string(sketches[0][16:]) {
			t.Errorf("%d elements: a new sketch with the same registers differs", n)
		}
	}
	if !sketches[0].Dense() {
		t.Error("a sketch with most registers set is still sparse")
	}
	if _, changed, _ := sketches[0].Add([]byte("1")); changed {
		t.Error("an element that was there has changed the sketch")
	}
}
