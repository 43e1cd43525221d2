package client

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/katakv/katakv/internal/testbed/memnet"
)

// DialInMemory lets clients reach the listeners of package memnet. Call it before the first test.
func DialInMemory() {
	openSocket = func(ctx context.Context, timeout time.Duration, addr string, config *tls.Config) (net.Conn, error) {
		if memnet.Owns(addr) {
			if timeout > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, timeout)
				defer cancel()
			}
			return memnet.Dial(ctx, "tcp", addr)
		}
		return connect(ctx, timeout, addr, config)
	}
}
