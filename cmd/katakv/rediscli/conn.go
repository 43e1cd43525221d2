package rediscli

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
)

// readBytes is the least buffer space for one read.
const readBytes = 16 << 10

// conn is a connection that sends only what it is told to. Package client would negotiate a protocol and fail on a
// wrong password, where redis-cli continues.
type conn struct {
	net.Conn
	parser *resp.ReplyParser
}

// dial connects to the server that the options name, over TCP or a Unix socket, and with TLS unless config is nil.
func dial(o *options, config *tls.Config) (*conn, error) {
	network, address := o.endpoint()
	dialer := &net.Dialer{Timeout: seconds(o.timeoutSeconds)}
	dial := dialer.Dial
	if config != nil {
		dial = (&tls.Dialer{NetDialer: dialer, Config: config}).Dial
	}
	c, err := dial(network, address)
	if err != nil {
		return nil, err
	}
	return &conn{c, resp.NewReplyParser(resp.DefaultReplyLimits())}, nil
}

// do sends a command and returns the next reply. An error reply is a value, not an error.
func (c *conn) do(args ...string) (resp.Value, error) {
	if _, err := c.Write(resp.AppendCommandStrings(nil, args...)); err != nil {
		return resp.Value{}, err
	}
	return c.receive()
}

// receive returns the server's next reply or pushed message, and reads from the connection until it is complete. Bytes
// that arrive together with a read error are parsed before the error is reported.
func (c *conn) receive() (resp.Value, error) {
	for {
		reply, err := c.parser.Next()
		if !errors.Is(err, resp.ErrIncomplete) {
			return reply, err
		}
		n, err := c.Read(c.parser.Space(readBytes))
		if c.parser.Commit(n); n == 0 && err != nil {
			return resp.Value{}, err
		}
	}
}

// describe returns the text that the original redis-cli prints for a network error: for a system error, the capitalized
// message of C's strerror, without Go's context.
func describe(err error) string {
	if errors.Is(err, io.EOF) {
		return "Server closed the connection"
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return strings.ToUpper(errno.Error()[:1]) + errno.Error()[1:]
	}
	return err.Error()
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
