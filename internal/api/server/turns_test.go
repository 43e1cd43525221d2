package server_test

import (
	"context"
	"errors"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/testbed/require"
)

// crowd connections leave about 370 KiB of crowdedBytes: three turns, or 16 blocked clients.
const crowd, crowdedBytes = 40, 1 << 20

// startCrowded returns a node with crowd connections, and one more.
func startCrowded(t *testing.T, change func(*server.Config, *fakeBackend)) (fakeNode, []*testClient, *testClient) {
	t.Helper()
	n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
		config.Memory = account.New(account.Limits{Total: crowdedBytes})
		change(config, b)
	})
	var clients []*testClient
	for range crowd + 1 {
		c := connect(t, n.address())
		c.do("PING")
		clients = append(clients, c)
	}
	return n, clients[:crowd], clients[crowd]
}

func TestCrowdedConnectionsTakeTurns(t *testing.T) {
	const turns = 3
	var running atomic.Int64
	release := make(chan struct{})
	n, clients, other := startCrowded(t, func(_ *server.Config, b *fakeBackend) {
		b.before = func(context.Context, int) {
			running.Add(1)
			<-release
		}
	})
	set := encode("SET", "k", strings.Repeat("v", 500))
	want := n.Metrics().ReceivedBytes + int64(crowd*len(set))
	for _, c := range clients {
		c.send(set)
	}
	for n.Metrics().ReceivedBytes < want || running.Load() < turns {
		runtime.Gosched()
	}
	if got := other.do("PING"); got != "+PONG" || running.Load() != turns {
		t.Errorf("got %s, with %d commands in progress", got, running.Load())
	}
	close(release)
	for _, c := range clients {
		c.wantNext("+OK")
	}
}

func TestBlockedClientsOfACrowdedNodeLeaveRoom(t *testing.T) {
	const room = 16
	blocked, release := make(chan struct{}, crowd), make(chan struct{})
	_, clients, other := startCrowded(t, func(_ *server.Config, b *fakeBackend) {
		b.written = func(op *command.Operation) {
			if op.Wait != nil && op.Wait.Timeout == 0 {
				blocked <- struct{}{}
				<-release
			}
		}
	})
	defer close(release)
	for _, c := range clients[:room] {
		c.send(encode("BLPOP", "k", "0"))
		<-blocked
	}
	late := clients[room]
	if got := late.do("BLPOP", "k", "0"); !strings.HasPrefix(got, "-TRYAGAIN this node has no memory for more blocked") {
		t.Errorf("got %s", got)
	}
	other.do("RPUSH", "filled", "element")
	if got := late.do("BLPOP", "filled", "0"); got != `["filled" "element"]` {
		t.Errorf("a command that need not wait got %s", got)
	}
}

// Those clients may have sent their writes to another node.
func TestClientsThatLeaveTheQueueWriteNothing(t *testing.T) {
	const turns = 3
	var seconds, writes atomic.Int64
	release := make(chan struct{})
	n, clients, _ := startCrowded(t, func(config *server.Config, b *fakeBackend) {
		addSecondNode(config, b)
		config.Now = func() time.Time { return time.Unix(seconds.Add(1), 0) } // every wait is long
		b.before = func(context.Context, int) {
			writes.Add(1)
			<-release
		}
	})
	set := encode("SET", "k", strings.Repeat("v", 500))
	want := n.Metrics().ReceivedBytes + int64(crowd*len(set))
	for i, c := range clients {
		c.send(set)
		_ = c.conn.(*net.TCPConn).CloseWrite()
		for writes.Load() < int64(min(i+1, turns)) { // the first ones take all turns
			runtime.Gosched()
		}
	}
	for n.Metrics().ReceivedBytes < want {
		runtime.Gosched()
	}
	close(release)
	var executed int64
	for _, c := range clients {
		switch got := c.next(); {
		case got == "+OK":
			executed++
		case !strings.Contains(got, "were not executed"):
			t.Errorf("got %s", got)
		}
	}
	if executed > crowd/2 || writes.Load() != executed {
		t.Errorf("%d writes were executed, and %d acknowledged", writes.Load(), executed)
	}
}

// Otherwise no connection of a full node would end before the queue has advanced once for each of its reads.
func TestClosedClientFinishesInOneTurn(t *testing.T) {
	const turns, writes = 3, 50
	var waiting atomic.Int64
	closed, release := make(chan struct{}), make(chan struct{})
	n, clients, _ := startCrowded(t, func(_ *server.Config, b *fakeBackend) {
		b.written = func(op *command.Operation) {
			switch string(op.Key(0)) {
			case "closing":
				waiting.Add(1)
				<-closed
			case "held":
				waiting.Add(1)
				<-release
			}
		}
	})
	defer close(release)
	value := strings.Repeat("v", 500)
	closing := clients[0]
	closing.send(encode("SET", "closing", value) + encode("GET", "closing") +
		strings.Repeat(encode("SET", "k", value), writes))
	for waiting.Load() == 0 {
		runtime.Gosched()
	}
	for _, c := range clients[1:] {
		c.send(encode("SET", "held", value))
	}
	for waiting.Load() < turns {
		runtime.Gosched()
	}
	_ = closing.conn.(*net.TCPConn).SetLinger(0) // a reset, so that the first reply is lost already
	_ = closing.conn.Close()
	close(closed)
	require.Eventually(t, time.Minute, func() error {
		if n.Connections() > crowd {
			return errors.New("the closed connection waits behind the others")
		}
		return nil
	})
}
