package server

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/router"
)

// link is the socket of a connection, and what is known of its other end. Other goroutines may use net, the dismissal
// and the atomic fields.
type link struct {
	net clientSocket
	// transport is socket, except in the simulator.
	transport Transport
	socket    socketTransport
	status    *clientStatus
	now       func() time.Time
	cluster   interface{ Topology() *router.Topology }

	// turn is begun by the driver, and yielded by whoever waits for the client.
	turn account.Turn

	dismissal
	// hasReadDeadline is set while the socket may have a read deadline.
	hasReadDeadline bool
	// repliesLost is set once a write has shown that the client has closed the connection.
	repliesLost bool
	// givenAway is set once SHUTDOWN has taken the socket, which must then stay open.
	givenAway bool
	// killed is set once the server has closed the connection by force. No further command of it may start.
	killed atomic.Bool
	// wokenForRedirect is set if the next timeout of a read comes from [conn.wakeForRedirect].
	wokenForRedirect atomic.Bool
	// progressedAt is when the pipeline last made progress, in Unix nanoseconds; see [link.isStale].
	progressedAt atomic.Int64
}

func (l *link) init(s *Server, client clientSocket, transport Transport, stats *statistics) {
	l.net, l.status, l.now, l.cluster = client, stats.status, s.config.Now, s.config.Backend
	l.turn = s.config.Memory.NewTurn()
	l.socket = newSocketTransport(s, client, stats)
	l.transport = cmp.Or[Transport](transport, &l.socket)
}

// kill closes the socket from another goroutine, and reports whether it was open. Unlike when the client closes it, the
// commands that have arrived are dropped. It may block: see [clientSocket.abort].
func (l *link) kill() bool {
	l.killed.Store(true)
	return l.net.abort()
}

// interruptRead ends the read of the socket with a timeout. It does so by a deadline, which the next read must clear.
func (l *link) interruptRead() {
	l.hasReadDeadline = true
	l.net.wake()
}
