package tablemap

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

func TestIndexSearch(t *testing.T) {
	for _, seed := range require.Seeds(t, 50) {
		random := rand.New(rand.NewPCG(seed, 1))
		draw := func() []byte {
			key := make([]byte, random.IntN(8))
			for i := range key {
				key[i] = byte(random.IntN(3))
			}
			return key
		}
		separators := make([][]byte, random.IntN(5*runBlocks))
		for i := range separators {
			separators[i] = draw()
		}
		slices.SortFunc(separators, bytes.Compare)
		var builder indexBuilder
		for i, separator := range separators {
			builder.add(separator, uint32(i), uint32(i+1))
		}
		index := builder.finish()
		for range 200 {
			key := draw()
			want, _ := slices.BinarySearchFunc(separators, key, bytes.Compare)
			if got := index.search(key); got != want {
				t.Fatalf("seed %d: %x is in block %d, want %d of %x", seed, key, got, want, separators)
			}
		}
	}
}
