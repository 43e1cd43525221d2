package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/raft/wire"
	"github.com/katakv/katakv/internal/testbed/require"
)

// listenAt listens on a loopback address other than 127.0.0.1, which macOS lacks.
func listenAt(t *testing.T, ip, port string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort(ip, port))
	if err != nil {
		t.Skip(err)
	}
	return l
}

// startAt starts a boot of node 2 with a listener. Its connections come from the address source.
func startAt(t *testing.T, l net.Listener, source string, boot katakv.BootID, peer *testNode) *testNode {
	t.Helper()
	where := &addresses{}
	where.set(1, peer.address)
	n := startNode(t, 2, where, func(cfg *Config) {
		cfg.Identity.Boot, cfg.Listener = boot, l
		cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(source)}}
			return d.DialContext(ctx, "tcp", address)
		}
	})
	n.send(t, 1, &wire.MapRequest{})
	return n
}

// staleName is a resolver for node 1, by which the name of node 2 leads to 127.0.0.2.
type staleName struct {
	port                string
	expired             atomic.Bool  // the name does not resolve
	hinted, readdressed atomic.Int64 // attempts with a chosen address, and calls of Config.Readdressed
}

func (r *staleName) start(t *testing.T, l net.Listener) *testNode {
	_, r.port, _ = net.SplitHostPort(l.Addr().String())
	where := &addresses{}
	where.set(2, net.JoinHostPort("node-2.invalid", r.port))
	return startNode(t, 1, where, func(cfg *Config) {
		cfg.Dial, cfg.Readdressed = r.dial, func(katakv.NodeID) { r.readdressed.Add(1) }
	})
}

func (r *staleName) dial(ctx context.Context, _ string) (net.Conn, error) {
	if _, chosen := ctx.Value(chosenIP{}).(netip.Addr); chosen {
		r.hinted.Add(1)
	} else if r.expired.Load() {
		return nil, errors.New("no such host")
	}
	return DialTCP(ctx, net.JoinHostPort("127.0.0.2", r.port))
}

// The first start of node 2 leaves the connection to it open, as a host that has vanished does.
func TestNodeIsFoundAtTheAddressThatItConnectsFrom(t *testing.T) {
	var resolver staleName
	first := listenAt(t, "127.0.0.2", "0")
	a := resolver.start(t, first)
	old := startAt(t, first, "127.0.0.2", 1, a)
	a.await(t, "message", wire.ClassControl)
	a.send(t, 2, &wire.MapRequest{})
	old.await(t, "message", wire.ClassControl)
	old.where.set(1, "") // it connects no more

	resolver.expired.Store(true)
	moved := startAt(t, listenAt(t, "127.0.0.3", resolver.port), "127.0.0.3", 2, a)
	require.Eventually(t, failsafe, func() error {
		a.Send(2, &wire.MapRequest{})
		if stats := moved.Stats(); stats[0].Received == 0 {
			return errors.New("no message has arrived")
		}
		return nil
	})
	if got := resolver.readdressed.Load(); got != 1 {
		t.Errorf("the new address was reported %d times, want once", got)
	}
}

// Node 2 is behind a gateway whose own peer port leads to another node. That one gets no messages, and its refusal is
// not taken for that of node 2.
func TestSourceAddressOfAGatewayIsNotTrusted(t *testing.T) {
	var resolver staleName
	resolver.expired.Store(true)
	behind := listenAt(t, "127.0.0.2", "0")
	a := resolver.start(t, behind)
	gateway := listenAt(t, "127.0.0.3", resolver.port)
	other := startNode(t, 3, &addresses{}, func(cfg *Config) { cfg.Listener = gateway })
	b := startAt(t, behind, "127.0.0.3", 1, a)
	require.Eventually(t, failsafe, func() error {
		if resolver.hinted.Load() < 2 {
			return errors.New("no attempt at the gateway has ended")
		}
		return nil
	})
	for len(a.events) > 0 {
		if e := <-a.events; e.what == "up" || e.what == "denied" {
			t.Errorf("got %+v", e)
		}
	}

	resolver.expired.Store(false)
	a.send(t, 2, &wire.MapRequest{})
	b.await(t, "message", wire.ClassControl)
	if len(other.events) > 0 {
		t.Errorf("the other node got %+v", <-other.events)
	}
}

// endpoints is a connection of which only the addresses matter.
type endpoints struct {
	net.Conn
	remote, local string
}

func (e endpoints) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(e.remote)} }
func (e endpoints) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.ParseIP(e.local)} }

func TestLocalProxyIsNoSource(t *testing.T) {
	for conn, want := range map[endpoints]string{
		{remote: "10.0.0.2", local: "10.0.0.1"}:   "10.0.0.2",
		{remote: "fd00::2", local: "fd00::1"}:     "fd00::2",
		{remote: "127.0.0.6", local: "10.0.0.1"}:  "invalid IP",
		{remote: "127.0.0.1", local: "127.0.0.1"}: "invalid IP",
	} {
		if got := sourceIP(conn).String(); got != want {
			t.Errorf("%+v: got %s, want %s", conn, got, want)
		}
	}
}
