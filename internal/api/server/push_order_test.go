package server_test

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/router"
)

// pushingBackend publishes a message while it executes a batch, as another client could.
type pushingBackend struct{ *fakeBackend }

func (b pushingBackend) Run(ctx context.Context, batch router.Batch) {
	b.fakeBackend.Run(ctx, batch)
	b.Publish(channels.Channel, []byte("c"), []byte("m"))
}

func (b pushingBackend) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	return runLater(ctx, b, *batch, done)
}

// A push must be in the protocol of the replies around it, and must not follow the end of its subscription.
func TestPushesAroundChangesOfTheConnection(t *testing.T) {
	const (
		message3, message2 = ">3\r\n$7\r\nmessage", "*3\r\n$7\r\nmessage"
		hello3, hello2     = "proto\r\n:3", "proto\r\n:2"
		invalidation       = ">2\r\n$10\r\ninvalidate"
		// Tracking that begins in a transaction invalidates what the transaction reads.
		invalidate = "MULTI; CLIENT TRACKING ON; GET k; "
	)
	for _, tt := range []struct {
		before, pipeline string
		inOrder          []string
		never            string
	}{
		{"HELLO 3", invalidate + "EXEC; RESET", []string{invalidation, "+RESET"}, message3},
		{"HELLO 3", invalidate + "EXEC; HELLO 2", []string{invalidation, hello2}, message3},
		{"HELLO 3", invalidate + "HELLO 2; EXEC", []string{hello2}, invalidation},
		{"PING", "HELLO 3; " + invalidate + "EXEC", []string{hello3, invalidation}, message3},
		{"HELLO 3", "SUBSCRIBE c; GET k; RESET", []string{message3, "+RESET"}, message2},
		{"HELLO 3", "SUBSCRIBE c; GET k; HELLO 2", []string{message3, hello2}, message2},
		{"HELLO 3", "SUBSCRIBE c; GET k; UNSUBSCRIBE c", []string{message3, "unsubscribe"}, message2},
		{"HELLO 3; SUBSCRIBE c", "MULTI; PUBLISH c m; HELLO 2; EXEC", []string{hello2, message2}, message3},
		{"PING", "MULTI; SUBSCRIBE c; PUBLISH c m; HELLO 3; EXEC", []string{hello3, message3}, message2},
		{subscribeOnce, "HELLO 3; SUBSCRIBE c; GET k", []string{hello3, message3}, message2},
	} {
		t.Run(tt.pipeline, func(t *testing.T) {
			n := startNode(t, router.Forward, func(config *server.Config, fake *fakeBackend) {
				fake.topo.Map.FeatureLevel = katakv.MaxFeatureLevel
				if strings.HasPrefix(tt.pipeline, "SUBSCRIBE") || strings.HasPrefix(tt.pipeline, "HELLO") {
					config.Backend = pushingBackend{fake}
				}
			})
			c := connect(t, n.address())
			c.doAll(tt.before)
			c.send(strings.ReplaceAll(tt.pipeline, "; ", "\r\n") + "\r\nQUIT\r\n")
			output, err := io.ReadAll(c.conn)
			if err != nil || strings.Contains(string(output), tt.never) {
				t.Fatalf("got %q, %v; want no %q", output, err, tt.never)
			}
			rest, found := string(output), false
			for _, want := range tt.inOrder {
				_, rest, found = strings.Cut(rest, want)
				if !found {
					t.Fatalf("got %q; want %q in this order", output, tt.inOrder)
				}
			}
		})
	}
}
