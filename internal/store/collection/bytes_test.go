package collection_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/collection/collectiontest"
	"github.com/katakv/katakv/internal/store/datatype/list"
	"github.com/katakv/katakv/internal/store/datatype/zset"
)

// TestBytesAreNearToWhatIsStored compares the estimate with the total size of the head and the subkeys.
func TestBytesAreNearToWhatIsStored(t *testing.T) {
	element := func(i int) []byte {
		return append(fmt.Appendf(nil, "%d ", i), bytes.Repeat([]byte("x"), i*7919%100)...)
	}
	fills := map[string]func(s collection.Store, elements int){
		"map": func(s collection.Store, elements int) {
			m := collection.OpenMap(s)
			for i := range elements {
				m.Set(element(i), element(i+1))
			}
			m.Save()
		},
		"list": func(s collection.Store, elements int) {
			l := list.Open(s)
			for i := range elements {
				l.Push(list.Right, element(i))
			}
			l.Save()
		},
		"sorted set": func(s collection.Store, elements int) {
			z := zset.Open(s)
			for i := range elements {
				z.Set(element(i), float64(i))
			}
			z.Save()
		},
	}
	for name, fill := range fills {
		for _, elements := range []int{0, 1, 10, 100, 3000} {
			s, want := collectiontest.New(), 0
			fill(s, elements)
			s.Ascend(nil, nil, func(name, value []byte) bool {
				want += len(name) + len(value)
				return true
			})
			want += len(s.Head())
			for _, samples := range []int{0, 64} {
				if got := collection.Bytes(s, samples); got < want*3/4 || got > want*5/4 {
					t.Errorf("%s of %d elements, %d samples: got %d bytes, want about %d", name, elements, samples, got, want)
				}
			}
		}
	}
}
