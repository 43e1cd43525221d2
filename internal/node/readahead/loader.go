package readahead

import (
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/base/workers"
	"github.com/katakv/katakv/internal/store/kv"
)

const (
	// maxReaders is how many goroutines load: enough reads under way to keep a fast SSD busy.
	maxReaders = 128

	// cacheShare is the part of the engine's cache memory, as a divisor, that a warm-up may fill. The cache of values
	// keeps that much even when the map of tables has taken all that it may.
	cacheShare = 8
	// spanWeight is the factor for all reads but GetShared. They go to the cache of spans, which is sure to keep only a
	// 32nd of the cache memory.
	spanWeight = 4
	// leastBytes lets a node with a tiny cache warm up any small command.
	leastBytes = 1 << 20
)

// Loader has a node's goroutines and memory for loading. Create it with New.
type Loader struct {
	*workers.Pool
	// maxBytes limits each allowance, and all loans together.
	maxBytes int
	// aheadCalls counts the running calls of ReadAhead.
	aheadCalls atomic.Int32

	mu     sync.Mutex
	repaid sync.Cond
	lent   int
	// overdrawn is the one loan that may exceed the limit, so that loans never all wait for each other. It may be nil.
	overdrawn *Loan
}

// New returns the loader for an engine with so much cache memory.
func New(cacheBytes int64) *Loader {
	l := &Loader{Pool: workers.New(maxReaders), maxBytes: max(int(cacheBytes/cacheShare), leastBytes)}
	l.repaid.L = &l.mu
	return l
}

// tryLend takes bytes for a loan, and reports whether they were free.
func (l *Loader) tryLend(bytes int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lent+bytes > l.maxBytes {
		return false
	}
	l.lent += bytes
	return true
}

// NewLoan returns the budget for a load that has only one part. The caller must call Repay.
func (l *Loader) NewLoan() *Loan { return l.NewAllowance().Loan(0) }

// Allowance is what the parts of one warm-up may read together.
type Allowance struct {
	loader *Loader
	used   atomic.Int64
}

// NewAllowance returns the allowance for a warm-up.
func (l *Loader) NewAllowance() *Allowance { return &Allowance{loader: l} }

// Loan is the budget of one running part of a warm-up. It implements [engine.Budget].
type Loan struct {
	of       *Allowance
	position int
	// used is what the part has taken from the allowance. It holds bytes in memory, and the loader has lent it lent.
	used, bytes, lent int
}

// Loan returns the budget for the part at a position. The caller must call Repay.
func (a *Allowance) Loan(position int) *Loan { return &Loan{of: a, position: position} }

// Charge implements [engine.Budget].
func (l *Loan) Charge(bytes int, shared bool) bool {
	weighted := bytes
	if !shared {
		weighted *= spanWeight
	}
	l.used += weighted
	l.of.used.Add(int64(weighted))
	if l.spent() > l.of.loader.maxBytes {
		return false
	}
	l.hold(bytes)
	return true
}

// spent returns how much of the allowance is gone for the part.
func (l *Loan) spent() int {
	if l.position == 0 { // the request cannot advance without its first command, so the others do not stop that
		return l.used
	}
	return int(l.of.used.Load())
}

// Reserve implements [engine.Budget]. Parts arrive in any order, but the core needs the first ones. So a part leaves
// enough for each earlier one to be as large.
func (l *Loan) Reserve(bytes int) bool {
	fits := (l.position+1)*bytes <= l.of.loader.maxBytes
	return fits && l.Charge(bytes, true)
}

// hold adds to the memory of the part, and waits until the node has that. A small part never waits, and takes no lock.
func (l *Loan) hold(bytes int) {
	l.bytes += bytes
	if l.bytes <= l.lent+kv.LargeLoadBytes {
		return
	}
	node, more := l.of.loader, l.bytes-l.lent
	node.mu.Lock()
	defer node.mu.Unlock()
	for node.lent+more > node.maxBytes && node.overdrawn != l {
		if node.overdrawn == nil {
			node.overdrawn = l
			break
		}
		node.repaid.Wait()
	}
	node.lent += more
	l.lent = l.bytes
}

// Repay ends the loan.
func (l *Loan) Repay() {
	if l.lent == 0 {
		return
	}
	node := l.of.loader
	node.mu.Lock()
	defer node.mu.Unlock()
	node.lent -= l.lent
	if node.overdrawn == l {
		node.overdrawn = nil
	}
	node.repaid.Broadcast()
}
