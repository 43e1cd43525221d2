package tlsconfig

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/katakv/katakv/internal/base/socket"
)

// Dialer opens a TCP connection.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// Dial connects to another node with mutual TLS, and completes the handshake before ctx ends. If the other node does
// not support TLS and mode is Prefer, Dial connects again without TLS, so that a running cluster can enable TLS node by
// node.
func (k *Keeper) Dial(ctx context.Context, mode Mode, address string, tcp Dialer) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	m := k.current.Load()
	conn, err := dialTLS(ctx, address, tcp, &tls.Config{
		MinVersion: tls.VersionTLS12, RootCAs: m.pool, ServerName: host,
		// crypto/tls would omit a certificate from a CA that the server does not list. Always sending it lets the other
		// node report what is wrong with it.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &m.cert, nil },
	})
	if mode == Prefer && errors.Is(err, errNoTLS) {
		return tcp(ctx, address)
	}
	return conn, Explain(err)
}

// Dial connects to a node that shares a secret, and completes the handshake before ctx ends. If the node has no secret
// at all and fallback is not nil, Dial connects again with fallback.
func (s *Secret) Dial(ctx context.Context, address string, tcp, fallback Dialer) (net.Conn, error) {
	conn, err := dialTLS(ctx, address, tcp, s.client)
	unverified, rejected := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case !rejected && !errors.Is(err, errNoTLS):
		return conn, Explain(err)
	case rejected && isDerived(unverified.UnverifiedCertificates[0]):
		return nil, errOtherSecret
	case fallback != nil:
		return fallback(ctx, address)
	case rejected:
		return nil, errNoSecret
	}
	return nil, errNoHandshake
}

// dialTLS connects and performs the client's side of the handshake. It returns errNoTLS if the other side does not
// answer with TLS.
func dialTLS(ctx context.Context, address string, tcp Dialer, config *tls.Config) (net.Conn, error) {
	conn, err := tcp(ctx, address)
	if err != nil {
		return nil, err
	}
	plain, ok := conn.(*net.TCPConn)
	if !ok {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS with %s over %T", address, conn)
	}
	secured := socket.Client(plain, config)
	if err = secured.HandshakeContext(ctx); err == nil {
		return secured, nil
	}
	_ = conn.Close()
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case isNoTLS(err):
		return nil, errNoTLS
	}
	return nil, err
}
