package memtable

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

// TestIndexWithFewHashes makes keys share hashes and places, also at the end of the index, where a search wraps around.
func TestIndexWithFewHashes(t *testing.T) {
	const keys = 60
	for seed := range uint64(200) {
		rng := rand.New(rand.NewPCG(seed, 0))
		var hashes [keys]uint32
		for i := range hashes {
			hashes[i] = rng.Uint32N(uint32(1+seed%40)) - 5
		}
		var want [keys]*cell
		x := newCellIndex()
		for step := range 300 {
			i := rng.IntN(keys)
			if key := []byte(strconv.Itoa(i)); rng.IntN(5) < 3 {
				want[i] = newCell(key, uint32(len(key)), 0, false, false)
				x.put(hashes[i], want[i])
			} else {
				want[i] = nil
				x.remove(key, hashes[i])
			}
			used := 0
			for i, c := range want {
				if got := x.find([]byte(strconv.Itoa(i)), hashes[i]); got != c {
					t.Fatalf("seed %d, step %d: key %d has the cell %p, want %p", seed, step, i, got, c)
				}
				if c != nil {
					used++
				}
			}
			if x.used != used {
				t.Fatalf("seed %d, step %d: %d places count as used, want %d", seed, step, x.used, used)
			}
		}
	}
}
