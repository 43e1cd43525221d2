package tlsconfig

import (
	"context"
	"crypto/tls"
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
	conn, err := tcp(ctx, address)
	if err != nil {
		return nil, err
	}
	host, _, err := net.SplitHostPort(address)
	plain, ok := conn.(*net.TCPConn)
	if err != nil || !ok {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS with %s over %T: %w", address, conn, err)
	}
	m := k.current.Load()
	secured := socket.Client(plain, &tls.Config{
		MinVersion: tls.VersionTLS12, RootCAs: m.pool, ServerName: host,
		// crypto/tls would omit a certificate from a CA that the server does not list. Always sending it lets the other
		// node report what is wrong with it.
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &m.cert, nil },
	})
	err = secured.HandshakeContext(ctx)
	if err == nil {
		return secured, nil
	}
	_ = conn.Close()
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if isNoTLS(err) {
		if mode == Prefer {
			return tcp(ctx, address)
		}
		return nil, errNoTLS
	}
	return nil, Explain(err)
}
