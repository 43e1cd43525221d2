package transport

import (
	"errors"
	"net"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
	"github.com/katakv/katakv/internal/raft/wire"
)

// greet sends a hello of another program and returns the answer.
func greet(t *testing.T, conn net.Conn, hello *wire.Hello) *wire.Hello {
	t.Helper()
	if _, err := conn.Write(append([]byte(wire.Magic), frame(t, hello)...)); err != nil {
		t.Fatal(err)
	}
	answer, err := readHandshake[*wire.Hello](conn)
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

// TestVersionsAreNegotiated lets a node meet programs that speak other versions than it does: as the one that is dialled, and
// as the one that dials.
func TestVersionsAreNegotiated(t *testing.T) {
	const own = wire.Version
	for _, c := range []struct {
		oldest, newest uint32
		want           string // of the refusal; empty: they speak with each other
	}{
		{own, own + 1, ""},
		{own - 1, own, ""},
		{own + 1, own + 2, "start the newer katakv in place of the older one"},
		{5, 5, "start the newer katakv in place of the older one"},
	} {
		other := &wire.Hello{Oldest: c.oldest, Version: c.newest, Cluster: testCluster, From: 2, To: 1}
		where := &addresses{}
		n := startNode(t, 1, where, nil)
		p := dialRaw(t, n.address)
		if answer := greet(t, p, other); !strings.Contains(answer.Error, c.want) || (answer.Error == "") != (c.want == "") {
			t.Errorf("versions %d to %d dial: got %q, want %q", c.oldest, c.newest, answer.Error, c.want)
		}
		if c.want == "" {
			p.write(frame(t, &wire.MapRequest{Epoch: 5}))
			n.await(t, "message", wire.ClassControl)
		}

		l := listen(t, "127.0.0.1:0")
		defer l.Close()
		where.set(2, l.Addr().String())
		n.Send(2, &wire.MapRequest{Epoch: 6})
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := readHandshake[*wire.Hello](conn); err != nil {
			t.Fatal(err)
		}
		answer := *other
		answer.To = 1
		if _, err := conn.Write(append([]byte(wire.Magic), frame(t, &answer)...)); err != nil {
			t.Fatal(err)
		}
		if c.want == "" {
			n.await(t, "up", wire.ClassControl)
			continue
		}
		n.await(t, "denied", 0)
		if n.log.count(c.want) == 0 {
			t.Errorf("versions %d to %d answer: got log %q", c.oldest, c.newest, n.log)
		}
	}
}

// TestLevelOfAnotherClusterIsTooHigh asks a node whose cluster needs a newer program than this one.
func TestLevelOfAnotherClusterIsTooHigh(t *testing.T) {
	n := startNode(t, 1, &addresses{}, func(cfg *Config) {
		cfg.MapVersion = func() (katakv.FeatureLevel, katakv.Epoch) { return katakv.MaxFeatureLevel + 1, 9 }
	})
	p := dialRaw(t, n.address)
	if answer := greet(t, p, &wire.Hello{Oldest: 6, Version: 6, Purpose: wire.PurposeAdmin}); answer.Epoch != 9 || answer.MaxFeatureLevel != katakv.MaxFeatureLevel {
		t.Errorf("got %+v", answer)
	}
	_, err := plainClient.Ask(t.Context(), n.address, &wire.NodeStatusRequest{})
	level, ok := errors.AsType[*placement.LevelError](err)
	if !ok || level.Cluster != testCluster || !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "start a newer katakv") {
		t.Errorf("got %v", err)
	}
}
