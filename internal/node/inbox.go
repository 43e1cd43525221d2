package node

import (
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/machine"
	"github.com/katakv/katakv/internal/raft/replica"
)

// maxInboxBatches limits the Raft batches that wait for a core. At the limit, the readers of the peers' connections
// wait, and so the peers do. Config.InflightBytes limits the requests, and other events are few.
const maxInboxBatches = 1024

// While a core's log batch is being synced, the entry of a new write could not be written anyway. So such writes do not
// wake the core. They wait for the end of the sync, which does, and then share one pass and one entry.
const (
	// maxDeferredBytes is about fifty small commands. More gain nothing from a common pass, and are better evaluated
	// during the sync.
	maxDeferredBytes = 8 << 10
	// maxDeferringSync is how old a sync may be when the first write is deferred. An older one may be stalled, and some
	// writes need no entry. Deferred writes wait for the next event of any kind, a tick at the latest.
	maxDeferringSync = 2 * time.Millisecond
)

// inbox is the queue in front of a core loop: many producers, one consumer that takes everything at once.
type inbox struct {
	wake chan struct{} // holds a token when the inbox may be non-empty

	mu struct {
		sync.Mutex
		events  []machine.Event
		batches int           // Raft frames among them
		closed  bool          // events are dropped
		since   time.Duration // when the oldest event arrived, by clock.Boot
		// deferredBytes is the size of the requests among the events.
		deferredBytes int
		// written and durable are the numbers of the core's last log batch and of its last synced one. writtenAt is when
		// the former was handed to the log, by clock.Boot.
		written, durable uint64
		writtenAt        time.Duration
	}
	roomy *sync.Cond // on mu: batches is below its bound, or closed
}

func newInbox() *inbox {
	b := &inbox{wake: make(chan struct{}, 1)}
	b.roomy = sync.NewCond(&b.mu.Mutex)
	return b
}

// Put adds an event. It returns false if the inbox is closed. It blocks only for Raft batches, while too many wait.
func (b *inbox) Put(e machine.Event) bool {
	b.mu.Lock()
	if e.Raft != nil {
		for b.mu.batches >= maxInboxBatches && !b.mu.closed {
			b.roomy.Wait()
		}
		b.mu.batches++
	}
	b.mu.durable = max(b.mu.durable, e.Durable)
	closed := b.mu.closed
	if !closed {
		b.stampLocked()
		b.mu.events = append(b.mu.events, e)
	}
	b.mu.Unlock()
	if !closed {
		b.Wake()
	}
	return !closed
}

// putRequests adds requests in order. It returns false if the inbox is closed.
func (b *inbox) putRequests(requests []*replica.Request) bool {
	bytes, deferrable := 0, true
	for _, r := range requests {
		bytes, deferrable = bytes+r.Bytes(), deferrable && r.Writes() && !r.EndsTransactions()
	}
	b.mu.Lock()
	closed := b.mu.closed
	if !closed {
		b.stampLocked()
		for _, r := range requests {
			b.mu.events = append(b.mu.events, machine.Event{Request: r})
		}
	}
	b.mu.deferredBytes += bytes
	deferred := deferrable && b.mu.deferredBytes < maxDeferredBytes && b.mu.durable < b.mu.written &&
		b.mu.since-b.mu.writtenAt < maxDeferringSync
	b.mu.Unlock()
	if !closed && !deferred {
		b.Wake()
	}
	return !closed
}

// noteWritten must be called before a batch is handed to the log, which later puts an event with its number.
func (b *inbox) noteWritten(seq uint64) {
	now := clock.BootByNow()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.written, b.mu.writtenAt = seq, now
}

// stampLocked records the time when the first event is added to an empty inbox.
func (b *inbox) stampLocked() {
	if len(b.mu.events) == 0 {
		b.mu.since = clock.BootByNow()
	}
}

// WaitingSince returns when the oldest event arrived that the core has not taken; zero: there is none.
func (b *inbox) WaitingSince() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.mu.events) == 0 || b.mu.closed {
		return 0
	}
	return b.mu.since
}

// Wake wakes the core loop.
func (b *inbox) Wake() {
	notify(b.wake)
}

// take returns all events, and when the oldest arrived. It keeps spare, emptied, for the next ones.
func (b *inbox) take(spare []machine.Event) (events []machine.Event, since time.Duration) {
	clear(spare)
	b.mu.Lock()
	events, since = b.mu.events, b.mu.since
	b.mu.events = spare[:0]
	if b.mu.batches >= maxInboxBatches {
		b.roomy.Broadcast()
	}
	b.mu.batches, b.mu.deferredBytes = 0, 0
	b.mu.Unlock()
	return events, since
}

// close makes the inbox refuse events, and wakes callers of Put that wait for room. It returns the events that are
// left.
func (b *inbox) close() []machine.Event {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.closed = true
	b.roomy.Broadcast()
	events := b.mu.events
	b.mu.events = nil
	return events
}

// notify puts a token into a channel, unless it has one.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
