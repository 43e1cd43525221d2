package tlsconfig

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/socket"
)

const (
	// HandshakeByte is the first byte of every TLS connection. No command, HTTP request or message between nodes begins
	// with it.
	HandshakeByte = 0x16

	// handshakeTimeout is how long a handshake may take.
	handshakeTimeout = 10 * time.Second

	// How long a client without TLS may take to read why it is refused, and how much it may send meanwhile.
	refusalTimeout = time.Second
	refusalBytes   = 64 << 10

	// maxRefusals bounds the set of refusals that were logged. When it is full it is cleared, and refusals may be
	// logged again.
	maxRefusals = 256
)

// Port says which connections a port accepts.
type Port struct {
	// Secret admits the nodes that share it, and Keeper those whom the other fields describe. One may be nil.
	Secret *Secret
	Keeper *Keeper
	Mode   Mode
	// Nodes requires a node's certificate from every peer that uses TLS. ClientCerts requires any certificate that the
	// CA has signed.
	Nodes, ClientCerts bool
	// Refusal is sent to clients without TLS if Mode is Require.
	Refusal string
	// Log, if not nil, gets one line for each host and reason of a refusal. Read returns the reason in any case.
	Log *slog.Logger
}

// config returns the TLS configuration for a new connection, with the Keeper's current certificate.
func (p *Port) config() *tls.Config {
	var config *tls.Config
	switch {
	case p.Keeper == nil:
	case p.Nodes:
		config = p.Keeper.current.Load().nodes
	case p.ClientCerts:
		config = p.Keeper.current.Load().knownClients
	default:
		config = p.Keeper.current.Load().clients
	}
	if p.Secret != nil {
		return p.Secret.serverConfig(config)
	}
	return config
}

// explain is [Explain] for a connection that the port has rejected. serverName is the name that the peer asked for.
func (p *Port) explain(err error, serverName string) error {
	explained, ok := errors.AsType[*Error](Explain(err))
	switch {
	case !ok:
		return err
	case serverName == secretHost && p.Secret == nil:
		return NewError("it uses a cluster secret, and this port has none")
	case serverName == secretHost:
		return errOtherSecret
	case p.Keeper == nil:
		return errNoSecret
	}
	return explained
}

type listener struct {
	net.Listener
	port Port
	mu   struct {
		sync.Mutex
		refused map[string]bool
	}
}

// Listen returns a listener that accepts TCP connections as port says.
func Listen(tcp net.Listener, port Port) net.Listener {
	l := &listener{Listener: tcp, port: port}
	l.mu.refused = map[string]bool{}
	return l
}

// Accept implements net.Listener. It leaves protocol detection and the TLS handshake to the connection's first Read, so
// that a slow client cannot delay the accept loop.
func (l *listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	tcp, ok := accepted.(*net.TCPConn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("TLS over %T", accepted), accepted.Close())
	}
	return &conn{Conn: tcp, tcp: tcp, listener: l}, nil
}

// logRefusal logs that a client was rejected for a failed or missing TLS handshake. It logs each host and reason only
// once, so that a client that keeps reconnecting does not flood the log.
func (l *listener) logRefusal(from net.Addr, reason error) {
	if l.port.Log == nil {
		return
	}
	host, _, _ := net.SplitHostPort(from.String()) // the port differs for each connection
	// The text of a network error includes the client's port, which would make each reason look new.
	if broken, ok := errors.AsType[*net.OpError](reason); ok {
		if _, explained := errors.AsType[*Error](reason); !explained {
			reason = fmt.Errorf("%s: %w", broken.Op, broken.Err) // without the port
		}
	}
	key := host + " " + reason.Error()
	l.mu.Lock()
	known := l.mu.refused[key]
	if !known && len(l.mu.refused) >= maxRefusals {
		clear(l.mu.refused)
	}
	l.mu.refused[key] = true
	l.mu.Unlock()
	if !known {
		l.port.Log.Warn("client refused", "port", l.Addr().String(), "from", from.String(), "reason", reason)
	}
}

// conn is an accepted connection. Its first byte shows whether the client uses TLS. Deadlines apply to the TCP socket
// in both cases.
type conn struct {
	net.Conn // the TCP connection
	tcp      *net.TCPConn
	listener *listener

	mu       sync.Mutex // held while waiting for the first byte and the handshake
	failed   error      // under mu
	detected atomic.Pointer[net.Conn]
}

// Detected implements socket.ProtocolDetector.
func (c *conn) Detected() net.Conn {
	if known := c.detected.Load(); known != nil {
		return *known
	}
	return nil
}

// NetConn returns the TCP connection, for its options.
func (c *conn) NetConn() net.Conn { return c.tcp }

// Read implements net.Conn. The first call detects whether the client uses TLS, and performs the handshake if so.
func (c *conn) Read(into []byte) (int, error) {
	known := c.Detected()
	if known == nil {
		var err error
		if known, err = c.detect(); err != nil {
			return 0, err
		}
	}
	return known.Read(into)
}

// Write implements net.Conn. Before the first Read has detected the protocol, a server writes only a last message, such
// as "max number of clients reached". That is sent as plain text, unless the port requires TLS or the client has begun
// a TLS handshake: then Write fails.
func (c *conn) Write(data []byte) (int, error) {
	if known := c.Detected(); known != nil {
		return known.Write(data)
	}
	if first, ok, _ := socket.Peek(c.tcp, false); c.listener.port.Mode == Require || ok && first == HandshakeByte {
		return 0, errors.New("written before the TLS handshake")
	}
	return c.tcp.Write(data)
}

// CloseWrite tells the other side that no more bytes follow.
func (c *conn) CloseWrite() error {
	if half, ok := c.Detected().(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.tcp.CloseWrite()
}

// Close closes the connection. A waiting Read returns.
func (c *conn) Close() error {
	if known := c.Detected(); known != nil {
		return known.Close()
	}
	return c.tcp.Close()
}

// detect waits for the client's first byte, which shows whether it uses TLS, and returns the connection to use: the
// plain socket, or TLS after a handshake. It rejects a plain client if the port requires TLS. Later calls return the
// same connection, or the same rejection.
func (c *conn) detect() (net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.Detected(); known != nil || c.failed != nil {
		return known, c.failed
	}
	first, _, err := socket.Peek(c.tcp, true)
	if err != nil {
		return nil, err // after a read deadline another Read may succeed
	}
	var known net.Conn = c.tcp
	port := &c.listener.port
	switch {
	case first == HandshakeByte:
		known, err = c.handshake()
	case port.Mode == Require:
		err = port.explain(errNoTLS, "")
		c.refuse(port.Refusal)
	}
	if err != nil {
		c.failed = err
		// A connection that was merely closed is not worth a log line.
		if !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
			c.listener.logRefusal(c.RemoteAddr(), err)
		}
		return nil, err
	}
	c.detected.Store(&known)
	return known, nil
}

// handshake performs the server's side of the TLS handshake.
func (c *conn) handshake() (net.Conn, error) {
	port := &c.listener.port
	secured := socket.Server(c.tcp, port.config())
	ctx, cancel := context.WithTimeout(context.Background(), handshakeTimeout)
	defer cancel()
	if err := secured.HandshakeContext(ctx); err != nil {
		c.refuse("") // crypto/tls has sent an alert; this only lets the client read it
		return nil, port.explain(err, secured.ConnectionState().ServerName)
	}
	return secured, nil
}

// refuse sends a last message to a rejected client. Then it discards the client's input for a moment: closing a socket
// with unread data resets the connection, and the client's kernel would drop the message.
func (c *conn) refuse(message string) {
	if c.tcp.SetDeadline(clock.Wall().Add(refusalTimeout)) != nil {
		return
	}
	if _, err := io.WriteString(c.tcp, message); err == nil && c.tcp.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, c.tcp, refusalBytes)
	}
}
