package valuecache

import (
	"sync/atomic"

	"github.com/katakv/katakv/internal/store/engine"
)

// areas is a bit set of the key ranges that are read through the cache. An area is one [engine.Partition]. Writes to
// other areas skip the cache, which saves work for most keys of the shards that a node only follows.
type areas [engine.Partitions / 64]atomic.Uint64

// add adds the area of a key. That must happen before the engine is read, so that no change of the key is ignored.
func (a *areas) add(key []byte) {
	if area := engine.Partition(key); !a.hasArea(area) {
		a[area/64].Or(1 << (area % 64))
	}
}

func (a *areas) has(key []byte) bool { return a.hasArea(engine.Partition(key)) }

func (a *areas) hasArea(area int) bool { return a[area/64].Load()&(1<<(area%64)) != 0 }

// overlap reports whether a key of a span may lie in one of the areas: the key ranges that are read through the cache.
// If not, the cache holds no key of the span, and can ignore its deletion.
func (a *areas) overlap(span engine.Span) bool {
	for area, last := engine.Partition(span.Start), engine.Partition(span.End); area <= last; area++ {
		if a.hasArea(area) {
			return true
		}
	}
	return false
}
