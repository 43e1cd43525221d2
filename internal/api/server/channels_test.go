package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
)

func startPublishing(t *testing.T) fakeNode {
	t.Helper()
	return startNode(t, router.Forward, func(_ *server.Config, b *fakeBackend) { b.topo.Map.FeatureLevel = katakv.MinFeatureLevel })
}

func TestPublishAndSubscribe(t *testing.T) {
	n := startPublishing(t)
	a, b := connect(t, n.address()), connect(t, n.address())
	a.send(encode("SUBSCRIBE", "news", "more"))
	for _, want := range []string{`["subscribe" "news" :1]`, `["subscribe" "more" :2]`} {
		if got := a.next(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	runSteps(t, a, []step{
		{"PSUBSCRIBE n*", `["psubscribe" "n*" :3]`},
		{"SSUBSCRIBE news", `["ssubscribe" "news" :1]`},
		{"SLOWLOG RESET", "-ERR Can't execute 'slowlog|reset': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"},
		{"GET a", "-ERR Can't execute 'get': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context"},
		{"PING", `["pong" ""]`},
		{"PING x", `["pong" "x"]`},
	})
	runSteps(t, b, []step{
		{"PUBLISH news hello", ":2"},
		{"PUBLISH other x", ":0"},
		{"SPUBLISH news shard", ":1"},
		{"PUBSUB CHANNELS", `["more" "news"]`},
		{"PUBSUB CHANNELS m*", `["more"]`},
		{"PUBSUB NUMSUB news none", `["news" :1 "none" :0]`},
		{"PUBSUB NUMPAT", ":1"},
		{"PUBSUB SHARDCHANNELS", `["news"]`},
		{"CLIENT KILL TYPE pubsub ADDR 1.2.3.4:5", ":0"},
		{"UNSUBSCRIBE", `["unsubscribe" nil :0]`},
	})
	for _, want := range []string{`["message" "news" "hello"]`, `["pmessage" "n*" "news" "hello"]`, `["smessage" "news" "shard"]`} {
		if got := a.next(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	runSteps(t, a, []step{
		{"UNSUBSCRIBE news", `["unsubscribe" "news" :2]`},
		{"PUNSUBSCRIBE", `["punsubscribe" "n*" :1]`},
		{"SUNSUBSCRIBE", `["sunsubscribe" "news" :0]`},
		{"UNSUBSCRIBE", `["unsubscribe" "more" :0]`},
		{"GET a", "nil"},
		{"SUBSCRIBE x", `["subscribe" "x" :1]`},
		{"RESET", "+RESET"},
	})
	runSteps(t, b, []step{{"PUBLISH news x", ":0"}, {"PUBLISH x x", ":0"}, {"CLIENT KILL TYPE pubsub", ":0"}})
	runSteps(t, a, []step{{"SUBSCRIBE x", `["subscribe" "x" :1]`}})
	if got := b.do("CLIENT", "LIST", "TYPE", "pubsub"); strings.Count(got, "id=") != 1 || !strings.Contains(got, "sub=1") {
		t.Errorf("got %s", got)
	}
	runSteps(t, b, []step{{"CLIENT KILL TYPE pubsub", ":1"}})
}

// TestRepliesAmongMessages has a client of RESP3 execute commands while others publish: messages come in order, and none within a reply.
func TestRepliesAmongMessages(t *testing.T) {
	n := startPublishing(t)
	a, b := connect(t, n.address()), connect(t, n.address())
	a.do("HELLO", "3")
	a.do("SUBSCRIBE", "c")
	const messages = 2000
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range messages {
			b.do("PUBLISH", "c", fmt.Sprint(i))
		}
	}()
	seen, asked := 0, 0
	for seen < messages {
		if asked < 100 {
			a.send(encode("ECHO", "word"))
			asked++
		}
		switch got := a.next(); {
		case got == `"word"`:
		case strings.Contains(got, fmt.Sprintf("%q", fmt.Sprint(seen))):
			seen++
		default:
			t.Fatalf("got %s, want message %d", got, seen)
		}
	}
	<-done
}

// TestSubscriberThatDoesNotReadIsDropped publishes to one until its connection is closed.
func TestSubscriberThatDoesNotReadIsDropped(t *testing.T) {
	n := startPublishing(t)
	a, b := connect(t, n.address()), connect(t, n.address())
	a.do("SUBSCRIBE", "c")
	message := strings.Repeat("m", 1<<20)
	for range 100 {
		if b.do("PUBLISH", "c", message) == ":0" {
			return
		}
	}
	t.Error("100 MiB wait for a client that does not read")
}
