package transport

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/raft/wire"
)

// sharedName makes every name resolve to 127.0.0.1 and 127.0.0.2. Its dialer leads to first, as a connection by name
// does, unless the second address is chosen.
func sharedName(t *testing.T, first, second string) DialFunc {
	ips := []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2")}
	before := lookupHost
	t.Cleanup(func() { lookupHost = before })
	lookupHost = func(context.Context, string, string) ([]netip.Addr, error) { return []netip.Addr{ips[1], ips[0]}, nil }
	return func(ctx context.Context, _ string) (net.Conn, error) {
		if ctx.Value(chosenIP{}) == ips[1] {
			return new(net.Dialer).DialContext(ctx, "tcp", second)
		}
		return new(net.Dialer).DialContext(ctx, "tcp", first)
	}
}

type withStatus struct{ Handler }

func (withStatus) Admin(wire.Message) wire.Message { return &wire.NodeStatus{} }

func TestAllAddressesOfANameAreTried(t *testing.T) {
	const name = "redis-2.invalid:7100"
	where := &addresses{}
	stranger := startNode(t, 2, &addresses{}, func(cfg *Config) {
		cfg.Identity.Cluster++
		cfg.Handler = withStatus{cfg.Handler}
	})
	b := startNode(t, 2, where, func(cfg *Config) { cfg.Handler = withStatus{cfg.Handler} })
	where.set(2, name)
	dial := sharedName(t, stranger.address, b.address)
	a := startNode(t, 1, where, func(cfg *Config) { cfg.Dial = dial })

	a.Send(2, &wire.MapRequest{})
	a.await(t, "up", wire.ClassControl)
	a.send(t, 2, &wire.MapRequest{})
	b.await(t, "message", wire.ClassControl)
	if who, err := (Client{Dial: dial}).CheckAdmission(t.Context(), name, a.Identity()); err != nil || who != b.Identity() {
		t.Errorf("the admission: got %+v, %v, want %+v", who, err, b.Identity())
	}
	if found, err := (Client{Dial: dial}).AskStatuses(t.Context(), name); err != nil || len(found.Statuses) != 2 {
		t.Errorf("got %+v, %v, want two statuses", found, err)
	}

	b.Stop()
	_, err := (Client{Dial: dial}).CheckAdmission(t.Context(), name, a.Identity())
	if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "the name has 2 addresses; at 127.0.0.1: ") {
		t.Errorf("without the peer: got %v", err)
	}
}
