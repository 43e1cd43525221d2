package account

import (
	"cmp"
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// DefaultLimit is the limit of a budget for which none is given, as in tests: two of the largest values.
	DefaultLimit = 128 << 20

	// FreeBytes is the size of replies or an HTTP body that need no reservation. So a small request never waits for
	// memory, and touches no shared counter.
	FreeBytes = 4 << 10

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
	// crowdedBytes is the size of Connections from which they take turns.
	crowdedBytes int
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
	// Searches is for the results of queries on their clients' node. It has the size of LongReads, which shards use.
	Searches Budget
	// Workspaces is for what commands on several shards read and change until they commit. It has that size too.
	Workspaces Budget
	// Indexing is for documents on their way into a search index. It has the size of Jobs, but queries wait for it.
	Indexing Budget

	// turns is for connections that are busy, and yields for those that wait for a client: see [Turn].
	turns, yields Budget

	budgets []*Budget
	total   pool
	// measured is the memory in use, and unreserved that less the reservations, which may be negative: see
	// [Account.Observe].
	measured, unreserved atomic.Int64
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
	a.add(&a.Indexing, limits.Jobs)         // before those whose requests may wait for it
	a.add(&a.LongReads, limits.LongReads)   // before Operations: a read in progress frees both
	a.add(&a.Operations, limits.Operations) // before Input, for the same reason
	a.add(&a.Replies, limits.Replies)
	a.add(&a.Input, limits.Input)
	a.add(&a.Reads, limits.Reads)
	a.add(&a.Spills, limits.Spills)
	a.add(&a.Backlogs, limits.Backlogs)
	a.add(&a.Jobs, limits.Jobs)
	a.add(&a.Searches, limits.LongReads)
	a.add(&a.Workspaces, limits.LongReads)
	a.add(&a.turns, int(a.total.limit/turnTotalShare))
	a.add(&a.yields, int(a.total.limit))
	a.turns.small.limit = a.total.limit / turnShare / smallLaneShare // brief turns have their size
	a.turns.smallBytes, a.crowdedBytes = briefTurnBytes, int(a.total.limit/crowdedShare)
	for _, b := range []*Budget{&a.Input, &a.Operations, &a.LongReads, &a.Jobs} {
		b.allowsOversize = true
	}
	for _, b := range []*Budget{&a.turns, &a.Operations, &a.Reads, &a.LongReads, &a.Spills} {
		b.mayOverdraw = true
	}
	a.Operations.isEstimated, a.LongReads.isEstimated = true, true
	for _, b := range []*Budget{&a.Searches, &a.Workspaces, &a.Indexing} {
		b.allowsOversize, b.mayOverdraw, b.isEstimated = true, true, true
	}
	a.Input.isWeighted, a.Operations.isWeighted, a.Searches.isWeighted = true, true, true
	return a
}

func (a *Account) add(b *Budget, limit int) {
	b.account = a
	b.large.limit = int64(cmp.Or(limit, DefaultLimit))
	b.small.limit = b.large.limit / smallLaneShare
	b.smallBytes = b.large.limit / smallShare
	b.oversize.limit = math.MaxInt64
	a.budgets = append(a.budgets, b)
}

// Attainable returns the most that one request can get by waiting: the total, less what the connections hold.
func (a *Account) Attainable() int {
	return int(a.total.limit) - a.Connections.Used() - a.yields.Used()
}

// portion returns the most that the work for one request reserves now. What the requests behind it hold is not returned
// until it has run, and the last quarter is for the replies of others.
func (a *Account) portion() int64 {
	// Backlogs may wait behind it too. If they are very large, running beside them could get the node killed.
	backlogs := min(a.Backlogs.Used(), int(a.total.limit/4))
	behind := a.Input.Used() + a.turns.Used() + a.Spills.Used() + a.Workspaces.Used() + backlogs
	return int64(a.Attainable()-behind) / 4 * 3
}

// marginShare is the part of the total that large reservations leave unused, as a divisor. It takes what flushes, jobs
// and garbage add between two measurements. Without it, a busy node would stay just below its limit until a burst.
const marginShare = 6

// Observe tells the account how much memory is in use, as measured. What exceeds the reservations belongs to caches,
// scripts, indexes, other nodes' traffic, or estimates that were too low. Until the next call, that much of the total
// is withheld from the large lanes, and so is a margin. Each still admits one reservation, so the node slows down
// but does not stop.
func (a *Account) Observe(usedBytes int) {
	a.measured.Store(int64(usedBytes))
	a.unreserved.Store(int64(usedBytes-a.Used()) + a.total.limit/marginShare)
	a.wake()
}

// Unused returns how much of the total was not in use at the last measurement. If that is negative, the kernel may soon
// kill the node, and whoever holds memory without a reservation must give up what it can.
func (a *Account) Unused() int { return int(a.total.limit - a.measured.Load()) }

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
	// roundBegan is for [lane.endRoundLocked], and guarded like them.
	roundBegan time.Duration
}

// Budget is the part of an [Account] for one use.
type Budget struct {
	account                *Account
	small, large, oversize lane
	// smallBytes is the size of the largest reservation in the small lane.
	smallBytes     int64
	allowsOversize bool
	// mayOverdraw is set if requests need this budget to finish, while they hold others. Its small lane and one
	// reservation in its large lane may then exceed the total, or a full account would be a deadlock. Further ones may
	// do so as far as less memory is in use than is reserved.
	mayOverdraw bool
	// isEstimated is set if sizes are estimates for the worst case. A reservation beyond the limit then gets
	// [Account.portion] at most.
	isEstimated bool
	// isWeighted is set if a request waits only behind those of its magnitude: see [Budget.nextPlaceLocked].
	isWeighted bool
	// lastPlaces has the last [Reservation.place] given to a request of each magnitude. Account.mu guards it.
	lastPlaces [bits.UintSize + 1]uint64
	// overruns has the bytes that the next place of each magnitude must make up for: see [Reservation.leaveQueue].
	overruns [bits.UintSize + 1]atomic.Uint64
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
		return min(bytes, max(b.account.portion(), b.large.limit))
	}
	return bytes
}

func (b *Budget) isSmall(bytes int64) bool { return bytes <= b.smallBytes }
