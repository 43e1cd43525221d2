package katakvtest_test

import (
	"testing"

	"github.com/katakv/katakv/katakvtest"
)

func TestCounter(t *testing.T) {
	t.Parallel()
	node := katakvtest.Start(t)

	hits, err := node.Client.Incr(t.Context(), "hits")
	if hits != 1 || err != nil {
		t.Fatalf("got %d, %v, want 1", hits, err)
	}
}
