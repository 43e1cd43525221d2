package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/resp"
)

// Dial connects to addr, "host:port", or the path of a Unix socket, which begins with a slash. The error is a
// [*ConnError], or a [*ReplyError] if the server refuses the protocol or the user. No command of the caller was sent
// then.
func Dial(ctx context.Context, addr string, options Options) (*Conn, error) {
	timeout := options.Timeout
	if timeout == 0 {
		timeout = DefaultTimeout
	}
	socket, err := openSocket(ctx, timeout, addr, options.TLS)
	if err != nil {
		return nil, &ConnError{Addr: addr, Doing: "dial", Unsent: true, Err: err}
	}
	// On Linux, direct makes reads and writes cheaper by not notifying Go's scheduler of them.
	c := &Conn{
		addr: addr, timeout: timeout, net: direct(socket),
		parser: resp.NewReplyParser(resp.DefaultReplyLimits()),
	}
	err = c.greet(ctx, &options)
	if err == nil && options.PerShardOrder {
		err = c.waiveOrder(ctx)
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// openSocket is a variable so that tests in virtual time can use in-memory connections.
var openSocket = connect

// connect opens the connection: TCP or a Unix socket, with or without TLS.
func connect(ctx context.Context, timeout time.Duration, addr string, config *tls.Config) (net.Conn, error) {
	network := "tcp"
	if strings.HasPrefix(addr, "/") {
		network = "unix"
	}
	dialer := &net.Dialer{Timeout: max(timeout, 0)}
	if config == nil {
		return dialer.DialContext(ctx, network, addr)
	}
	// The dialer's timeout covers the TLS handshake as well.
	return (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext(ctx, network, addr)
}

// greet performs the handshake of a new connection in at most one command: HELLO 3 for RESP3, AUTH for credentials, or
// HELLO 3 AUTH for both. RESP2 without credentials needs none.
func (c *Conn) greet(ctx context.Context, options *Options) error {
	var words []any
	switch options.Protocol {
	case 0, resp.Protocol2:
		words = []any{"AUTH"}
	case resp.Protocol3:
		words = []any{"HELLO", "3", "AUTH"}
	default:
		return &ConnError{
			Addr: c.addr, Doing: "dial", Unsent: true,
			Err: fmt.Errorf("no protocol %d: choose 2 or 3", options.Protocol),
		}
	}
	switch {
	case options.User != "":
		words = append(words, options.User, options.Password)
	case options.Password != "" && options.Protocol == resp.Protocol3:
		// HELLO, unlike AUTH, requires a user name.
		words = append(words, katakv.DefaultUser, options.Password)
	case options.Password != "":
		words = append(words, options.Password)
	default:
		// Without credentials, drop the trailing AUTH.
		words = words[:len(words)-1]
	}
	if len(words) == 0 {
		return nil
	}
	return c.setUp(ctx, "sign in to", words...)
}

// waiveOrder implements [Options.PerShardOrder].
func (c *Conn) waiveOrder(ctx context.Context) error {
	err := c.setUp(ctx, "dial", "KATA", "ORDER", "PER-SHARD")
	var reply *ReplyError
	if !errors.As(err, &reply) {
		return err
	}
	// These are no replies to the command: the server has refused the connection, and closes it.
	begins := func(text string) bool { return strings.HasPrefix(reply.Text, text) }
	if reply.Prefix == "DENIED" || slices.ContainsFunc(closingReplies, begins) {
		return err
	}
	return nil
}

// setUp executes a command of the handshake. doing describes it in a [ConnError].
func (c *Conn) setUp(ctx context.Context, doing string, words ...any) error {
	_, err := c.Do(ctx, words...)
	var failed *ConnError
	if errors.As(err, &failed) {
		// Unsent refers to the caller's commands, none of which can have been sent yet.
		failed = &ConnError{Addr: c.addr, Doing: doing, Unsent: true, Err: failed.Err}
		return failed
	}
	return err
}

// isUntrusted reports whether TLS failed because the other side has an invalid certificate or does not speak TLS.
func isUntrusted(err error) bool {
	var certificate *tls.CertificateVerificationError
	var plain tls.RecordHeaderError
	return errors.As(err, &certificate) || errors.As(err, &plain)
}
