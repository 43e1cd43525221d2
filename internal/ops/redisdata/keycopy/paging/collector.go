package paging

import (
	"errors"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/store/rdb"
)

const (
	// FirstPageElements is the size of the first page, as elements may be huge. Later pages adapt to their size.
	FirstPageElements = 4
	// maxFinishingSteps bounds the reads after the last page that catch up with a collection that keeps changing.
	maxFinishingSteps = 64
)

// ErrChanged says that a paged read was spoiled by a change that cannot be applied to a partly read collection.
var ErrChanged = errors.New("concurrent writes keep invalidating the paged read")

// Collector assembles one type of collection from pages and changes.
type Collector interface {
	// Next returns the commands for the next page of about n elements.
	Next(n int) [][]any
	// Apply applies a replicated command, whose name is in lower case. It returns false if it cannot.
	Apply(name string, args [][]byte) bool
	// Take takes the replies to Next, after all changes before them were applied. It reports whether the collection is
	// complete, or returns ErrChanged.
	Take(replies []client.Value) (complete bool, err error)
	// Value returns the complete collection.
	Value() *rdb.Value
}

// Options describe the source of a collection.
type Options struct {
	Tracked     bool // every change between two pages is passed to Apply
	FieldExpiry bool // the server has HPEXPIRETIME
}

// New returns a collector for a key whose TYPE is kind, or nil if that type has no pages.
func New(kind, key string, o Options) Collector {
	switch kind {
	case "list":
		return &listCollector{key: key}
	case "set", "hash":
		return &mapCollector{
			key: key, isSet: kind == "set", elements: map[string]mapElement{}, cursor: "0", expiring: o.FieldExpiry,
		}
	case "zset":
		return &sortedCollector{
			key: key, tracked: o.Tracked, scores: map[string]float64{}, uncertain: map[string]bool{}, cursor: "0",
		}
	case "stream":
		return &streamCollector{key: key}
	case rdb.FilterModule:
		return &filterCollector{key: key}
	}
	return nil
}

// NeedsDump reports whether a complete collector lacks idempotency ids of a stream, which only DUMP returns.
func NeedsDump(c Collector) bool {
	s, ok := c.(*streamCollector)
	return ok && s.needsDump
}
