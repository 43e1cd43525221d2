package node

import (
	"slices"
	"sync"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/reactor"
	"github.com/katakv/katakv/internal/raft/replica"
)

// maxInboxBatches limits the Raft batches that wait for a core. At the limit, the readers of the peers' connections
// wait, and so the peers do. The account limits the requests, and other events are few.
const maxInboxBatches = 1024

// inbox is the queue in front of a core loop: many producers, one consumer that takes everything at once.
type inbox struct {
	wake *alarm
	// delivering reports whether replies are being delivered; see [commitGroup].
	delivering func() bool

	mu struct {
		sync.Mutex
		events  []reactor.Event
		batches int           // Raft frames among them
		closed  bool          // events are dropped
		since   time.Duration // when the oldest event arrived, by clock.Boot
		group   commitGroup
	}
	notFull *sync.Cond // on mu: batches is below its bound, or closed
}

func newInbox(delivering func() bool) *inbox {
	b := &inbox{wake: newAlarm(), delivering: delivering}
	b.notFull = sync.NewCond(&b.mu.Mutex)
	return b
}

// Put adds an event. It returns false if the inbox is closed. It blocks only for Raft batches, while too many wait.
func (b *inbox) Put(e reactor.Event) bool {
	added := b.add(e)
	if added {
		b.Wake()
	}
	return added
}

// add queues an event for the core without waking its loop, and returns false if the inbox is closed. For a batch of
// Raft messages it blocks while maxInboxBatches are queued, which applies backpressure to the peer's connection.
func (b *inbox) add(e reactor.Event) bool {
	b.mu.Lock()
	if e.Raft != nil {
		for b.mu.batches >= maxInboxBatches && !b.mu.closed {
			b.notFull.Wait()
		}
		b.mu.batches++
	}
	// The commit group waits for the previous log sync, and learns of its end from this event.
	b.mu.group.durable = max(b.mu.group.durable, e.Durable)
	closed := b.mu.closed
	if !closed {
		b.stampLocked()
		// Only the progress of earlier entries may overtake deferred writes. Any other event releases them first, so
		// they stay ahead of a later map change or shutdown, and a tick bounds their wait if the log stalls.
		if e.Raft == nil && e.Durable == 0 {
			b.mu.events = b.mu.group.release(b.mu.events)
		}
		b.mu.events = append(b.mu.events, e)
	}
	b.mu.Unlock()
	return !closed
}

// putRequests adds requests in order. Writes may wait in the [commitGroup]. It returns false if the inbox is closed.
func (b *inbox) putRequests(requests []*replica.Request) bool {
	bytes, mayWait := deferrable(requests)
	b.mu.Lock()
	closed, g, due := b.mu.closed, &b.mu.group, false
	if !closed {
		// Requests that must not wait go through the group too, and release all of it. So requests reach the core in
		// the order of submission: a read or a cancellation never overtakes a deferred write.
		g.add(requests, bytes, clock.BootByNow)
		if due = !mayWait || g.due(b.delivering(), g.since); due {
			b.releaseLocked()
		}
	}
	b.mu.Unlock()
	if due {
		b.Wake()
	}
	return !closed
}

// recordWritten tells the commit group that log batch seq is about to be synced, so that new writes wait for that sync.
// It must be called before the batch is handed to the log, which later puts an event with its number.
func (b *inbox) recordWritten(seq uint64) {
	now := clock.BootByNow()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.group.written, b.mu.group.writtenAt = seq, now
}

// releaseDue gives the commit group to the core if it is due. It must be called after each delivery of replies. now is
// by clock.Boot.
func (b *inbox) releaseDue(now time.Duration) {
	if b.release(now) {
		b.Wake()
	}
}

// endPass must follow the pass that take has begun. The commit group has no timer: without this call, its writes would
// wait for the next tick.
func (b *inbox) endPass(now time.Duration) {
	b.mu.Lock()
	b.mu.group.inPass = false
	b.mu.Unlock()
	b.releaseDue(now)
}

// release moves the deferred writes of the [commitGroup] to the core's events if they have nothing left to wait for,
// and reports whether it did. It does not wake the core loop: the caller must do that, or run the pass itself.
func (b *inbox) release(now time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	due := b.mu.group.due(b.delivering(), now)
	if due {
		b.releaseLocked()
	}
	return due
}

// hasDeferredWrites reports whether writes wait in the [commitGroup].
func (b *inbox) hasDeferredWrites() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.mu.group.requests) > 0
}

func (b *inbox) releaseLocked() {
	if len(b.mu.events) == 0 {
		b.mu.since = b.mu.group.since
	}
	b.mu.events = b.mu.group.release(b.mu.events)
}

// stampLocked records the time when the first event is added to an empty inbox.
func (b *inbox) stampLocked() {
	if len(b.mu.events) == 0 {
		b.mu.since = clock.BootByNow()
	}
}

// WaitingSince returns the arrival time, by clock.Boot, of the oldest event that the core has not taken yet, or zero if
// there is none. It shows whether the core is stuck. Writes that are deferred in the commit group do not count.
func (b *inbox) WaitingSince() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.mu.events) == 0 || b.mu.closed {
		return 0
	}
	return b.mu.since
}

// Wake wakes the core loop.
func (b *inbox) Wake() { b.wake.ring() }

// take removes all queued events for the core's next pass, and returns them with the arrival time of the oldest. spare
// is the slice of the previous pass, which is reused for the next events. Producers that were blocked at
// maxInboxBatches are woken.
func (b *inbox) take(spare []reactor.Event) (events []reactor.Event, since time.Duration) {
	clear(spare)
	b.mu.Lock()
	events, since = b.mu.events, b.mu.since
	b.mu.events, b.mu.group.inPass = spare[:0], true
	if b.mu.batches >= maxInboxBatches {
		b.notFull.Broadcast()
	}
	b.mu.batches = 0
	b.mu.Unlock()
	return events, since
}

// takeIf removes and returns the selected events, which must not be Raft batches. Deferred writes are included.
func (b *inbox) takeIf(selected func(reactor.Event) bool) (taken []reactor.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stampLocked()
	b.mu.events = slices.DeleteFunc(b.mu.group.release(b.mu.events), func(e reactor.Event) bool {
		takes := selected(e)
		if takes {
			taken = append(taken, e)
		}
		return takes
	})
	return taken
}

// dropRaftBacklog drops the queued Raft batches if they have reached their limit, and Raft sends what is missing again.
// Otherwise a long pass would block the peers' connections, and the probes on them.
func (b *inbox) dropRaftBacklog() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.mu.batches >= maxInboxBatches {
		b.mu.events = slices.DeleteFunc(b.mu.events, func(e reactor.Event) bool { return e.Raft != nil })
		b.mu.batches = 0
		b.notFull.Broadcast()
	}
}

// close makes the inbox refuse events, and wakes callers of Put that wait for capacity. It returns the events that no
// pass has taken, including deferred writes, so that the caller can reject their requests.
func (b *inbox) close() []reactor.Event {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.closed = true
	b.notFull.Broadcast()
	events := b.mu.group.release(b.mu.events)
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
