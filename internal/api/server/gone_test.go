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
	conn, _, _ := stallPipeline(t, (*net.TCPConn).CloseWrite)
	if got, err := io.ReadAll(conn); err != nil || string(got) != "+OK\r\n+PONG\r\n+OK\r\n" {
		t.Errorf("got %q, %v; want all three replies", got, err)
	}
}

// The client may have sent the rest to another node.
func TestStalledPipelineOfAClosedClientIsDropped(t *testing.T) {
	_, b, address := stallPipeline(t, (*net.TCPConn).Close)
	require.Eventually(t, time.Minute, func() error {
		conn := dial(t, address)
		defer conn.Close()
		_, _ = io.WriteString(conn, encode("CLIENT", "LIST")+encode("QUIT"))
		if list, _ := io.ReadAll(conn); strings.Count(string(list), " addr=") != 1 {
			return fmt.Errorf("the clients are %q", list)
		}
		return nil
	})
	if len(b.clients) > 0 {
		t.Error("the last write was executed")
	}
}

// stallPipeline sends two writes in separate batches, and ends the connection. The first one takes a second.
func stallPipeline(t *testing.T, end func(*net.TCPConn) error) (_ *net.TCPConn, _ *watchingBackend, address string) {
	b := &watchingBackend{clients: make(chan router.Client, 2), goOn: make(chan struct{})}
	var seconds atomic.Int64
	n := startNode(t, router.Forward, func(config *server.Config, fake *fakeBackend) {
		b.fakeBackend, config.Backend = fake, b
		config.Now = func() time.Time { return time.Unix(seconds.Load(), 0) }
	})
	conn, ok := dial(t, n.address()).(*net.TCPConn)
	if !ok {
		t.Fatal("the connection is not over TCP")
	}
	_, err := io.WriteString(conn, encode("SET", "k", "1")+encode("PING")+encode("SET", "k", "2"))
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
