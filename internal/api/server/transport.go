package server

import (
	"errors"
	"time"

	"github.com/katakv/katakv/internal/node/router"
)

// Transport is how a connection moves its bytes and waits. A listener's connections use their sockets and the real
// clock. The simulator has its own, and so runs everything above it.
type Transport interface {
	// Client's Gone reports whether the client has closed the connection, or its sending side.
	router.Client
	// WasReset reports whether the client has closed both sides, as far as a write has shown that.
	WasReset() bool
	// HasInput reports whether input has arrived that Receive has not passed on.
	HasInput() bool
	// Receive is [socket.Conn.Receive]. It obeys the read deadline of the connection.
	Receive(buffer []byte, use func(n int) (next []byte)) error
	// WriteNow writes as much as it can without blocking, and returns how much that was. WriteAll waits until the
	// client has taken everything, and may leave a read deadline.
	WriteNow(replies []byte) int
	WriteAll(replies []byte) error
	// Sleep waits for a duration, or until a channel is closed. It returns false if the server is stopping.
	Sleep(d time.Duration, until <-chan struct{}) (running bool)
	// Park waits for one call of Unpark, which may come first and from any goroutine.
	Park()
	Unpark()
}

// socketTransport is the [Transport] of a real socket.
type socketTransport struct {
	clientSocket
	server   *Server
	stats    *statistics
	backlog  backlog
	unparked chan struct{}
	// delaysOthers is set if the connection keeps its turn while it waits for its client to read.
	delaysOthers bool
}

var errBacklogLost = errors.New("the backlog was dropped")

func newSocketTransport(s *Server, client clientSocket, stats *statistics) socketTransport {
	return socketTransport{
		clientSocket: client, server: s, stats: stats, backlog: newBacklog(&s.config.Memory.Backlogs),
		unparked: make(chan struct{}, 1),
	}
}

// Receive implements [Transport]. Input that was read ahead into the backlog comes before the socket.
func (t *socketTransport) Receive(buffer []byte, use func(n int) (next []byte)) error {
	for buffer != nil {
		n := t.backlog.take(buffer)
		switch {
		case n > 0:
			buffer = use(n)
		case t.backlog.lost:
			return errBacklogLost
		default:
			return t.clientSocket.Receive(buffer, use)
		}
	}
	return nil
}

func (t *socketTransport) HasInput() bool { return !t.backlog.empty() || t.Buffered() || t.hasInput(1) }
func (t *socketTransport) WasReset() bool { return t.failed() }
func (t *socketTransport) Park()          { <-t.unparked }
func (t *socketTransport) Unpark()        { t.unparked <- struct{}{} }

func (t *socketTransport) Sleep(d time.Duration, until <-chan struct{}) bool {
	return t.server.sleep(d, until)
}
