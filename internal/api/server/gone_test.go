package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/api/server/control"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/testbed/require"
)

// watchingBackend hands over who waits for each batch.
type watchingBackend struct {
	*fakeBackend
	clients chan router.Client
	goOn    chan struct{}
}

func (b *watchingBackend) Run(ctx context.Context, batch router.Batch) {
	b.clients <- batch.Client
	<-b.goOn
	b.fakeBackend.Run(ctx, batch)
}

func TestClientsThatCloseHaveGone(t *testing.T) {
	b := &watchingBackend{clients: make(chan router.Client, 2), goOn: make(chan struct{})}
	n := startNode(t, router.Forward, func(config *server.Config, fake *fakeBackend) {
		b.fakeBackend, config.Backend = fake, b
	})
	conn := dial(t, n.address())
	if _, err := conn.Write([]byte(encode("INCR", "k"))); err != nil {
		t.Fatal(err)
	}
	client := <-b.clients
	defer close(b.goOn)
	if client.Gone() {
		t.Error("it has gone while it waits")
	}
	if _, err := conn.Write([]byte(encode("INCR", "k"))); err != nil { // nobody reads that
		t.Fatal(err)
	}
	if err := conn.Close(); err != nil {
		t.Fatal(err)
	}
	require.Eventually(t, time.Minute, func() error {
		if !client.Gone() {
			return errors.New("it has not gone although its connection is closed")
		}
		return nil
	})
}

func TestPipelineOfAHalfClosedClientRunsToItsEnd(t *testing.T) {
	conn, _, _ := stallPipeline(t, 2, (*net.TCPConn).CloseWrite)
	if got, err := io.ReadAll(conn); err != nil || string(got) != "+OK\r\n"+encode("1", "0")+"+OK\r\n" {
		t.Errorf("got %q, %v; want all three replies", got, err)
	}
}

// The client may have sent the rest to another node.
func TestStalledPipelineOfAClosedClientIsDropped(t *testing.T) {
	_, b, address := stallPipeline(t, 2, (*net.TCPConn).Close)
	awaitNoOtherClient(t, address)
	if len(b.clients) > 0 {
		t.Error("the last write was executed")
	}
}

func TestStalledPipelineOfAClosedClientRunsOnTheOnlyNode(t *testing.T) {
	_, b, address := stallPipeline(t, 1, (*net.TCPConn).Close)
	awaitNoOtherClient(t, address)
	if len(b.clients) == 0 {
		t.Error("the last write was dropped")
	}
}

func awaitNoOtherClient(t *testing.T, address string) {
	t.Helper()
	require.Eventually(t, time.Minute, func() error {
		conn := dial(t, address)
		defer conn.Close()
		_, _ = io.WriteString(conn, encode("CLIENT", "LIST")+encode("QUIT"))
		if list, _ := io.ReadAll(conn); strings.Count(string(list), " addr=") != 1 {
			return fmt.Errorf("the clients are %q", list)
		}
		return nil
	})
}

// stallPipeline sends two writes in separate batches to one of some nodes, and ends the connection. The first write
// takes a second.
func stallPipeline(t *testing.T, nodes int, end func(*net.TCPConn) error) (_ *net.TCPConn, _ *watchingBackend, address string) {
	b := &watchingBackend{clients: make(chan router.Client, 2), goOn: make(chan struct{})}
	var seconds atomic.Int64
	n := startNode(t, router.Forward, func(config *server.Config, fake *fakeBackend) {
		b.fakeBackend, config.Backend = fake, b
		if nodes > 1 {
			addSecondNode(config, fake)
		}
		config.Now = func() time.Time { return time.Unix(seconds.Load(), 0) }
	})
	conn, ok := dial(t, n.address()).(*net.TCPConn)
	if !ok {
		t.Fatal("the connection is not over TCP")
	}
	_, err := io.WriteString(conn, encode("SET", "k", "1")+encode("TIME")+encode("SET", "k", "2"))
	if err := errors.Join(err, end(conn)); err != nil {
		t.Fatal(err)
	}
	client := <-b.clients
	require.Eventually(t, time.Minute, func() error {
		if !client.Gone() {
			return errors.New("the server has not seen the end of the input")
		}
		return nil
	})
	seconds.Add(1)
	close(b.goOn)
	return conn, b, n.address()
}

func (b *watchingBackend) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	return runLater(ctx, b, *batch, done)
}

// addSecondNode puts a node into the map to which clients could send their commands again.
func addSecondNode(config *server.Config, fake *fakeBackend) {
	fake.topo = router.NewTopology(1, fakeMap([]string{config.Listener.Addr().String(), "127.0.0.1:1"}, 8), noLeader)
}

// startWithStoppedClocks starts a node on which no command becomes stale, however slow the machine is.
func startWithStoppedClocks(t *testing.T, change func(*server.Config, *fakeBackend)) fakeNode {
	return startNode(t, router.Forward, func(config *server.Config, fake *fakeBackend) {
		config.Now = func() time.Time { return time.Unix(1, 0) }
		config.Monotonic = func() time.Duration { return time.Second }
		if change != nil {
			change(config, fake)
		}
	})
}

// awaitClients waits until CLIENT LIST has the text so many times.
func awaitClients(t *testing.T, c *testClient, text string, want int) {
	t.Helper()
	require.Eventually(t, time.Minute, func() error {
		if list := c.do("CLIENT", "LIST"); strings.Count(list, text) != want {
			return fmt.Errorf("the clients are %s", list)
		}
		return nil
	})
}

func TestPipelineRunsAlthoughItsRepliesAreLost(t *testing.T) {
	const writes = 20
	for name, before := range map[string]string{"plain": "PING", "with a message queue": subscribeOnce} {
		t.Run(name, func(t *testing.T) {
			closed := make(chan struct{})
			n := startWithStoppedClocks(t, func(config *server.Config, fake *fakeBackend) {
				config.Backend = &delayingBackend{fake, "counter", closed}
				addSecondNode(config, fake)
			})
			c, observer := connect(t, n.address()), connect(t, n.address())
			observer.do("SET", "large", strings.Repeat("x", 2*control.FlushBytes))
			c.doAll(before)
			c.send(strings.Repeat(encode("INCR", "counter")+encode("GET", "large")+encode("TIME"), writes))
			_ = c.conn.Close()
			close(closed)
			awaitClients(t, observer, " addr=", 1)
			runSteps(t, observer, []step{{"INCRBY counter 0", fmt.Sprint(":", writes)}})
		})
	}
}

// A pipeline that makes steady progress is not stale, however long it takes.
func TestLongPipelineOfAClosedClientRuns(t *testing.T) {
	const writes = 20
	for name, between := range map[string]string{"in many batches": encode("TIME"), "in one batch": ""} {
		t.Run(name, func(t *testing.T) {
			b := &steadyBackend{closed: make(chan struct{})}
			n := startWithStoppedClocks(t, func(config *server.Config, fake *fakeBackend) {
				b.fakeBackend, config.Backend = fake, b
				addSecondNode(config, fake)
				config.Now = func() time.Time { return time.Unix(1, b.elapsed.Load()) }
			})
			c, observer := connect(t, n.address()), connect(t, n.address())
			observer.do("SET", "large", strings.Repeat("x", 2*control.FlushBytes))
			c.do("PING")
			pipeline := strings.Repeat(encode("INCR", "counter")+encode("GET", "large")+between, writes)
			c.send(pipeline + encode("TIME") + encode("INCR", "counter"))
			_ = c.conn.Close()
			close(b.closed)
			awaitClients(t, observer, " addr=", 1)
			runSteps(t, observer, []step{{"INCRBY counter 0", fmt.Sprint(":", writes+1)}})
		})
	}
}

// steadyBackend executes each INCR in a step of its own, which takes half of [router.StaleTime].
type steadyBackend struct {
	*fakeBackend
	closed  chan struct{}
	elapsed atomic.Int64
}

func (b *steadyBackend) Run(ctx context.Context, batch router.Batch) {
	steps := 0
	for _, call := range batch.Calls {
		if !strings.EqualFold(call.Operation.Spec.Name, "incr") {
			continue
		}
		<-b.closed
		if steps > 0 {
			batch.ReportProgress()
		}
		steps++
		b.elapsed.Add(int64(router.StaleTime / 2))
	}
	b.fakeBackend.Run(ctx, batch)
}

func (b *steadyBackend) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	return runLater(ctx, b, *batch, done)
}

// delayingBackend holds back the batches that begin with a key, until a channel is closed.
type delayingBackend struct {
	*fakeBackend
	key   string
	until chan struct{}
}

func (b *delayingBackend) Run(ctx context.Context, batch router.Batch) {
	if op := &batch.Calls[0].Operation; op.NumKeys() > 0 && string(op.Key(0)) == b.key {
		<-b.until
	}
	b.fakeBackend.Run(ctx, batch)
}

func TestBriefPauseDropsNoCommandOfAClosedClient(t *testing.T) {
	n := startWithStoppedClocks(t, nil)
	c, observer := connect(t, n.address()), connect(t, n.address())
	observer.do("CLIENT", "PAUSE", "100000", "WRITE")
	c.send(encode("INCR", "counter"))
	_ = c.conn.Close()
	awaitClients(t, observer, " flags=b ", 1)
	observer.do("CLIENT", "UNPAUSE")
	awaitClients(t, observer, " addr=", 1)
	runSteps(t, observer, []step{{"INCRBY counter 0", ":1"}})
}

// No reply follows these inputs, so no failed write shows the reset.
func TestResetBehindInputEndsTheConnection(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	observer := connect(t, n.address())
	for _, input := range []string{"*2\r\n$3\r\nGE", "\r\n", "*0\r\n", "CLIENT REPLY OFF\r\nGET k\r\n"} {
		for range 20 {
			c := connect(t, n.address())
			c.do("PING")
			tcp, _ := c.conn.(*net.TCPConn)
			_ = tcp.SetLinger(0)
			c.send(input)
			_ = tcp.Close()
		}
	}
	awaitClients(t, observer, " addr=", 1)
}

func TestReadsAreSkippedOnceRepliesAreLost(t *testing.T) {
	const batches = 100
	var executed atomic.Int64
	closed := make(chan struct{})
	n := startWithStoppedClocks(t, func(_ *server.Config, fake *fakeBackend) {
		fake.before = func(context.Context, int) {
			if executed.Add(1) > 1 { // all but the SET
				<-closed
			}
		}
	})
	c, observer := connect(t, n.address()), connect(t, n.address())
	observer.do("SET", "large", strings.Repeat("x", 2*control.FlushBytes))
	c.do("PING")
	c.send(strings.Repeat(encode("GET", "large")+encode("TIME"), batches))
	_ = c.conn.Close()
	close(closed)
	awaitClients(t, observer, " addr=", 1)
	if executed.Load() > batches/2 {
		t.Errorf("%d of %d reads were executed", executed.Load(), batches)
	}
}
