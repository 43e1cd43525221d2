package keytable_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/katakv/katakv/internal/store/kv/keytable"
)

func TestPositionsAgreeWithAMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var p keytable.Positions
	for _, keys := range []int{10, 20_000, 1000, 3} {
		var list [][]byte
		keyAt := func(at int) []byte { return list[at] }
		want := map[string]int{}
		for at := range 2 * keys {
			key := fmt.Append(nil, rng.IntN(keys))
			wantAt, wantFound := want[string(key)]
			got, found := p.Get(key, keyAt)
			if got != wantAt || found != wantFound {
				t.Fatalf("%s of %d keys: got %d, %t, want %d, %t", key, keys, got, found, wantAt, wantFound)
			}
			list, want[string(key)] = append(list, key), at
			p.Add(at, keyAt)
		}
		p.Clear()
	}
}
