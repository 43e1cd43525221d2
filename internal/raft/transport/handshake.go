package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/base/tlsconfig"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// ErrRefused is wrapped by errors about a node that refused the connection in the handshake, or that is not the
// expected node.
var ErrRefused = errors.New("connection refused in the handshake")

// OutdatedError says that a node refuses this one because this node's data directory is an old copy. It wraps
// [ErrRefused].
type OutdatedError struct{ Reason string }

// Error implements error.
func (e *OutdatedError) Error() string { return fmt.Sprintf("%v: %s", ErrRefused, e.Reason) }

// Unwrap returns ErrRefused.
func (e *OutdatedError) Unwrap() error { return ErrRefused }

// errNoIdentity is the [ErrRefused] of a node without an id. That usually passes: the node is about to join a cluster,
// or to open its data.
var errNoIdentity = fmt.Errorf("%w", ErrRefused)

// exchangeHello is the handshake of the side that opened the connection: it sends hello, authenticates, and returns the
// other side's Hello. The error wraps [ErrRefused] if the other side refuses this node, or the two have no protocol
// version in common. It also wraps a [*placement.LevelError] if this program does not support the feature level of the
// other's cluster.
func exchangeHello(conn net.Conn, hello *wire.Hello, own *Credentials) (*wire.Hello, session, error) {
	hello.Authenticates = own.Key != nil || own.Password != ""
	if err := writeHello(conn, hello); err != nil {
		return nil, session{}, fmt.Errorf("write handshake: %w", err)
	}
	s := session{conn: conn, trusted: own.trustsAnyAcceptor()}
	next, err := readHandshake[wire.Message](conn)
	if challenge, ok := next.(*wire.Challenge); ok {
		s, err = answerChallenge(conn, hello, challenge, own)
		if err != nil {
			return nil, s, fmt.Errorf("authenticate: %w", err)
		}
		next, err = readHandshake[wire.Message](s.conn)
	}
	if err != nil {
		return nil, s, fmt.Errorf("read handshake: %w", err)
	}
	answer, ok := next.(*wire.Hello)
	if !ok {
		return nil, s, fmt.Errorf("read handshake: %T instead of a Hello", next)
	}
	claimsMembership := answer.Cluster != 0 && answer.Cluster == own.Cluster
	if claimsMembership && !s.trusted {
		return nil, s, fmt.Errorf("%w: it does not have this cluster's key", ErrRefused)
	}
	return answer, s, checkAnswer(hello, answer)
}

// checkAnswer returns the error of [exchangeHello] for the other side's Hello.
func checkAnswer(hello, answer *wire.Hello) error {
	if reason := checkVersions(answer); reason != "" {
		return fmt.Errorf("%w: %s", ErrRefused, reason)
	}
	if err := placement.CheckLevel(answer.Cluster, answer.FeatureLevel); err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	switch {
	// Only the node's own cluster knows its starts.
	case answer.Outdated && answer.Cluster == hello.Cluster:
		return &OutdatedError{answer.Error}
	// The expected peer has no node id yet. That is usually temporary, so it is told apart from other refusals.
	case answer.Error != "" && answer.From == 0 && hello.To != 0:
		return fmt.Errorf("%w: %s", errNoIdentity, answer.Error)
	case answer.Error != "":
		return fmt.Errorf("%w: %s", ErrRefused, answer.Error)
	}
	return nil
}

// writeHello writes a Hello, after it has filled in the protocol versions and the highest feature level that this
// program supports.
func writeHello(w io.Writer, hello *wire.Hello) error {
	hello.Version, hello.Oldest, hello.MaxFeatureLevel = wire.Version, wire.OldestVersion, katakv.MaxFeatureLevel
	return writeHandshake(w, hello)
}

// writeHandshake writes the magic bytes and a message of the handshake.
func writeHandshake(w io.Writer, m wire.Message) error {
	data, err := wire.AppendFrames([]byte(wire.Magic), m)
	if err != nil {
		return err
	}
	_, err = w.Write(data)
	return err
}

// readHandshake reads the next message of the handshake, which must be an M.
func readHandshake[M wire.Message](r io.Reader) (expected M, err error) {
	m, err := readHandshakeFrame(r)
	if err != nil {
		return expected, err
	}
	expected, ok := m.(M)
	if !ok {
		return expected, fmt.Errorf("%T instead of a handshake", m)
	}
	return expected, nil
}

// readHandshakeFrame reads the magic bytes and one message. If the other side uses another protocol, such as Redis,
// HTTP or an unexpected TLS, the error says which. It reads without a buffer, so that what follows is left for the
// caller.
func readHandshakeFrame(r io.Reader) (wire.Message, error) {
	var magic [len(wire.Magic)]byte
	if n, err := io.ReadFull(r, magic[:]); err != nil {
		if refused, ok := errors.AsType[*tlsconfig.Error](tlsconfig.Explain(err)); ok {
			return nil, refused
		}
		return nil, fmt.Errorf("after %d bytes: %w", n, err)
	}
	if string(magic[:]) != wire.Magic {
		switch {
		case speaksRedis(magic[:]):
			return nil, errRedisClient
		case string(magic[:2]) == NeedsTLS[:2]:
			return nil, errNeedsTLS
		case magic[0] == tlsconfig.HandshakeByte:
			return nil, errSpeaksTLS
		}
		return nil, fmt.Errorf("not a KataKV node: %s", describe(magic[:]))
	}
	var head [wire.FrameHeaderBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	header, err := wire.ParseFrameHeader(head, wire.MaxHelloBytes)
	if err != nil {
		return nil, err
	}
	payload := make([]byte, header.Length)
	if _, err := io.ReadFull(r, payload); err != nil {
		return nil, err
	}
	if err := header.Check(payload); err != nil {
		return nil, err
	}
	return wire.Decode(payload)
}

// NeedsTLS is sent to a node that connects without TLS where TLS is required. It is an alert of the TLS protocol,
// twice, so that it is as long as the start of a handshake between nodes.
const NeedsTLS = "\x15\x03\x01\x00\x02\x02\x46" + "\x15\x03\x01\x00\x02\x02\x46"

var (
	errNeedsTLS = tlsconfig.NewError(
		"it speaks TLS only: set KATAKV_CLUSTER_SECRET, or a node certificate with --tls-cert, --tls-key and --tls-ca")
	errSpeaksTLS = tlsconfig.NewError(
		"it speaks TLS, and this node has no cluster secret (KATAKV_CLUSTER_SECRET) or certificate (--tls-cert)")
)

// describe guesses from the first bytes which protocol an unknown sender uses, for an error message.
func describe(start []byte) string {
	for _, method := range []string{"GET ", "POST", "PUT ", "HEAD", "HTTP", "OPTI", "DELE", "PRI "} {
		if bytes.HasPrefix(start, []byte(method)) {
			return "it speaks HTTP"
		}
	}
	return fmt.Sprintf("it begins with %q", start)
}

// errRedisClient says that a Redis client connected to the port for nodes.
var errRedisClient = errors.New("not a KataKV node: it speaks the Redis protocol")

func speaksRedis(start []byte) bool {
	return start[0] == '*' || start[0] == '+' || start[0] == '-' || bytes.HasPrefix(start, []byte("PING"))
}

// redirectRedisClient sends a Redis client that has connected to the peer port an error that names the right ports. It
// then reads and discards what the client sends: closing with unread data would reset the connection, and the client's
// kernel might drop the error.
func redirectRedisClient(conn net.Conn) {
	if conn.SetDeadline(clock.Wall().Add(redirectTimeout)) != nil {
		return
	}
	_, _ = io.WriteString(conn,
		"-ERR this port is for other nodes of the cluster: use the node's plain port (--plain-listen) "+
			"or its cluster port (--cluster-listen)\r\n")
	if half, ok := conn.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.CopyN(io.Discard, conn, redirectReadBytes)
	}
}

// For how long, and up to how many bytes, redirectRedisClient reads.
const (
	redirectTimeout   = time.Second
	redirectReadBytes = 64 << 10
)

// checkVersions returns an error text if this node and the sender of hello have no peer protocol version in common, and
// "" otherwise. Both sides may show the text.
func checkVersions(hello *wire.Hello) string {
	own := &wire.Hello{Version: wire.Version, Oldest: wire.OldestVersion}
	if _, ok := wire.CommonVersion(own, hello); ok {
		return ""
	}
	return fmt.Sprintf("incompatible peer protocol versions %d to %d and %d to %d: start the newer katakv in place of "+
		"the older one", hello.Oldest, hello.Version, own.Oldest, own.Version)
}

// checkPeer checks the identities in the Hello of a node that wants to send peer messages: it must be another member of
// this cluster, and expect this node. It returns the reason for a refusal, or "".
func checkPeer(me Identity, hello *wire.Hello) string {
	switch {
	case me.Self == 0:
		return "this node is not part of a cluster yet"
	case hello.Cluster != me.Cluster:
		return fmt.Sprintf("this node is part of cluster %v, not %v: check the addresses", me.Cluster, hello.Cluster)
	case hello.To != me.Self:
		return fmt.Sprintf("this is node %v, not %v: check the addresses in the cluster map", me.Self, hello.To)
	case hello.From == 0:
		return "the connecting node has no id"
	case hello.From == me.Self:
		return fmt.Sprintf(
			"the connecting node has this node's own id, %v: check for a copied data directory", hello.From)
	case hello.Carries >= wire.ClassCount:
		return fmt.Sprintf("unknown class %d", hello.Carries)
	default:
		return ""
	}
}

// connect opens a connection to a peer and performs the handshake. The connection is registered first, so that Stop can
// interrupt the handshake.
func (t *Transport) connect(ctx context.Context, s *sender, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Limits.DialTimeout)
	defer cancel()
	conn, err := t.cfg.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	if !t.track(conn) {
		return nil, net.ErrClosed
	}
	if err := t.handshake(s, conn); err != nil {
		t.untrack(conn)
		return nil, err
	}
	return conn, nil
}

// hello returns a Hello with what this node says about itself.
func (t *Transport) hello(me Identity) *wire.Hello {
	hello := &wire.Hello{Cluster: me.Cluster, From: me.Self, Boot: me.Boot, Marks: me.Marks}
	if t.cfg.MapVersion != nil {
		hello.FeatureLevel, hello.Epoch = t.cfg.MapVersion()
	}
	return hello
}

// handshake exchanges Hellos on a connection that a sender has opened. It checks that the other side is the expected
// node of this cluster, since an address may have passed to another node, and that Config.Admit accepts it.
func (t *Transport) handshake(s *sender, conn net.Conn) error {
	if err := conn.SetDeadline(clock.Wall().Add(t.cfg.Limits.HandshakeTimeout)); err != nil {
		return err
	}
	hello := t.hello(t.Identity())
	hello.To, hello.Carries, hello.Purpose = s.node, s.class, wire.PurposePeer
	own := t.cfg.Guard.Credentials()
	answer, _, err := exchangeHello(conn, hello, &own)
	switch {
	case err != nil:
		return err
	case answer.Cluster != hello.Cluster:
		return fmt.Errorf("%w: it is part of cluster %v, not %v", ErrRefused, answer.Cluster, hello.Cluster)
	case answer.From != s.node:
		return fmt.Errorf("%w: it is node %v, not %v", ErrRefused, answer.From, s.node)
	}
	if t.cfg.Admit != nil {
		if reason, _ := t.cfg.Admit(answer, false); reason != "" {
			return errors.New(reason) // the other node gets this reason when it connects to this one
		}
	}
	return conn.SetDeadline(time.Time{})
}
