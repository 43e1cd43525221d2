package discovery

import (
	"context"
	"crypto/tls"
	"net"
	"strings"

	"github.com/katakv/katakv/internal/placement"
)

// In returns the address of this port among a node's addresses.
func (p Port) In(node placement.Addresses) string {
	switch p {
	case Cluster:
		return node.Cluster
	case Plain:
		return node.Plain
	default:
		return node.HTTP
	}
}

// Dial connects to HOST:PORT, with TLS unless config is nil, or to the absolute path of a Unix socket, which has none.
func Dial(ctx context.Context, address string, config *tls.Config) (net.Conn, error) {
	switch {
	case strings.HasPrefix(address, "/"):
		return new(net.Dialer).DialContext(ctx, "unix", address)
	case config != nil:
		return (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}
