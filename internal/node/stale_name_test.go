package node_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/node"
	"github.com/katakv/katakv/internal/raft/transport"
	"github.com/katakv/katakv/internal/testbed/require"
)

// startNamed restarts the third node on an IP address and a port, with a host name as its advertised address. Its
// connections come from the address source. It returns the port.
func (c *cluster) startNamed(ip, port, source string) string {
	c.t.Helper()
	c.nodes[2].Stop()
	l, err := net.Listen("tcp", net.JoinHostPort(ip, port))
	if err != nil {
		c.t.Skip(err) // macOS has only 127.0.0.1
	}
	_, port, _ = net.SplitHostPort(l.Addr().String())
	cfg := &c.cfgs[2]
	cfg.Listener, cfg.Advertised.Peer, cfg.Advertised.Cluster = l, "third.invalid:"+port, "third.invalid:1"
	cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
		return d.DialContext(ctx, "tcp", address)
	}
	if c.nodes[2], err = node.Open(*cfg); err != nil {
		c.t.Fatal(err)
	}
	c.nodes[2].Start()
	return port
}

// TestNewAddressBehindAStaleName: the peers' resolvers return 127.0.0.2 for the third node, wherever it runs.
func TestNewAddressBehindAStaleName(t *testing.T) {
	c := newCluster(t)
	c.bootstrap()
	for i := range 2 {
		c.cfgs[i].Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return transport.DialTCP(ctx, strings.Replace(address, "third.invalid", "127.0.0.2", 1))
		}
	}
	c.restart()
	port := c.startNamed("127.0.0.2", "0", "127.0.0.2")
	c.awaitAddresses(0, 1, 2)
	require.Eventually(t, patience, func() error {
		if missing, _ := c.nodes[2].Directory.Unheard(); len(missing) > 0 { // they must see the first address
			return fmt.Errorf("%v do not answer", missing)
		}
		return nil
	})

	c.startNamed("127.0.0.3", port, "127.0.0.3")
	require.Eventually(t, patience, func() error {
		avoided := c.nodes[0].Health().Readdressed
		if !slices.Contains(avoided, c.nodes[2].Topology().Self) {
			return fmt.Errorf("clients are kept away from %v", avoided)
		}
		return nil
	})

	failed := make(chan error, 1)
	failed <- errors.New("the node fails while its shutdown waits")
	if err := c.nodes[0].Steering.AwaitFreshNames(0, failed); err != nil {
		t.Errorf("a shutdown waits although it must not: %v", err)
	}
	if c.nodes[0].Steering.AwaitFreshNames(time.Hour, failed) == nil {
		t.Error("a shutdown does not wait for DNS caches")
	}
	c.awaitReady(2)
	c.write(2, "a", 20)

	// Behind NAT, the peers cannot connect back.
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	c.cfgs[2].Logger = slog.New(slog.NewTextHandler(log, nil))
	c.startNamed("127.0.0.4", port, "127.0.0.5")
	require.Eventually(t, patience, func() error {
		if peers := c.nodes[2].PeerStatuses(); !peers[0].Connected {
			return fmt.Errorf("got %+v", peers)
		}
		return nil
	})
	c.nodes[2].WarnOfOutage(errors.New("no leaders"))
	logged, err := os.ReadFile(log.Name())
	if text := string(logged); err != nil || !strings.Contains(text, "DNS caches") || strings.Contains(text, "--join") {
		t.Errorf("got %s, %v", logged, err)
	}
}
