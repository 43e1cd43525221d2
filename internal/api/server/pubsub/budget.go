package pubsub

import (
	"bytes"
	"cmp"
	"hash/maphash"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/katakv/katakv/internal/api/server/parameters"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/bytesize"
)

const (
	// DefaultBudgetBytes is the budget of a node with 1 GiB of memory.
	DefaultBudgetBytes = 256 << 20
	// outputBytes is the memory of an output besides its data, and entryBytes that of an entry in a growing queue.
	outputBytes, entryBytes = 64, 12
	// minInternedBytes is the size from which finding an equal push is worth a lock.
	minInternedBytes = 256
	// While the node is short of memory, pushes keep only 1/shortShare of the budget.
	shortShare = 8
	// Queued replies, and the buffers in which outputs are combined, each get 1/bufferShare of the budget in addition.
	bufferShare = 8
)

// Budget bounds the memory of the pushes that wait for the clients of a node. A push counts once, however many
// connections it waits for. Beyond the budget, the connections with the largest backlogs are closed. The budget also
// has the limits for each connection.
type Budget struct {
	maxBytes int64
	memory   *account.Account
	logger   *slog.Logger
	seed     maphash.Seed

	// used is the memory of the pushes, and replyBytes that of the queued replies. clients counts subscribers.
	used, replyBytes, clients atomic.Int64
	limits                    atomic.Pointer[parameters.OutputLimits]
	// enforcing is held while connections are closed, so that concurrent publishers close no more than necessary.
	enforcing sync.Mutex

	mu          sync.Mutex // a leaf lock
	subscribers map[*subscriber]struct{}
	// interned has the queued pushes that intern has returned, by the hash of their data.
	interned map[uint64]*output
}

// NewBudget returns a budget for the ports of a node to share.
func NewBudget(maxBytes int64, memory *account.Account, logger *slog.Logger) *Budget {
	b := &Budget{
		maxBytes: maxBytes, memory: memory, logger: logger, seed: maphash.MakeSeed(),
		subscribers: map[*subscriber]struct{}{}, interned: map[uint64]*output{},
	}
	b.limits.Store(new(parameters.DefaultOutputLimits()))
	return b
}

// OutputLimits implements [parameters.OutputBuffers].
func (b *Budget) OutputLimits() parameters.OutputLimits { return *b.limits.Load() }

// SetOutputLimit implements [parameters.OutputBuffers]. It logs a warning if the budget is below the new limit.
func (b *Budget) SetOutputLimit(class parameters.ClientClass, limit parameters.OutputLimit) {
	b.mu.Lock()
	limits := b.OutputLimits()
	changed := limits[class] != limit
	limits[class] = limit
	b.limits.Store(&limits)
	b.mu.Unlock()
	exceedsBudget := limit.HardBytes == 0 || limit.HardBytes > b.maxBytes
	if changed && exceedsBudget && class != parameters.ReplicaClients {
		b.logger.Warn("client-output-buffer-limit is capped by the node's memory: raise the setting memory",
			"class", class.String(), "cap", bytesize.Format(b.maxBytes))
	}
}

// UsedBytes returns the memory of the waiting pushes.
func (b *Budget) UsedBytes() int64 { return b.used.Load() }

func (b *Budget) add(s *subscriber) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.subscribers[s] = struct{}{}
	b.clients.Store(int64(len(b.subscribers)))
}

func (b *Budget) remove(s *subscriber) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.subscribers, s)
	b.clients.Store(int64(len(b.subscribers)))
}

// combinedBytes returns how much output a connection may copy together for one write. A slow client keeps that buffer.
func (b *Budget) combinedBytes() int {
	return int(min(b.maxBytes/bufferShare/max(b.clients.Load(), 1), maxCombinedBytes))
}

// hasManyReplies reports whether connections must wait until their earlier replies are written.
func (b *Budget) hasManyReplies() bool { return b.replyBytes.Load() > b.maxBytes/bufferShare }

// intern returns a push with this data. If an equal one is queued, as for another monitor or tracking client, it is
// shared. The caller must hold the result.
func (b *Budget) intern(data []byte) *output {
	if len(data) < minInternedBytes {
		return &output{data: data}
	}
	hash := maphash.Bytes(b.seed, data)
	b.mu.Lock()
	defer b.mu.Unlock()
	push := b.interned[hash]
	if push == nil || !bytes.Equal(push.data, data) {
		push = &output{data: data, hash: hash}
		b.interned[hash] = push
	}
	return push
}

// hold counts a further reference to a push. Only the first one is charged for its memory.
func (b *Budget) hold(push *output) {
	charge := entryBytes
	for part := push; part != nil; part = part.tail {
		if part.holders.Add(1) > 1 {
			break
		}
		charge += outputBytes + cap(part.data)
	}
	b.used.Add(int64(charge))
}

// release undoes hold.
func (b *Budget) release(push *output) {
	charge := entryBytes
	for part := push; part != nil; part = part.tail {
		if part.holders.Add(-1) > 0 {
			break
		}
		charge += outputBytes + cap(part.data)
		if part.hash != 0 {
			b.mu.Lock()
			delete(b.interned, part.hash)
			b.mu.Unlock()
		}
	}
	b.used.Add(-int64(charge))
}

func (b *Budget) isExceeded() bool {
	used := b.used.Load()
	return used > b.maxBytes || used > b.maxBytes/shortShare && b.memory.Unused() < 0
}

// enforce closes connections, from the largest backlog down, while the budget is exceeded. It must follow each push,
// once the lock of its subscriber is released.
func (b *Budget) enforce() {
	if !b.isExceeded() {
		return
	}
	b.enforcing.Lock()
	defer b.enforcing.Unlock()
	if !b.isExceeded() {
		return
	}
	for _, largest := range b.backlogs() {
		if !b.isExceeded() {
			return
		}
		largest.subscriber.closeFor(errLargestBacklog)
	}
}

// waitingPushes is how many bytes of pushes wait for a connection.
type waitingPushes struct {
	subscriber *subscriber
	bytes      int64
}

// backlogs returns the connections for which pushes wait, from the largest backlog down.
func (b *Budget) backlogs() (all []waitingPushes) {
	b.mu.Lock()
	for s := range b.subscribers {
		if waiting := s.pushBytes.Load(); waiting > 0 {
			all = append(all, waitingPushes{s, waiting})
		}
	}
	b.mu.Unlock()
	slices.SortFunc(all, func(x, y waitingPushes) int { return cmp.Compare(y.bytes, x.bytes) })
	return all
}
