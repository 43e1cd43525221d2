package admin

import (
	"container/list"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/node/refusals"
)

// usualHeaderBytes is how much every connection may buffer before a request is authenticated. Only as many as the port
// has own slots may go on to maxHeaderBytes at a time, which bounds their memory.
const usualHeaderBytes = 16 << 10

var errManyLargeHeaders = katakv.Exhaustedf("too many requests with over %d KiB of path and headers at a time: "+
	"retry, or use shorter keys", usualHeaderBytes>>10)

// probePaths are served in spare slots: health checks, monitoring, and what `katakv status` needs.
var probePaths = map[string]bool{"/healthz": true, "/readyz": true, "/metrics": true, "/v1/cluster": true}

// boundedConn is a connection of a [boundedListener].
type boundedConn struct {
	net.Conn
	listener *boundedListener
	// spare is set if the connection has a spare slot. It does not change after Accept.
	spare bool

	// The listener's lock guards these. queue is the listener's queue that has the connection as element, or nil.
	accepted  time.Duration
	holdsSlot bool
	queue     *list.List
	element   *list.Element

	// answering is set while a handler serves a request. Other output comes from net/http itself.
	answering atomic.Bool
	// headerBytes counts the input since the last request. largeHeader is set while listener.largeHeaders counts it.
	headerBytes atomic.Int64
	largeHeader atomic.Bool
	// headerRefused is set once Read has returned errManyLargeHeaders.
	headerRefused atomic.Bool
}

// admitting returns middleware that marks a connection as being served by a handler, so that it is not closed for
// another one. In a spare slot it serves only a probe.
func admitting(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c, bounded := r.Context().Value(connectionKey{}).(*boundedConn)
		if bounded && !c.beginRequest() {
			panic(http.ErrAbortHandler) // the connection was closed as idle, so the request must have no effect
		}
		if bounded && c.spare {
			w.Header().Set("Connection", "close")
			if !probePaths[r.URL.Path] {
				c.recordRefusal(errTooMany)
				writeFailure(w, r, errTooMany)
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// beginRequest reports whether the connection still has its slot.
func (c *boundedConn) beginRequest() bool {
	c.answering.Store(true)
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	if !c.spare {
		c.dequeueLocked()
	}
	return c.holdsSlot
}

// endRequest marks the connection as idle, once the response is written.
func (c *boundedConn) endRequest() {
	c.answering.Store(false)
	c.forgetHeader()
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	if c.holdsSlot && !c.spare {
		c.enqueueLocked(&c.listener.mu.idle)
	}
}

func (c *boundedConn) enqueueLocked(queue *list.List) {
	c.dequeueLocked()
	c.queue, c.element = queue, queue.PushBack(c)
}

func (c *boundedConn) dequeueLocked() {
	if c.queue != nil {
		c.queue.Remove(c.element)
		c.queue, c.element = nil, nil
	}
}

// Read fails within a large header if too many other connections have one.
func (c *boundedConn) Read(into []byte) (int, error) {
	if c.answering.Load() {
		return c.Conn.Read(into)
	}
	becomesLarge := c.headerBytes.Load() > usualHeaderBytes && !c.largeHeader.Swap(true)
	if becomesLarge && c.listener.largeHeaders.Add(1) > int64(c.listener.own) {
		c.headerRefused.Store(true)
	}
	if c.headerRefused.Load() {
		return 0, errManyLargeHeaders
	}
	n, err := c.Conn.Read(into)
	c.headerBytes.Add(int64(n))
	return n, err
}

func (c *boundedConn) forgetHeader() {
	c.headerBytes.Store(0)
	if c.largeHeader.Swap(false) {
		c.listener.largeHeaders.Add(-1)
	}
}

// Write sends data to the client. Outside a handler, data may be net/http's plain-text response to an unparsable
// request, which is replaced by a JSON error. Write then still reports len(data), as io.Writer requires.
func (c *boundedConn) Write(data []byte) (int, error) {
	if !c.answering.Load() {
		if answer := c.malformedAnswer(data); answer != nil {
			if _, err := c.Conn.Write(answer); err != nil {
				return 0, err
			}
			return len(data), nil
		}
	}
	return c.Conn.Write(data)
}

// Close frees the connection's slot. It may be called again.
func (c *boundedConn) Close() error {
	err := c.Conn.Close()
	c.forgetHeader()
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	c.listener.releaseLocked(c)
	return err
}

// evict closes a connection that has lost its slot, and reports that.
func (c *boundedConn) evict() {
	reason := errIdleClosed
	if c.spare {
		reason = errTooMany
	}
	c.recordRefusal(reason)
	c.closeSocket()
}

// closeSocket closes the connection without the last message of TLS, for which a client could make the caller wait.
func (c *boundedConn) closeSocket() {
	socket := c.Conn
	if wrapper, ok := socket.(interface{ NetConn() net.Conn }); ok {
		socket = wrapper.NetConn()
	}
	_ = socket.Close() // an error means that it is closed already
}

func (c *boundedConn) recordRefusal(err *katakv.Error) {
	c.listener.refusals.Record(refusals.Connection, c.RemoteAddr().String(), err)
}
