package gate

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/katakv/katakv/internal/api/discovery"
	"github.com/katakv/katakv/internal/base/resp"
)

const (
	// maxArgs and maxArgBytes suffice for AUTH, SHUTDOWN and KATA HTTP.
	maxArgs, maxArgBytes = 8, 16 << 10
	// explainTimeout is how long a client of a starting node may take to send its first request.
	explainTimeout = 5 * time.Second
	// acceptRetry is the pause after an error such as too many open files.
	acceptRetry = 100 * time.Millisecond
)

// request is a kind of request with which an admin command begins.
type request uint8

const (
	noRequest      request = iota
	commandRequest         // AUTH or SHUTDOWN
	probeRequest           // the HTTP request of package discovery
	tunnelRequest          // KATA HTTP
)

// adminConn is a connection whose input ends at the first request that an admin command would not send. That is no
// access control: the server still checks permissions.
type adminConn struct {
	net.Conn
	parser *resp.Parser
	latest request
}

func newAdminConn(conn net.Conn) *adminConn {
	limits := resp.DefaultLimits()
	limits.MaxArgs, limits.MaxBulkBytes = maxArgs, maxArgBytes
	return &adminConn{Conn: conn, parser: resp.NewParser(limits)}
}

// Read implements [net.Conn].
func (c *adminConn) Read(into []byte) (int, error) {
	n, err := c.Conn.Read(into)
	if n > 0 && !c.admits(into[:n]) {
		_ = c.Close() // the client gets no reply
		return 0, io.EOF
	}
	return n, err
}

// admits parses the next bytes of the input, unless HTTP has begun.
func (c *adminConn) admits(input []byte) bool {
	for c.latest != probeRequest && c.latest != tunnelRequest {
		args, err := c.parser.Next()
		if !errors.Is(err, resp.ErrIncomplete) {
			if c.latest = classify(args, err); c.latest == noRequest {
				return false
			}
			continue
		}
		if len(input) == 0 {
			break
		}
		n := copy(c.parser.Space(len(input)), input)
		c.parser.Commit(n)
		input = input[n:]
	}
	return true
}

// classify takes a result of [resp.Parser.Next].
func classify(args [][]byte, err error) request {
	has := func(i int, word string) bool {
		return err == nil && i < len(args) && strings.EqualFold(string(args[i]), word)
	}
	switch foreign, isForeign := errors.AsType[*resp.ForeignError](err); {
	case isForeign && foreign.Protocol == "HTTP":
		return probeRequest
	case has(0, "auth"), has(0, "shutdown"): // to the client of SHUTDOWN, a closed connection means success
		return commandRequest
	case has(0, "kata") && has(1, "http"):
		return tunnelRequest
	}
	return noRequest
}

// RemoteAddr implements [net.Conn]. The server cannot tell that the wrapped connection is a Unix socket, so protected
// mode needs a loopback address.
func (c *adminConn) RemoteAddr() net.Addr {
	if _, isUnix := c.Conn.(*net.UnixConn); isUnix {
		return &net.TCPAddr{IP: net.ParseIP(localhost)}
	}
	return c.Conn.RemoteAddr()
}

// Explain stands in for a Redis server that has not started yet, until l is closed. It answers admin commands with an
// error that gives the reason, and disconnects all other clients.
func Explain(l net.Listener, reason string) {
	for {
		switch conn, err := l.Accept(); {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			time.Sleep(acceptRetry)
		default:
			go newAdminConn(conn).explain(reason)
		}
	}
}

func (c *adminConn) explain(reason string) {
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(explainTimeout)) // if it fails, so does the read
	for buffer := make([]byte, maxArgBytes); c.latest == noRequest; {
		if _, err := c.Read(buffer); err != nil {
			return
		}
	}
	if c.latest != probeRequest {
		_, _ = fmt.Fprintf(c, "-LOADING %s\r\n", reason)
		return
	}
	announcement := discovery.Announcement{Port: discovery.Plain, Process: rand.Text(), Tunnels: true}
	_, _ = fmt.Fprintf(c, "HTTP/1.0 503 Service Unavailable\r\n%s: %s\r\n\r\n%s\n",
		discovery.Header, announcement.Encode(), reason)
}
