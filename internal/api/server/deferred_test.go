package server_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
)

// batchCounter counts batches, and fails their writes from that of the key "lost" on.
type batchCounter struct {
	*fakeBackend
	batches, published atomic.Int32
	// early is set if a message has preceded a batch.
	early atomic.Bool
}

func (b *batchCounter) Publish(kind channels.Kind, channel, data []byte) int {
	b.published.Add(1)
	return b.fakeBackend.Publish(kind, channel, data)
}

func (b *batchCounter) Run(ctx context.Context, batch router.Batch) {
	b.batches.Add(1)
	b.fakeBackend.Run(ctx, batch)
	b.early.Store(b.published.Load() > 0)
	if i := slices.IndexFunc(batch.Calls, func(c router.Call) bool { return string(c.Operation.Args[1]) == "lost" }); i >= 0 {
		batch.Calls = batch.Calls[i:]
		batch.Refuse(katakv.Errorf(katakv.CodeUnknown, "lost"))
	}
}

func TestCommandsBetweenWritesShareTheirBatch(t *testing.T) {
	const script = "EVAL redis.call('publish','news',2) 1 a"
	for _, tt := range []struct{ pipeline, replies, messages string }{
		{"SET a 1; PUBLISH news 1; SET b 1; PUBLISH news 2", "+OK :1 +OK :1", "12"},
		{"SET a 1; PUBLISH news 1; " + script + "; PUBLISH news 3; INCR a", "+OK :1 nil :1 :2", "123"},
		{"MULTI; INCR a; PUBLISH news 1; EXEC; " + script, "+OK +QUEUED +QUEUED [:1 :1] nil", "12"},
		{"INCR a; SELECT 1; INCR a; SELECT 99; INCR a; SELECT 0; INCR a", ":1 +OK :1 -ERR DB index is out of range :2 +OK :2", ""},
		{"INCR a; PING; ECHO x; WAIT 0 0; INCR a", `:1 +PONG "x" :1 :2`, ""},
		{
			"SET a 1; PUBLISH news 1; SET lost 1; PUBLISH news 2; PING; PING",
			"+OK :1 -UNKNOWN lost -" + pipeline.ErrSkipped.Error() + " +PONG +PONG", "1",
		},
	} {
		var backend batchCounter
		n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
			backend.fakeBackend, config.Backend = b, &backend
		})
		subscriber := connect(t, n.address())
		subscriber.do("SUBSCRIBE", "news")
		got := connect(t, n.address()).doAll(tt.pipeline)
		if got != tt.replies || backend.batches.Load() != 1 || backend.early.Load() {
			t.Errorf("%s: got %s in %d batches (early message: %v), want %s in one", tt.pipeline, got,
				backend.batches.Load(), backend.early.Load(), tt.replies)
		}
		run(t, n.address(), "PUBLISH news . => :1")
		for _, want := range tt.messages + "." {
			if got := subscriber.next(); !strings.HasSuffix(got, string(want)+`"]`) {
				t.Fatalf("%s: got %s, want the message %c", tt.pipeline, got, want)
			}
		}
	}
}
