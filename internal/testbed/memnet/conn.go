package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
)

// bufferBytes is how much may be written and not yet read before a write blocks.
const bufferBytes = 256 << 10

// conn is one end of a connection.
type conn struct {
	addr net.Addr
	peer *conn
	*link

	// These are guarded by mu.
	received                    bytes.Buffer
	readDeadline, writeDeadline time.Time
	closed, reset               bool
}

// link is what both ends share.
type link struct {
	mu      sync.Mutex
	changed chan struct{} // closed and replaced at every change of either end
}

func newPair(clientAddr, serverAddr net.Addr) (client, server *conn) {
	l := &link{changed: make(chan struct{})}
	client, server = &conn{addr: clientAddr, link: l}, &conn{addr: serverAddr, link: l}
	client.peer, server.peer = server, client
	return client, server
}

func (c *conn) Read(into []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case c.closed:
			return 0, net.ErrClosed
		case expired(c.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case c.received.Len() > 0 || len(into) == 0:
			c.notifyLocked()
			return c.received.Read(into)
		case c.peer.closed:
			return 0, io.EOF
		}
		c.waitLocked(c.readDeadline)
	}
}

// Write blocks while the peer's buffer is full. As with TCP, the first write to a closed peer succeeds if it fits.
func (c *conn) Write(data []byte) (written int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		switch {
		case c.closed:
			return written, net.ErrClosed
		case expired(c.writeDeadline):
			return written, os.ErrDeadlineExceeded
		case c.reset:
			return written, syscall.EPIPE
		}
		c.reset = c.peer.closed
		if n := min(len(data)-written, bufferBytes-c.peer.received.Len()); n > 0 {
			c.peer.received.Write(data[written : written+n])
			written += n
			c.notifyLocked()
		}
		if written == len(data) {
			return written, nil
		}
		if !c.reset {
			c.waitLocked(c.writeDeadline)
		}
	}
}

func (c *conn) Close() error { return c.change(func() { c.closed = true }) }

func (c *conn) SetDeadline(t time.Time) error {
	return c.change(func() { c.readDeadline, c.writeDeadline = t, t })
}

func (c *conn) SetReadDeadline(t time.Time) error { return c.change(func() { c.readDeadline = t }) }

func (c *conn) SetWriteDeadline(t time.Time) error { return c.change(func() { c.writeDeadline = t }) }
func (c *conn) LocalAddr() net.Addr                { return c.addr }
func (c *conn) RemoteAddr() net.Addr               { return c.peer.addr }

// change calls apply under the lock, and wakes blocked reads and writes.
func (c *conn) change(apply func()) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	apply()
	c.notifyLocked()
	return nil
}

func (l *link) notifyLocked() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// waitLocked releases the lock until the next change or the deadline.
func (l *link) waitLocked(deadline time.Time) {
	changed := l.changed
	l.mu.Unlock()
	defer l.mu.Lock()
	var timeout <-chan time.Time
	if !deadline.IsZero() {
		timeout = clock.After(deadline.Sub(clock.Wall()))
	}
	select {
	case <-changed:
	case <-timeout:
	}
}

func expired(deadline time.Time) bool { return !deadline.IsZero() && !clock.Wall().Before(deadline) }
