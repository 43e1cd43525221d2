package server_test

import (
	"context"
	"errors"
	"net"
	"runtime"
	"slices"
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

// crowd connections leave about 370 KiB of crowdedBytes: three turns, or room blocked clients.
const crowd, crowdedBytes, room = 40, 1 << 20, 26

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
	blocked, release := make(chan struct{}, crowd), make(chan struct{})
	n, clients, other := startCrowded(t, func(_ *server.Config, b *fakeBackend) {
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
	if got := connect(t, n.address()).do("PING"); got != "+PONG" {
		t.Errorf("a new client got %s", got)
	}
}

func TestBlockedCommandReservesForItsKeys(t *testing.T) {
	n := startNode(t, router.Forward, func(config *server.Config, _ *fakeBackend) {
		config.Memory = account.New(account.Limits{Total: crowdedBytes})
	})
	// The command fits into the account, but would leave less than a tenth.
	words := slices.Concat([]string{"BLPOP"}, slices.Repeat([]string{"k"}, 4200), []string{"0"})
	got := connect(t, n.address()).do(words...)
	if !strings.HasPrefix(got, "-TRYAGAIN this node has no memory for more blocked") {
		t.Errorf("got %.100s", got)
	}
}

func TestTransactionReservesBeforeItRuns(t *testing.T) {
	const commands, leastBytes = 1000, 400
	for name, after := range map[string]string{"alone": "", "in a pipeline": encode("PING")} {
		t.Run(name, func(t *testing.T) {
			memory := account.New(account.Limits{})
			var reserved atomic.Int64
			n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
				config.Memory = memory
				b.before = func(context.Context, int) { reserved.Store(int64(memory.Input.Used())) }
			})
			c, size := connect(t, n.address()), commands
			if after != "" {
				size = commands / 10 // it arrives in one read
			}
			c.send(encode("MULTI") + strings.Repeat(encode("INCR", "k"), size) + encode("EXEC") + after)
			for range size + 2 {
				c.next()
			}
			if reserved.Load() < int64(size*leastBytes) {
				t.Errorf("%d commands have run with %d bytes", size, reserved.Load())
			}
		})
	}
}

// Each of the transactions needs more than the budget for input, and they have all turns while they wait for it.
func TestTransactionsOfACrowdedNodeDoNotDeadlock(t *testing.T) {
	const commands = 200
	_, clients, _ := startCrowded(t, func(config *server.Config, _ *fakeBackend) {
		config.Memory = account.New(account.Limits{Total: 2 * crowdedBytes, Input: 16 << 10})
	})
	for _, c := range clients {
		c.send(encode("MULTI") + strings.Repeat(encode("SET", "k", "v"), commands) + encode("EXEC"))
	}
	for _, c := range clients {
		for range commands + 1 {
			c.next()
		}
		if got := c.next(); !strings.HasPrefix(got, "[+OK") {
			t.Fatalf("got %.100s", got)
		}
	}
}

func TestHalfClosedClientGetsItsReadsAfterALongWait(t *testing.T) {
	const turns = 3
	var seconds, writes atomic.Int64
	release := make(chan struct{})
	n, clients, reader := startCrowded(t, func(config *server.Config, b *fakeBackend) {
		began := time.Now()
		config.Now = func() time.Time { return began.Add(time.Duration(seconds.Load()) * time.Second) }
		b.written = func(*command.Operation) {
			writes.Add(1)
			<-release
		}
	})
	long := strings.Repeat("v", 500)
	set, get := encode("SET", "k", long), encode("GET", long)
	want := n.Metrics().ReceivedBytes + int64(turns*len(set)+len(get))
	for _, c := range clients[:turns] {
		c.send(set)
	}
	for writes.Load() < turns {
		runtime.Gosched()
	}
	reader.send(get)
	_ = reader.conn.(*net.TCPConn).CloseWrite()
	for n.Metrics().ReceivedBytes < want {
		runtime.Gosched()
	}
	seconds.Add(10)
	close(release)
	if got := reader.next(); strings.HasPrefix(got, "-") {
		t.Errorf("got %s", got)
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

// The blocked clients leave no room for a further turn to be yielded.
func TestClientThatKeepsATurnMustRead(t *testing.T) {
	t.Parallel()
	blocked, release := make(chan struct{}, crowd), make(chan struct{})
	n, clients, deaf := startCrowded(t, func(config *server.Config, b *fakeBackend) {
		config.WriteTimeout = time.Hour
		b.written = func(op *command.Operation) {
			if op.Wait != nil {
				blocked <- struct{}{}
				<-release
			}
		}
	})
	defer close(release)
	for _, c := range clients[:room] {
		c.send(encode("BLPOP", "list", "0"))
		<-blocked
	}
	deaf.send(strings.Repeat(encode("COMMAND"), 200)) // long replies to so little input that it needs a turn
	require.Eventually(t, time.Minute, func() error {
		if n.Connections() > crowd {
			return errors.New("the client keeps its turn")
		}
		return nil
	})
}

func TestRefusedCommandIsDiscardedWithoutWaiting(t *testing.T) {
	const turns, limitBytes = 3, 64 << 10
	var running atomic.Int64
	release := make(chan struct{})
	n, clients, sender := startCrowded(t, func(config *server.Config, b *fakeBackend) {
		config.MaxCommandBytes = limitBytes
		b.before = func(context.Context, int) {
			running.Add(1)
			<-release
		}
	})
	defer close(release)
	large := encode("SET", "k", strings.Repeat("v", 10*limitBytes))
	const headBytes = 100
	want := n.Metrics().ReceivedBytes + headBytes
	sender.send(large[:headBytes])
	for n.Metrics().ReceivedBytes < want {
		runtime.Gosched()
	}
	for _, c := range clients {
		c.send(encode("SET", "k", strings.Repeat("v", 500)))
	}
	for running.Load() < turns {
		runtime.Gosched()
	}
	sender.send(large[headBytes:])
	if got := sender.next(); !strings.Contains(got, "over the limit") {
		t.Errorf("got %.100s", got)
	}
}
