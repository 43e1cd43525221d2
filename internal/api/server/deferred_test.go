package server_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/channels"
	"github.com/katakv/katakv/internal/node/pipeline"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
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
		{"INCR a; CLIENT GETNAME; CLIENT SETNAME x; UNWATCH; CLIENT GETNAME; INCR a", `:1 nil +OK +OK "x" :2`, ""},
		{"INCR a; PUBSUB NUMSUB news; ACL WHOAMI; INCR a", `:1 ["news" :1] "default" :2`, ""},
		{"INCR a; MULTI; PING; INCR a; EXEC; INCR a", ":1 +OK +QUEUED +QUEUED [+PONG :2] :3", ""},
		{
			"MULTI; PUBLISH news 1; " + script + "; PUBLISH news 3; EXEC; MULTI; INCR b; " + script + "; EXEC",
			"+OK +QUEUED +QUEUED +QUEUED [:1 nil :1] +OK +QUEUED +QUEUED [:1 nil]", "1232",
		},
		{
			"SET a 1; PUBLISH news 1; SET lost 1; PUBLISH news 2; PING; PING",
			"+OK :1 -UNKNOWN lost -" + pipeline.ErrSkipped.Error() + " +PONG +PONG", "1",
		},
	} {
		var backend batchCounter
		n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
			withFollowers(config, b)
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

func TestNothingOvertakesAFailedWrite(t *testing.T) {
	var backend batchCounter
	n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
		backend.fakeBackend, config.Backend = b, &backend
		config.Now = func() time.Time { return time.Unix(2*int64(backend.batches.Load()), 0) } // batches are slow
	})
	c := connect(t, n.address())
	const slow = "TIME; GET a; TIME; SET a 1"
	manyReads := strings.Repeat(slow+"; ", 400) + slow // of the socket
	for _, rest := range []string{"MULTI; PUBLISH news 1; EXEC", slow, manyReads} {
		got := c.doAll("SET lost 1; " + rest)
		if !strings.HasSuffix(got, pipeline.ErrSkipped.Error()) || backend.published.Load() > 0 {
			t.Errorf("%.99s: got %.300s and %d messages", rest, got, backend.published.Load())
		}
		if got := c.doAll("SET a 1"); got != "+OK" {
			t.Errorf("after %.99s: got %s", rest, got)
		}
	}
}

func TestTransactionAfterAFailedWatch(t *testing.T) {
	c := connect(t, startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
		config.Backend = &batchCounter{fakeBackend: b}
	}).address())
	for _, tt := range []struct {
		before  string
		commits bool
	}{
		{"WATCH lost; GET a", false},
		{"WATCH lost; WATCH b", false},
		{"WATCH lost; WATCH lost", false},
		{"WATCH lost; UNWATCH", true},
		{"WATCH lost", true},
	} {
		if got := c.doAll(tt.before); !strings.HasPrefix(got, "-UNKNOWN") {
			t.Fatalf("%s: got %s", tt.before, got)
		}
		got := c.doAll("DEL a; MULTI; SET a 1; EXEC; EXISTS a")
		if strings.HasSuffix(got, ":1") != tt.commits || strings.Contains(got, "-") {
			t.Errorf("after %s: got %s", tt.before, got)
		}
	}
}

func TestPushClientsShareBatches(t *testing.T) {
	for _, tt := range []struct{ setup, pipeline, replies, tracked string }{
		{"SUBSCRIBE other", "INCR a; PUBLISH news 1; PING; INCR a", ":1 :0 +PONG :2", "--"},
		{"CLIENT TRACKING ON", "MULTI; INCR a; GET a; EXEC; PING; INCR a", `+OK +QUEUED +QUEUED [:1 "1"] +PONG :2`, "tt"},
		{
			"CLIENT TRACKING ON OPTIN", "INCR a; CLIENT CACHING YES; MULTI; PTTL a; GET a; EXEC; INCR a",
			`:1 +OK +OK +QUEUED +QUEUED [:-1 "1"] :2`, "-t-",
		},
		{
			"CLIENT TRACKING ON OPTIN", "INCR a; CLIENT CACHING YES; PING; GET a; CLIENT CACHING YES; CLIENT GETNAME; GET a",
			`:1 +OK +PONG "1" +OK nil "1"`, "--t",
		},
	} {
		var spy spyBackend
		n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
			spy.fakeBackend, config.Backend = b, &spy
		})
		c := connect(t, n.address())
		c.doAll("HELLO 3; " + tt.setup)
		got, tracked := c.doAll(tt.pipeline), ""
		for _, call := range spy.last.Load().Calls {
			tracked += map[bool]string{true: "t", false: "-"}[call.Tracked]
		}
		if got != tt.replies || tracked != tt.tracked {
			t.Errorf("%s: got %s from the calls %s, want %s from %s", tt.pipeline, got, tracked, tt.replies, tt.tracked)
		}
	}
}

// A new command that appears here must not depend on later commands of its pipeline, nor they on it. Otherwise its row
// needs [command.SpecEndsBatch].
func TestCommandsThatStayInBatches(t *testing.T) {
	want := strings.Fields(`acl|cat acl|genpass acl|whoami asking client|caching client|capa client|getname
		client|getredir client|id client|setname client|trackinginfo cluster|info cluster|keyslot cluster|links
		cluster|myid cluster|myshardid cluster|nodes cluster|shards cluster|slots command command|count command|docs
		command|getkeys command|getkeysandflags command|info command|list echo lolwut memory|purge ping publish
		pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub select spublish unwatch
		wait waitaof`)
	var got []string
	for _, parent := range command.All() {
		for _, s := range append([]*command.Spec{parent}, parent.Subcommands...) {
			if s.StaysInBatch() && !s.Container() && s.Name != "help" {
				got = append(got, s.FullName())
			}
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The scripts of transactions that share a cross-shard stage stay within their user's rules.
func TestJoinedScriptsKeepTheirRules(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c := run(t, n.address(), "ACL SETUSER u on nopass ~a ~b +@all => +OK\nAUTH u x => +OK")
	got := c.doAll("INCR a; MULTI; INCR b; EVAL redis.call('set','k',1) 1 a; EXEC; INCR b")
	if !strings.Contains(got, "ACL failure in script") || !strings.HasSuffix(got, ":2") {
		t.Errorf("got %s, want only the script to fail", got)
	}
}

func (b *batchCounter) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	return runLater(ctx, b, *batch, done)
}
