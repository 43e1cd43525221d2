package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxUncheckedIdle is how long a connection may have been idle and still be used unchecked for a command that
	// cannot be repeated. After that a PING checks it: a node that restarted meanwhile no longer has it.
	maxUncheckedIdle = time.Second

	// maxIdle is how long a connection may be idle before it is closed.
	maxIdle = time.Minute
)

// node is the connection pool for one address. A server answers the commands of a connection in order, so each
// connection serves one call at a time; only quick calls share one, see sharing.
type node struct {
	addr          string
	dialTimeout   time.Duration
	options       Options
	mayBePlain    func() bool   // reports whether the client knows no cluster port
	inUse         chan struct{} // semaphore: one element for each connection in use
	blockingInUse chan struct{} // the same for blocking commands, so that they leave connections to others

	reads, writes sharing
	health        health
	fetching      atomic.Bool // a request for the map is under way

	mu struct {
		sync.Mutex
		idle []idleConn // the most recently used last
		open map[*Conn]struct{}
		// watches are those open connections that belong to watches.
		watches map[*Conn]struct{}
		closed  bool
	}
}

// idleConn is a connection that no call uses, with the time since which it is idle.
type idleConn struct {
	conn  *Conn
	since time.Time
}

// newNode returns an empty connection pool for addr. Two semaphores each allow MaxConns connections in use: blocking
// commands have their own, so that they cannot starve other calls. reads and writes are the queues in which quick calls
// of different goroutines share a round trip. Probes end with ctx.
func newNode(ctx context.Context, addr string, config *Config, mayBePlain func() bool) *node {
	n := &node{addr: addr, dialTimeout: config.AttemptTimeout, inUse: make(chan struct{}, config.MaxConns)}
	n.blockingInUse = make(chan struct{}, config.MaxConns)
	n.options = Options{Timeout: config.AttemptTimeout, TLS: config.TLS, User: config.User, Password: config.Password}
	n.mayBePlain = mayBePlain
	n.reads.node, n.writes.node = n, n
	n.health.sendProbe = func() { n.sendProbe(ctx) }
	n.mu.open, n.mu.watches = map[*Conn]struct{}{}, map[*Conn]struct{}{}
	return n
}

// take checks a connection out of the pool for one exchange, and dials if none is idle. The caller returns it with put.
// take waits while all connections are in use.
//
// timeout limits each wait of the exchange, unless it is negative. reliable asks for a connection that is not already
// broken, for a write that cannot be retried. blocking selects the separate limit for blocking commands. The error is a
// [*ConnError], or a [*ReplyError] if authentication fails; nothing was sent then.
func (n *node) take(ctx context.Context, timeout time.Duration, reliable, blocking bool) (*Conn, error) {
	inUse := n.inUseFor(blocking)
	select {
	case inUse <- struct{}{}:
	default:
		select {
		case inUse <- struct{}{}:
		case <-ctx.Done():
			return nil, n.unsent("wait for a connection to", causeOf(ctx))
		}
	}
	if !blocking {
		n.health.expectAnswer()
	}
	conn, err := n.checkOut(ctx, timeout, reliable)
	if err != nil {
		<-inUse
	}
	return conn, err
}

// checkOut is [node.take] without the limit on connections. The caller returns the connection with checkIn.
func (n *node) checkOut(ctx context.Context, timeout time.Duration, reliable bool) (*Conn, error) {
	conn, err := n.reuse(ctx, reliable)
	if conn == nil && err == nil {
		conn, err = n.dial(ctx)
	}
	if err != nil {
		// If the caller's context has ended, the failure says nothing about the node.
		if ctx.Err() == nil {
			n.health.recordFailure()
		}
		return nil, err
	}
	conn.timeout, conn.answered = timeout, false
	return conn, nil
}

// inUseFor returns the semaphore for a kind of command.
func (n *node) inUseFor(blocking bool) chan struct{} {
	if blocking {
		return n.blockingInUse
	}
	return n.inUse
}

// reuse removes the most recently used idle connection from the pool and returns it, or nil if there is none. With
// reliable, it first checks a long-idle connection by PING and discards it if that fails. The node may have restarted,
// and a write without a request id would then end with an unknown outcome.
func (n *node) reuse(ctx context.Context, reliable bool) (*Conn, error) {
	for {
		n.mu.Lock()
		if n.mu.closed {
			n.mu.Unlock()
			return nil, n.unsent("use", ErrClosed)
		}
		last := len(n.mu.idle) - 1
		if last < 0 {
			n.mu.Unlock()
			return nil, nil
		}
		idle := n.mu.idle[last]
		n.mu.idle = n.mu.idle[:last]
		n.mu.Unlock()
		if !reliable || time.Since(idle.since) < maxUncheckedIdle {
			return idle.conn, nil
		}
		idle.conn.timeout = n.dialTimeout
		if _, err := idle.conn.Do(ctx, "PING"); err == nil {
			return idle.conn, nil
		}
		n.drop(idle.conn)
	}
}

// dial opens a new connection and registers it in the pool, so that [Client.Close] can interrupt it while in use.
func (n *node) dial(ctx context.Context) (*Conn, error) {
	// The calls that share a pipeline are independent. A plain port would execute them one shard after the other.
	options := n.options
	options.PerShardOrder = n.mayBePlain()
	conn, err := Dial(ctx, n.addr, options)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	// The pool may have been closed during the dial, which runs without the lock.
	if n.mu.closed {
		_ = conn.Close()
		return nil, n.unsent("use", ErrClosed)
	}
	n.mu.open[conn] = struct{}{}
	return conn, nil
}

func (n *node) unsent(doing string, err error) *ConnError {
	return &ConnError{Addr: n.addr, Doing: doing, Unsent: true, Err: err}
}

// put returns a connection from take to the pool, and frees its place in the semaphore.
func (n *node) put(conn *Conn, blocking bool) {
	n.checkIn(conn)
	<-n.inUseFor(blocking)
}

// checkIn returns a connection to the pool, and reports to the node's health how it has fared. A connection that is
// broken or has unread replies is closed, because its next user would get the wrong replies. If the server or the
// network broke it, all idle connections are closed too: they have probably broken as well. Returning a healthy
// connection closes those idle for longer than maxIdle.
func (n *node) checkIn(conn *Conn) {
	broken := conn.Err() != nil || conn.Pending() > 0
	failed := broken && !closedByUser(conn.Err())
	answered := !broken && conn.answered // another goroutine may use conn once it is in the pool
	if !broken {
		conn.unwatch()
	}
	now := time.Now()
	var closing []*Conn
	n.mu.Lock()
	switch {
	case failed:
		closing = append(n.takeIdleLocked(now), conn)
	case broken:
		closing = append(closing, conn)
	case n.mu.closed:
		closing = append(closing, conn)
	default:
		closing = n.takeIdleLocked(now.Add(-maxIdle))
		n.mu.idle = append(n.mu.idle, idleConn{conn, now})
	}
	n.mu.Unlock()
	for _, conn := range closing {
		n.drop(conn)
	}
	if failed {
		n.health.recordFailure()
	} else if answered {
		n.health.recordAnswer()
	}
}

// closedByUser reports whether the caller, not the server or the network, ended the connection.
func closedByUser(err error) bool {
	return err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, ErrClosed)
}

// takeIdleLocked removes and returns the connections that became idle at or before the given time. They are a prefix of
// the idle list, which is ordered by that time. The caller closes them after it has released the lock.
func (n *node) takeIdleLocked(before time.Time) []*Conn {
	count := 0
	for count < len(n.mu.idle) && !n.mu.idle[count].since.After(before) {
		count++
	}
	var taken []*Conn
	for _, idle := range n.mu.idle[:count] {
		taken = append(taken, idle.conn)
	}
	n.mu.idle = append(n.mu.idle[:0], n.mu.idle[count:]...)
	return taken
}

// drop closes a connection.
func (n *node) drop(conn *Conn) {
	_ = conn.Close()
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.mu.open, conn)
	delete(n.mu.watches, conn)
}

// retire shuts the pool down gracefully, for a node that has left the cluster map. It closes the idle connections.
// Those in use finish their exchange and are closed by put.
func (n *node) retire() {
	n.mu.Lock()
	n.mu.closed = true
	idle := n.takeIdleLocked(time.Now())
	n.mu.Unlock()
	for _, conn := range idle {
		n.drop(conn)
	}
}

// close closes all connections; calls that use them fail.
func (n *node) close() {
	n.mu.Lock()
	n.mu.closed = true
	open := n.mu.open
	n.mu.open, n.mu.idle = map[*Conn]struct{}{}, nil
	n.mu.Unlock()
	for conn := range open {
		_ = conn.Close()
	}
}
