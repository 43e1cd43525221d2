package server_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
)

// TestLargeRepliesWaitForCapacity lets two clients ask for large values without reading them: each has half of the
// budget, though its replies take more than all of it. Those of a third are read once one of them has taken its own;
// small replies do not wait.
func TestLargeRepliesWaitForCapacity(t *testing.T) {
	const values, half = 20, 6 << 20 // far more values than the sockets hold
	large := strings.Repeat("x", 1<<20)
	for name, request := range map[string]struct {
		text    string
		replies int
	}{
		"a pipeline":     {strings.Repeat(encode("GET", "large"), values), values},
		"a waiting read": {encode(strings.Fields("XREAD BLOCK 0 STREAMS" + strings.Repeat(" s", values) + strings.Repeat(" 0", values))...), 1},
		"one command":    {encode(append([]string{"MGET"}, strings.Fields(strings.Repeat("large ", values))...)...), 1},
		"a transaction":  {encode("MULTI") + strings.Repeat(encode("GET", "large"), values) + encode("EXEC"), values + 2},
	} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, router.Forward, func(config *server.Config, _ *fakeBackend) {
				config.Memory = account.New(account.Limits{Replies: 2 * half})
			})
			first, second, third := connect(t, n.address()), connect(t, n.address()), connect(t, n.address())
			other := connect(t, n.address())
			if got := other.do("SET", "large", large); got != "+OK" {
				t.Fatal(got)
			}
			other.do("SET", "small", "v")
			other.do("XADD", "s", "1-0", "f", large)
			receive := func(c *testClient) {
				for i := range request.replies {
					got, err := c.receive()
					if last := i == request.replies-1; err != nil || last && len(got.Bytes) != len(large) && len(got.Elems) != values {
						t.Fatalf("reply %d is %.50s, %v", i, got.Bytes, err)
					}
				}
			}
			awaitInfo := func(line string) {
				for !strings.Contains(string(other.value("INFO", "clients").Bytes), line+"\r\n") {
					continue // The deadline of dial bounds the test.
				}
			}
			first.send(request.text)
			awaitInfo(fmt.Sprint("large_reply_bytes:", half))
			second.send(request.text)
			awaitInfo(fmt.Sprint("large_reply_bytes:", 2*half))
			third.send(request.text)
			awaitInfo("blocked_clients:1")
			if got := other.do("GET", "small"); got != `"v"` {
				t.Errorf("a small value: got %s", got)
			}
			receive(first)
			receive(second)
			receive(third)
			awaitInfo("large_reply_bytes:0")
		})
	}
}

// TestWritesWaitForCapacityThatOthersExceed has clients send writes that return large values, and read no reply. Once
// the replies exceed the budget, no more such writes begin, whatever the command; small replies do not wait.
func TestWritesWaitForCapacityThatOthersExceed(t *testing.T) {
	const values, half = 20, 6 << 20
	for name, request := range map[string]struct {
		text    string
		replies int
	}{
		"a command":     {encode("GETEX", "large", "PERSIST"), 1},
		"a script":      {encode("EVAL", "return redis.call('GET', KEYS[1])", "1", "large"), 1},
		"a wait":        {encode("BLPOP", "list", "0"), 1},
		"a transaction": {encode("MULTI") + encode("INCR", "{large}n") + encode("GET", "large") + encode("EXEC"), 4},
	} {
		t.Run(name, func(t *testing.T) {
			n := startNode(t, router.Forward, func(config *server.Config, _ *fakeBackend) {
				config.Memory = account.New(account.Limits{Replies: 2 * half})
			})
			other, last := connect(t, n.address()), connect(t, n.address())
			awaitInfo := func(line string) {
				for !strings.Contains(string(other.value("INFO", "clients").Bytes), line+"\r\n") {
					continue // The deadline of dial bounds the test.
				}
			}
			other.do("SET", "large", strings.Repeat("x", 1<<20))
			other.do("RPUSH", "list", "element")
			slow := make([]*testClient, 3)
			for i := range slow {
				slow[i] = connect(t, n.address())
				slow[i].send(strings.Repeat(encode("GETEX", "large", "PERSIST"), values))
				awaitInfo(fmt.Sprint("large_reply_bytes:", (i+1)*half))
			}
			last.send(request.text)
			awaitInfo("blocked_clients:1")
			if got := other.do("INCR", "n"); got != ":1" {
				t.Errorf("a small reply: got %s", got)
			}
			if got := other.do("LLEN", "list"); got != ":1" {
				t.Errorf("a write has begun: the list has %s elements", got)
			}
			for _, c := range slow {
				for range values {
					if _, err := c.receive(); err != nil {
						t.Fatal(err)
					}
				}
			}
			for range request.replies {
				if v, err := last.receive(); err != nil || v.Kind == resp.KindError {
					t.Errorf("got %.50s, %v", v.Bytes, err)
				}
			}
		})
	}
}

// TestWaitingClientsHoldNoCapacity has a client take a large reply, and then wait for an element.
func TestWaitingClientsHoldNoCapacity(t *testing.T) {
	var waits atomic.Bool
	n := startNode(t, router.Forward, func(_ *server.Config, b *fakeBackend) {
		b.before = func(ctx context.Context, calls int) {
			if calls == 1 && waits.Load() {
				<-ctx.Done()
			}
		}
	})
	worker, other := connect(t, n.address()), connect(t, n.address())
	other.do("SET", "large", strings.Repeat("x", 1<<20))
	waits.Store(true)
	worker.send(encode("GET", "large") + encode("GET", "large") + encode("BLPOP", "queue", "0"))
	for range 2 {
		if _, err := worker.receive(); err != nil {
			t.Fatal(err)
		}
	}
	clients := ""
	for !strings.Contains(clients, "blocked_clients:1") {
		clients = string(other.value("INFO", "clients").Bytes)
	}
	if !strings.Contains(clients, "large_reply_bytes:0") {
		t.Errorf("a client that waits holds capacity for large replies: %s", clients)
	}
}

// TestSentRepliesNeedNoCapacity has a client take the first of many large replies.
func TestSentRepliesNeedNoCapacity(t *testing.T) {
	const values = 20 // far more than the sockets hold
	n := startNode(t, router.Forward, nil)
	reader, other := connect(t, n.address()), connect(t, n.address())
	other.do("SET", "large", strings.Repeat("x", 1<<20))
	reader.send(strings.Repeat(encode("GET", "large"), values))
	if _, err := reader.receive(); err != nil {
		t.Fatal(err)
	}
	for held := values << 20; held >= values<<20; { // The deadline of dial bounds the test.
		_, after, _ := strings.Cut(string(other.value("INFO", "clients").Bytes), "large_reply_bytes:")
		if _, err := fmt.Sscan(after, &held); err != nil || held == 0 {
			t.Fatalf("%d bytes are held, %v", held, err)
		}
	}
}

// TestRepeatedReadsWaitForCapacity has several clients read more than a node fetches at a time, and more than the
// budget holds.
func TestRepeatedReadsWaitForCapacity(t *testing.T) {
	const values, size = 20, 1 << 20
	n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) {
		config.Memory, b.capacity = account.New(account.Limits{Replies: 6 * size}), 4
	})
	connect(t, n.address()).do("SET", "large", strings.Repeat("x", size))
	clients := []*testClient{connect(t, n.address()), connect(t, n.address()), connect(t, n.address())}
	var group sync.WaitGroup // each client takes its replies: who does not keeps the others waiting
	for _, c := range clients {
		c.send(strings.Repeat(encode("GET", "large"), values))
		group.Go(func() {
			for i := range values {
				if v, err := c.receive(); err != nil || len(v.Bytes) != size {
					t.Errorf("reply %d is %.50s, %v", i, v.Bytes, err)
					return
				}
			}
		})
	}
	group.Wait()
}
