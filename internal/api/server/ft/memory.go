package ft

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/store/search"
)

// How much memory a query needs is known only once it runs. So it starts in the smallest size class, and runs again in
// the next one if that is not enough. The larger classes admit few queries at a time. Large queries therefore queue
// instead of failing or exhausting the node, and small ones never wait for them.

const (
	// smallBytes holds a hundred documents with embeddings in JSON.
	smallBytes = 4 << 20
	// bytesPerSmallQuery is the node's memory for each small query that runs at a time. Most need far less than
	// smallBytes, but thousands of them would fill a small node with their stacks alone. Too few would let those that
	// wait for the build of one index hold up the others.
	bytesPerSmallQuery, minSmallQueries = 1 << 20, 64
	// A large query may use 1/largeShare of the node's memory beyond fixedBytes, up to search.MaxReplyBytes. The
	// program and its buffers take fixedBytes on a node of any size.
	largeShare, fixedBytes = 3, 96 << 20
	// minLargeBytes applies to the smallest nodes.
	minLargeBytes = 4 * smallBytes
	// A medium query may use 1/mediumShare of that, and mediumQueries run for each large one.
	mediumShare, mediumQueries = 8, 4
	// bytesPerLargeQuery is the node's memory for each large query that runs at a time.
	bytesPerLargeQuery = 4 << 30
)

// sizeClass is a memory limit for each query, and a limit on how many queries may run with that much memory.
type sizeClass struct {
	search.Memory
	running chan struct{} // has a token for each query
}

func largeBytes(nodeBytes int64) int {
	return int(min(max((nodeBytes-fixedBytes)/largeShare, minLargeBytes), search.MaxReplyBytes))
}

// sizeClasses returns the small, medium and large memory class for the search queries of a node with nodeBytes of
// memory. A query starts in the smallest class, and runs again in the next one if it exceeds the limit. Each class has
// a semaphore that bounds its total memory. Provisional makes a query give up early, since a larger class follows.
func sizeClasses(nodeBytes int64) []sizeClass {
	large, queries := largeBytes(nodeBytes), max(nodeBytes/bytesPerLargeQuery, 1)
	small, medium := max(nodeBytes/bytesPerSmallQuery, minSmallQueries), max(large/mediumShare, smallBytes)
	return []sizeClass{
		{search.Memory{Bytes: smallBytes, Provisional: true}, make(chan struct{}, small)},
		{search.Memory{Bytes: medium, Provisional: true}, make(chan struct{}, mediumQueries*queries)},
		{search.Memory{Bytes: large}, make(chan struct{}, queries)},
	}
}

var errLargeQueries = katakv.Exhaustedf(
	"timeout while other queries use this node's memory for searches: retry, or ask for fewer results")

// admit runs a search query once fewer than the maximum number of queries are running in this memory class, which
// bounds the total memory of the class. If the timeout passes or ctx ends first, it returns an error.
func (c sizeClass) admit(ctx context.Context, timeout time.Duration, query func() error) error {
	err := c.acquire(ctx, timeout)
	if err != nil {
		return err
	}
	defer func() { <-c.running }()
	return query()
}

func (c sizeClass) acquire(ctx context.Context, timeout time.Duration) error {
	select { // a free slot needs no timer
	case c.running <- struct{}{}:
		return nil
	default:
	}
	if timeout <= 0 {
		return search.ErrTimeout
	}
	select {
	case c.running <- struct{}{}:
		return nil
	case <-clock.After(timeout):
	case <-ctx.Done():
	}
	return errLargeQueries
}
