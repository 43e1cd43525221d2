package server_test

import (
	"context"
	"errors"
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
