package admin

import (
	"net"
	"net/http"
	"sync"
)

// idleConns holds the connections that have not sent a request yet. Go's HTTP clients open some in advance, and
// [http.Server.Shutdown] would wait five seconds for each.
type idleConns struct {
	mu      sync.Mutex
	conns   map[net.Conn]struct{}
	stopped bool
}

// track maintains the set of HTTP connections that have not sent a request yet, which a shutdown closes instead of
// waiting for them. One that is accepted after stop is closed at once. It must be called for each change of a
// connection's state, as http.Server.ConnState.
func (c *idleConns) track(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case state != http.StateNew:
		delete(c.conns, conn)
	case c.stopped:
		_ = conn.Close()
	default:
		c.conns[conn] = struct{}{}
	}
}

// stop closes the HTTP connections that have not sent a request yet, so that the server's shutdown does not wait for
// them. It also makes track close those that are accepted later.
func (c *idleConns) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stopped = true
	for conn := range c.conns {
		_ = conn.Close()
	}
}
