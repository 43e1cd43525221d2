package lrustats_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/store/lrustats"
)

func TestMergePages(t *testing.T) {
	const keys, start, moved = 2000, 6_000_000, 6_030_000
	hash := func(i int) uint32 { return lrustats.Hash(0, fmt.Append(nil, "key", i)) }
	old := lrustats.New(50*keys, start)
	for i := range keys {
		for range 2 + i%7 {
			old.Use(hash(i), start+int64(10*i), 0)
		}
	}
	for _, size := range []int{10 * keys, 200 * keys} {
		next := lrustats.New(size, moved)
		next.Use(hash(0), moved, 0)
		for cursor, more := uint64(0), true; more; more = cursor != 0 {
			var page []byte
			page, cursor = old.Page(cursor)
			next.Merge(page[:len(page)-1])
			next.Merge(page)
		}
		for i := range keys + 1 { // the last key has no statistics
			want, _ := old.Of(hash(i), moved)
			if i == 0 {
				want.Idle = 0
			}
			if got, _ := next.Of(hash(i), moved); got != want {
				t.Fatalf("table for %d keys, key %d: got %+v, want %+v", size, i, got, want)
			}
		}
	}
}
