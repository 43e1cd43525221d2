package keytable_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/kv/keytable"
)

func TestTableAgreesWithList(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, keys := range []int{3, 100, 20_000} {
		var table keytable.Table[int]
		var added [][]byte // the value of a key is its position
		dropped := 0
		for range 20_000 {
			key := fmt.Append(nil, rng.IntN(keys))
			switch n := rng.IntN(keys + 2000); {
			case n == 0:
				table.Clear()
				dropped = len(added)
			case n < 30:
				dropped += rng.IntN(len(added) - dropped + 1)
				table.DropWhile(func(at int) bool { return at < dropped })
			default:
				table.Add(key, len(added))
				added = append(added, key)
			}
			key, want := fmt.Append(nil, rng.IntN(keys)), -1
			for at, other := range slices.Backward(added[dropped:]) {
				if bytes.Equal(other, key) {
					want = dropped + at
					break
				}
			}
			if got, found := table.Get(key); found != (want >= 0) || found && got != want {
				t.Fatalf("%d keys: Get(%s) = %d, %v; want %d", keys, key, got, found, want)
			}
		}
	}
}
