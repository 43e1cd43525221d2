package server

import (
	"net"
	"syscall"
	"time"
)

// Gone reports whether the client has closed the connection, even if unread commands from it are left. As in Redis, a
// client that closes only its sending side counts as gone. It implements [router.Client].
func (c *conn) Gone() bool {
	if c.net == nil {
		return false // the server itself is the client: see countKeys
	}
	socket, ok := c.socket()
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return true
	}
	gone := false
	err = raw.Control(func(fd uintptr) { gone = peerClosed(int(fd)) })
	return gone || err != nil
}

// staleInput is how long commands may wait behind others of their connection before the server checks whether the
// client has gone. It may have given up, and sent them to another node.
const staleInput = 500 * time.Millisecond

// abandoned reports whether the client has gone while its commands waited.
func (c *conn) abandoned() bool {
	waited := c.server.config.Now().UnixNano() - c.lastActive.Load()
	return waited > int64(staleInput) && c.Gone()
}

// socket returns the connection's TCP socket, also if TLS is used.
func (c *conn) socket() (syscall.Conn, bool) {
	under := c.net.Conn
	if secured, ok := under.(interface{ NetConn() net.Conn }); ok {
		under = secured.NetConn()
	}
	socket, ok := under.(syscall.Conn)
	return socket, ok
}
