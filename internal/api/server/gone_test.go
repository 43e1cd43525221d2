package server_test

import (
	"context"
	"errors"
	"io"
	"net"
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

// TestHalfClosedClientGetsTheRepliesSoFar has a pipeline whose rest is dropped, because its client seems to have gone.
func TestHalfClosedClientGetsTheRepliesSoFar(t *testing.T) {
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
	if err := errors.Join(err, conn.CloseWrite()); err != nil {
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
	if got, err := io.ReadAll(conn); err != nil || string(got) != "+OK\r\n+PONG\r\n" {
		t.Errorf("got %q, %v; want the replies of the first two commands", got, err)
	}
}
