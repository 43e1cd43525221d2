package account

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"
)

const (
	// DefaultLimit is the limit of a budget for which none is given, as in tests: two of the largest values.
	DefaultLimit = 128 << 20

	// The small lane has 1/smallLaneShare of a budget's limit, and takes reservations of up to 1/smallShare of it.
	smallLaneShare, smallShare = 8, 128
)

// Limits are the sizes of an account and of its budgets, in bytes. Zero means no total, and otherwise [DefaultLimit].
type Limits struct {
	Total                                                                             int
	Connections, Input, Operations, Reads, LongReads, Replies, Spills, Backlogs, Jobs int
}

// Account is the memory that a node may hold for requests and jobs.
type Account struct {
	// Connections is for the goroutine, the state and the first buffer of each client.
	Connections Budget
	// Input is for commands from their first byte until they are answered: buffers, open transactions, parsed batches
	// and the bodies of HTTP requests.
	Input Budget
	// Operations is for the further copies of commands in progress: in entries, the log, frames and the engine.
	Operations Budget
	// Reads is for what reads hold while they run outside the cores without waiting.
	Reads Budget
	// LongReads is for what larger reads hold, which wait for their turn.
	LongReads Budget
	// Replies is for replies that their clients have not read yet.
	Replies Budget
	// Spills is for the replies to reads that exceed that budget, until they have moved to the spool.
	Spills Budget
	// Backlogs is for what clients send while they read no replies.
	Backlogs Budget
	// Jobs is for the chunks of background jobs.
	Jobs Budget

	budgets []*Budget
	total   pool
	// waiting counts the waiters in all lanes, and mu guards their queues.
	waiting atomic.Int32
	mu      sync.Mutex
	// returned is set while memory was returned that the waiters have not been offered.
	returned atomic.Bool
}

// New returns an account of which nothing is reserved.
func New(limits Limits) *Account {
	a := &Account{}
	a.total.limit = int64(cmp.Or(limits.Total, math.MaxInt))
	a.add(&a.Connections, limits.Connections)
	a.add(&a.LongReads, limits.LongReads)   // before Operations: a read in progress frees both
	a.add(&a.Operations, limits.Operations) // before Input, for the same reason
	a.add(&a.Replies, limits.Replies)
	a.add(&a.Input, limits.Input)
	a.add(&a.Reads, limits.Reads)
	a.add(&a.Spills, limits.Spills)
	a.add(&a.Backlogs, limits.Backlogs)
	a.add(&a.Jobs, limits.Jobs)
	for _, b := range []*Budget{&a.Input, &a.Operations, &a.LongReads, &a.Jobs} {
		b.allowsOversize = true
	}
	a.Operations.isEstimated, a.LongReads.isEstimated = true, true
	return a
}

func (a *Account) add(b *Budget, limit int) {
	b.account = a
	b.large.limit = int64(cmp.Or(limit, DefaultLimit))
	b.small.limit = b.large.limit / smallLaneShare
	b.oversize.limit = math.MaxInt64
	a.budgets = append(a.budgets, b)
}

// Attainable returns the most that one request can get by waiting: the total, less what the connections hold.
func (a *Account) Attainable() int { return int(a.total.limit) - a.Connections.Used() }

// portion returns the most that the work for one request reserves now. Input that waits behind it is not returned until
// it has run, and the last quarter is for the replies of others.
func (a *Account) portion() int64 { return int64(max(a.Attainable()-a.Input.Used(), 4) / 4 * 3) }

// Free returns how much of the total is not reserved.
func (a *Account) Free() int { return int(a.total.limit - a.total.used.Load()) }

// Used returns how many bytes are reserved.
func (a *Account) Used() int { return int(a.total.used.Load()) }

// pool is a number of bytes, of which some are in use.
type pool struct {
	limit int64
	used  atomic.Int64
}

// take adds bytes to those in use, unless that would exceed the limit.
func (p *pool) take(bytes int64) bool {
	for {
		used := p.used.Load()
		if bytes > p.limit-used {
			return false
		}
		if p.used.CompareAndSwap(used, used+bytes) {
			return true
		}
	}
}

// lane is a part of a budget, with the reservations that wait for it.
type lane struct {
	pool
	// waiting is the length of queue. Account.mu guards queue and grants.
	waiting atomic.Int32
	queue   []*waiter
	// grants counts the waiters that have got their memory.
	grants uint64
}

// Budget is the part of an [Account] for one use.
type Budget struct {
	account                *Account
	small, large, oversize lane
	allowsOversize         bool
	// isEstimated is set if sizes are estimates for the worst case. A reservation then gets [Account.portion] at most.
	isEstimated bool
}

// Reserve returns an empty reservation.
func (b *Budget) Reserve() Reservation { return Reservation{budget: b} }

// Limit returns the size of the budget without its small and oversize lanes.
func (b *Budget) Limit() int { return int(b.large.limit) }

// Used returns how many bytes are reserved.
func (b *Budget) Used() int {
	return int(b.small.used.Load() + b.large.used.Load() + b.oversize.used.Load())
}

// Exceeded reports whether [Reservation.Force] has taken the budget beyond its limit.
func (b *Budget) Exceeded() bool { return b.large.used.Load() > b.large.limit }

// granted returns the size that a reservation gets if it asks for so many bytes.
func (b *Budget) granted(bytes int64) int64 {
	if b.isEstimated && !b.isSmall(bytes) {
		return min(bytes, b.account.portion())
	}
	return bytes
}

func (b *Budget) isSmall(bytes int64) bool { return bytes <= b.large.limit/smallShare }
