package memtable

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestVisitSorted has from one to a thousand keys with the same order, so that groups end before, in and behind them.
func TestVisitSorted(t *testing.T) {
	const keys = 1000
	rng := rand.New(rand.NewPCG(1, 0))
	for _, orders := range []int{1, 7, 40, 300, 1 << 20} {
		var records []record
		var got, want []string
		for i := range keys {
			order := rng.IntN(orders)
			key := fmt.Sprintf("pp%s%07d%d", []byte{byte(-order / 3)}, order, i) // three orders in a slot
			records, want = append(records, searchRecord([]byte(key))), append(want, key)
		}
		slices.Sort(want)
		visitSorted(bySlot(records), func(r record) bool {
			got = append(got, string(r.key()))
			return true
		})
		if !slices.Equal(got, want) {
			t.Errorf("%d orders: visits %q, want %q", orders, got, want)
		}
	}
}
