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

// inbox is the queue in front of a core loop: many producers, one consumer that takes everything at once.
type inbox struct {
	wake chan struct{} // holds a token when the inbox may be non-empty

	mu struct {
		sync.Mutex
		events  []machine.Event
		batches int           // Raft frames among them
		closed  bool          // events are dropped
		since   time.Duration // when the oldest event arrived, by clock.Boot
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
	b.mu.Lock()
	closed := b.mu.closed
	if !closed {
		b.stampLocked()
		for _, r := range requests {
			b.mu.events = append(b.mu.events, machine.Event{Request: r})
		}
	}
	b.mu.Unlock()
	if !closed {
		b.Wake()
	}
	return !closed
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
	b.mu.batches = 0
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
