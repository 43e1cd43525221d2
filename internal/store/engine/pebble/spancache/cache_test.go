package spancache_test

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/store/engine/pebble/spancache"
)

// The tests of package pebble compare scans with a model.

func TestCacheKeepsTheLatestRecordsWithinItsSize(t *testing.T) {
	const maxBytes, valueBytes, added = 100_000, 1000, 1000
	spans := spancache.New(maxBytes).Current()
	key := func(i int) []byte { return fmt.Appendf(nil, "key%d", i) }
	for i := range added {
		spans.AddPresent(key(i), make([]byte, valueBytes))
	}
	kept := 0
	for i := range added {
		_, _, known := spans.Get(key(i))
		if known {
			kept++
		} else if kept > 0 {
			t.Fatalf("record %d is gone, while an earlier one is kept", i)
		}
	}
	if bytes := kept * valueBytes; bytes > maxBytes || bytes < maxBytes/3 {
		t.Errorf("%d bytes are kept in a cache of %d", bytes, maxBytes)
	}
}

func TestLateAdditionsDoNotOutliveAReset(t *testing.T) {
	cache, key := spancache.New(1<<20), []byte("key")
	before := cache.Current()
	cache.Reset()
	before.AddAbsent(key)
	if _, _, known := cache.Current().Get(key); known {
		t.Error("the cache knows what was read before the reset")
	}
}
