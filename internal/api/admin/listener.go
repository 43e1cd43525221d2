package admin

import (
	"cmp"
	"container/list"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/node/refusals"
)

// The port accepts every connection, so that probes are answered however many clients there are. A new connection gets
// the first of these:
//
//  1. One of the port's own slots, which the Redis ports cannot use up.
//  2. A slot borrowed from the Redis ports, with which it shares the limit on open files. See [Server.Reclaim].
//  3. The slot of a connection that has no request in progress, which is closed.
//  4. A spare slot, for one request: a probe is answered, and anything else is refused.

const (
	// DefaultOwnConnections is the number of the port's own slots. If the limit on open files is low, they are at most
	// one openFilesShare-th of it, on which package server relies.
	DefaultOwnConnections = 1024
	openFilesShare        = 16
	// guaranteedConnections are accepted even if other clients have all memory for connections.
	guaranteedConnections = 64
	// sparesShare makes the spare slots an eighth as many. Each is needed only briefly.
	sparesShare = 8

	// ConnectionBytes is about the memory of a connection whose request waits: the buffers of net/http, and two
	// goroutines.
	ConnectionBytes = 40 << 10

	// newConnGrace is how long a new connection is safe from being closed for another, so that it can send its request.
	// It is well below a second, the usual timeout of a probe, which may have to wait for it.
	newConnGrace = 250 * time.Millisecond
)

const connectionsRemedy = "pool connections, or raise maxclients, the open file limit (ulimit -n) or the node's memory"

var (
	errIdleClosed = katakv.Exhaustedf("closed an idle HTTP connection to admit another: " + connectionsRemedy)
	errTooMany    = katakv.Exhaustedf("too many HTTP connections, and none is idle: " + connectionsRemedy)
)

// SharedConnections is the limit on the connections of the Redis ports, from which the HTTP port borrows.
type SharedConnections struct {
	// Open counts the connections, and Limit bounds it. The zero value lends none.
	Open, Limit *atomic.Int64
	// Memory is charged for all connections, and may refuse those beyond guaranteedConnections.
	Memory *account.Budget
}

// borrow counts one more connection, unless the limit is reached.
func (s *SharedConnections) borrow() bool {
	if s.Open == nil {
		return false
	}
	for {
		open := s.Open.Load()
		if open >= s.Limit.Load() {
			return false
		}
		// An addition that is undone later could make a Redis port refuse a client meanwhile.
		if s.Open.CompareAndSwap(open, open+1) {
			return true
		}
	}
}

// boundedListener limits the number of open connections.
type boundedListener struct {
	net.Listener
	own      int
	shared   SharedConnections
	refusals *refusals.Recorder

	spareFreed chan struct{} // has room for one signal
	closed     chan struct{}
	closeOnce  sync.Once
	// largeHeaders counts the requests whose headers exceed usualHeaderBytes.
	largeHeaders atomic.Int64

	mu struct {
		sync.Mutex
		// used counts the connections without the spare ones. Those beyond own are borrowed.
		used   int
		memory account.Reservation // for those
		// The queues hold *boundedConn, oldest first. fresh has those that have sent no request yet, and idle those
		// between requests. spares has all in spare slots.
		fresh, idle, spares list.List
	}
}

func newBoundedListener(l net.Listener, own int, shared SharedConnections, r *refusals.Recorder) *boundedListener {
	b := &boundedListener{
		Listener: l, own: own, shared: shared, refusals: r,
		spareFreed: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	b.mu.memory = cmp.Or(shared.Memory, &account.New(account.Limits{}).Connections).Reserve()
	return b
}

// Accept returns the next connection. At the limit it may close another one, or wait up to newConnGrace.
func (l *boundedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &boundedConn{Conn: conn, listener: l}
	for {
		victim, wait := l.admit(c, clock.Monotonic())
		if victim != nil {
			victim.evict()
		}
		if wait > 0 {
			select {
			case <-l.spareFreed:
				continue
			case <-clock.After(wait):
				continue
			case <-l.closed:
			}
		}
		select {
		case <-l.closed: // Close may have missed it
			_ = c.Close()
			return nil, net.ErrClosed
		default:
			return c, nil
		}
	}
}

// admit gives c a slot, and returns the connection that must be closed for it, if any. If there is no slot, it returns
// the time after which there is one.
func (l *boundedListener) admit(c *boundedConn, now time.Duration) (victim *boundedConn, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.accepted = now
	if l.takeSlotLocked() {
		c.holdsSlot = true
		c.enqueueLocked(&l.mu.fresh)
		return nil, 0
	}
	if victim = l.unusedLocked(now); victim != nil {
		victim.dequeueLocked()
		victim.holdsSlot, c.holdsSlot = false, true
		c.enqueueLocked(&l.mu.fresh)
		return victim, 0
	}
	if l.mu.spares.Len() >= max(l.own/sparesShare, 1) {
		victim = oldest(&l.mu.spares)
		if wait = victim.accepted + newConnGrace - now; wait > 0 {
			return nil, wait
		}
		l.releaseLocked(victim)
	}
	c.holdsSlot, c.spare = true, true
	c.enqueueLocked(&l.mu.spares)
	return victim, 0
}

// takeSlotLocked takes an own slot or borrows one, and reports whether there was one.
func (l *boundedListener) takeSlotLocked() bool {
	fits := l.mu.used < min(l.own, guaranteedConnections) || l.mu.memory.TryResize((l.mu.used+1)*ConnectionBytes)
	taken := fits && (l.mu.used < l.own || l.shared.borrow())
	if taken {
		l.mu.used++
	}
	l.mu.memory.Force(l.mu.used * ConnectionBytes)
	return taken
}

// unusedLocked returns the connection without a request that is the best to close, or nil. One that has never sent
// a request goes first.
func (l *boundedListener) unusedLocked(now time.Duration) *boundedConn {
	if c := oldest(&l.mu.fresh); c != nil && now-c.accepted >= newConnGrace {
		return c
	}
	return oldest(&l.mu.idle)
}

func oldest(queue *list.List) *boundedConn {
	if queue.Len() == 0 {
		return nil
	}
	return queue.Front().Value.(*boundedConn)
}

// releaseLocked frees the slot of a connection, unless it has none any more.
func (l *boundedListener) releaseLocked(c *boundedConn) {
	if !c.holdsSlot {
		return
	}
	c.holdsSlot = false
	c.dequeueLocked()
	if c.spare {
		select {
		case l.spareFreed <- struct{}{}:
		default:
		}
		return
	}
	if l.mu.used > l.own {
		l.shared.Open.Add(-1)
	}
	l.mu.used--
	l.mu.memory.Force(l.mu.used * ConnectionBytes)
}

// reclaim closes unused connections while the shared limit is exceeded and slots are borrowed from it.
func (l *boundedListener) reclaim() {
	for {
		l.mu.Lock()
		victim := l.unusedLocked(clock.Monotonic())
		owesSlot := l.mu.used > l.own && l.shared.Open.Load() > l.shared.Limit.Load()
		if victim == nil || !owesSlot {
			l.mu.Unlock()
			return
		}
		l.releaseLocked(victim)
		l.mu.Unlock()
		victim.evict()
	}
}

// Close also ends an Accept that waits, and closes the connections that have sent no request yet. Go's HTTP clients
// open some in advance, and [net/http.Server.Shutdown] would wait five seconds for each.
func (l *boundedListener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	var unused []*boundedConn
	l.mu.Lock()
	for _, queue := range []*list.List{&l.mu.fresh, &l.mu.spares} {
		for c := oldest(queue); c != nil; c = oldest(queue) {
			l.releaseLocked(c)
			unused = append(unused, c)
		}
	}
	l.mu.Unlock()
	for _, c := range unused {
		c.closeSocket()
	}
	return l.Listener.Close()
}
