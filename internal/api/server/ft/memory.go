package ft

import (
	"context"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/store/search"
)

// How much memory a query needs is known only once it runs, and a node cannot refuse the answers of other nodes. So a
// query first reserves memory, and passes that limit to the shards. If it is not enough, the query returns the memory,
// waits for more, and runs again. Large queries therefore queue instead of failing or exhausting the node.

const (
	// resultCopies is how often a result is in memory: in the shards' answers, and merged.
	resultCopies = 2
	// The first limit of a query is 1/firstShare of the free budget, so that the first attempt of most queries is
	// enough, and many slow ones still leave memory for others.
	firstShare = 8
	// minFirstBytes fits into the small lane of the smallest node, where it waits behind no large query. maxFirstBytes
	// holds a hundred documents with embeddings in JSON.
	minFirstBytes, maxFirstBytes = 32 << 10, 4 << 20
	// limitGrowth is the least factor between the limits of two attempts.
	limitGrowth = 8
	// The last limit is 1/largeShare of the node's memory beyond fixedBytes, up to search.MaxReplyBytes. The program
	// and its buffers take fixedBytes on a node of any size.
	largeShare, fixedBytes = 3, 96 << 20
	// minLargeBytes applies to the smallest nodes.
	minLargeBytes = 4 * maxFirstBytes
)

var errLargeQueries = katakv.Exhaustedf(
	"timeout while other queries use this node's memory for searches: retry, or ask for fewer results")

// largeBytes returns the most that one query may use on a node with nodeBytes of memory.
func largeBytes(nodeBytes int64) int {
	return int(min(max((nodeBytes-fixedBytes)/largeShare, minLargeBytes), search.MaxReplyBytes))
}

// nextLimit returns the limit for the attempt after one that has exceeded its own. Each attempt runs on all shards, so
// there are few.
func (s *Service) nextLimit(exceeded, expected int) int {
	second := min(s.largeBytes/limitGrowth, maxFirstBytes)
	return min(max(limitGrowth*exceeded, second, expected), s.largeBytes)
}

// queryMemory is the reservation of a command on its client's node. Shards reserve from another budget, so that nodes
// which search each other's shards cannot deadlock.
type queryMemory struct {
	account.Reservation
	budget *account.Budget
}

func newQueryMemory(budget *account.Budget) *queryMemory {
	return &queryMemory{budget.Reserve(), budget}
}

// firstLimit returns the limit for the first attempt of a query. It has reserved that, unless memory is short.
func (m *queryMemory) firstLimit() int {
	m.Release()
	free := m.budget.Limit() - m.budget.Used()
	limit := min(free/firstShare/resultCopies, maxFirstBytes)
	isReserved := limit > minFirstBytes && m.TryResize(resultCopies*limit)
	if isReserved {
		return limit
	}
	return minFirstBytes
}

// await reserves the memory for an attempt with a limit. It holds nothing while it waits.
func (m *queryMemory) await(ctx context.Context, limit int, timeout time.Duration) error {
	isReserved := m.TryResize(resultCopies * limit) // needs no timer
	if isReserved {
		return nil
	}
	m.Release()
	if timeout <= 0 {
		return search.ErrTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := m.Resize(ctx, resultCopies*limit, timeout)
	if err != nil {
		return errLargeQueries
	}
	return nil
}
