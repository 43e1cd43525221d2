package sentinel

import (
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/api/access"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/panics"
	"github.com/katakv/katakv/internal/base/resp"
)

const (
	// Commands hold only names and passwords, and clients need not authenticate, so each gets little memory.
	maxArgs, maxCommandBytes, maxSkippedBytes = 128, 16 << 10, 1 << 20
	// readBytes is the minimum buffer space for one read.
	readBytes = 512
	// writeTimeout is how long a client may take to accept a reply.
	writeTimeout = 10 * time.Second
	// maxQueuedChanges is how many changes of the cluster may wait for a subscriber before it is disconnected.
	maxQueuedChanges = 32
)

// conn is a client's connection. Other goroutines than its own use only net, events and subscribed.
type conn struct {
	server *Server
	net    net.Conn
	id     int64

	w         *resp.Writer
	name      string
	handshake handshake
	// user is who the client has authenticated as; nil: it has not.
	user               *access.User
	channels, patterns []string
	// closing ends the connection after the current reply.
	closing bool

	events     chan []event
	subscribed atomic.Bool
}

// input is a command, or the reason why it could not be parsed.
type input struct {
	args []string
	err  error
}

func newConn(s *Server, nc net.Conn, id int64) *conn {
	return &conn{
		server: s, net: nc, id: id, w: resp.NewWriter(nil, resp.Protocol2),
		events: make(chan []event, maxQueuedChanges),
	}
}

// serve answers commands and delivers Sentinel events until the connection ends. A second goroutine reads the commands,
// so that events are delivered while the client is silent.
func (c *conn) serve() {
	inputs, done := make(chan input), make(chan struct{})
	defer close(done)
	defer panics.Recover("Sentinel connection", nil)
	c.server.group.Go(func() { c.read(inputs, done) })
	for !c.closing {
		select {
		case in, ok := <-inputs:
			switch {
			case !ok:
				return
			case in.err != nil:
				// The parser has skipped an oversized command and can continue. Any other parse error ends the
				// connection.
				_, skipped := errors.AsType[*resp.TooLargeError](in.err)
				c.fail("%v", in.err)
				c.closing = !skipped
			default:
				c.execute(in.args)
			}
		case events := <-c.events:
			c.deliver(events)
		}
		c.flush()
	}
}

// read parses the client's commands. It closes inputs at the end of the stream.
func (c *conn) read(inputs chan<- input, done <-chan struct{}) {
	defer close(inputs)
	defer panics.Recover("Sentinel connection", nil)
	parser := resp.NewParser(resp.Limits{
		MaxArgs: maxArgs, MaxBulkBytes: maxCommandBytes, MaxCommandBytes: maxCommandBytes,
		MaxSkipBytes: maxSkippedBytes,
	})
	for {
		args, err := parser.Next()
		if errors.Is(err, resp.ErrIncomplete) {
			n, err := c.net.Read(parser.Space(readBytes))
			if parser.Commit(n); n == 0 && err != nil {
				return
			}
			continue
		}
		in := input{err: err}
		for _, arg := range args {
			in.args = append(in.args, string(arg))
		}
		select {
		case inputs <- in:
		case <-done:
			return
		}
	}
}

// flush sends the buffered replies and events to a Sentinel client. A failed or timed-out write ends the connection.
func (c *conn) flush() {
	if c.w.Len() == 0 {
		return
	}
	_ = c.net.SetWriteDeadline(clock.Wall().Add(writeTimeout)) // if it fails, so does the write
	if _, err := c.net.Write(c.w.Bytes()); err != nil {
		c.closing = true
	}
	c.w.Reset()
}

func (c *conn) close() { _ = c.net.Close() }

// abort ends the connection from another goroutine. Unlike close, it does not wait to send a TLS alert.
func (c *conn) abort() { _ = c.net.SetDeadline(time.Unix(1, 0)) }

func (c *conn) ok() { c.w.SimpleString("OK") }

func (c *conn) fail(format string, args ...any) { c.w.Error("ERR " + fmt.Sprintf(format, args...)) }
