package survivor

import (
	"net"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/ops/recovery"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/transport"
)

// TestNodeWithTLSIsNotSilent gives up a node that runs and hears only who has a certificate.
func TestNodeWithTLSIsNotSilent(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_, _ = conn.Read(make([]byte, 1000))
			_, _ = conn.Write([]byte(transport.NeedsTLS))
			_ = conn.Close()
		}
	}()
	plan := &recovery.Plan{GivenUp: []placement.Node{{ID: 2, Addresses: placement.Addresses{Peer: listener.Addr().String()}}}}
	if err := CheckStopped(t.Context(), transport.DialTCP, plan); err == nil || !strings.Contains(err.Error(), "--tls-cert") {
		t.Errorf("got %v", err)
	}
}
