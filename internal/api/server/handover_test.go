package server_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/node/router"
	"github.com/katakv/katakv/internal/store/command"
)

// hold stores a value that is read at once.
func hold(t *testing.T, c *testClient, key, value string) {
	t.Helper()
	if got := c.do("SET", key, value); got != "+OK" {
		t.Fatalf("SET: got %s", got)
	}
}

// TestReadsAmongOthers sends, in one write, reads mixed with commands that must wait or that the socket's callback cannot answer.
func TestReadsAmongOthers(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c := connect(t, n.address())
	hold(t, c, "a", "\x00\r\n\xff")
	hold(t, c, "empty", "")
	get, binary := encode("GET", "a"), fmt.Sprintf("%q", "\x00\r\n\xff")
	for _, next := range []struct{ sent, later, want string }{
		{encode("GET", "empty"), "", `""`},
		{encode("GET", "none"), "", "nil"},
		{encode("SET", "b", "1"), "", "+OK"},
		{encode("PING"), "", "+PONG"},
		{encode("GET"), "", "-ERR wrong number of arguments for 'get' command"},
		{get[:len(get)-5], get[len(get)-5:], binary},
	} {
		c.send(get + get + next.sent)
		if first, second := c.next(), c.next(); first != binary || second != binary {
			t.Errorf("before %q: got %s and %s", next.sent, first, second)
		}
		c.send(next.later)
		if got := c.next(); got != next.want {
			t.Errorf("%q: got %s, want %s", next.sent, got, next.want)
		}
	}
}

// TestCommandsAfterReadsAreKept has writes follow reads. They are still needed when they are answered: a slow replica is sent them later.
func TestCommandsAfterReadsAreKept(t *testing.T) {
	const writes = 20
	kept := make(chan []byte, writes)
	n := startNode(t, router.Forward, func(_ *server.Config, b *fakeBackend) {
		b.written = func(op *command.Operation) { kept <- op.Args[1] }
	})
	c := connect(t, n.address())
	for i := range writes {
		c.do("GET", "a")
		c.do("DEL", fmt.Sprint("key:", i))
	}
	c.do("GET", "another")
	for i := range writes {
		if key, want := <-kept, fmt.Sprint("key:", i); string(key) != want {
			t.Errorf("%s became %s", want, key)
		}
	}
}

// TestLargeReadsBeforeAnyReply asks for more than sockets hold, and reads nothing until all is sent.
func TestLargeReadsBeforeAnyReply(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c := connect(t, n.address())
	const values, commands = 7, 3000
	for i := range values {
		hold(t, c, fmt.Sprint("key:", i), numbered(i))
	}
	hold(t, c, "huge", strings.Repeat("h", 1<<20))
	for i := range commands {
		c.send(encode("GET", fmt.Sprint("key:", i%values)))
	}
	c.send(encode("GET", "huge"))
	for i := range commands {
		if got, err := c.receive(); err != nil || string(got.Bytes) != numbered(i%values) {
			t.Fatalf("reply %d is %.30s, %v", i, got.Bytes, err)
		}
	}
	if got, err := c.receive(); err != nil || len(got.Bytes) != 1<<20 {
		t.Fatalf("the large value has %d bytes, %v", len(got.Bytes), err)
	}
	if got := c.do("GET", "none"); got != "nil" {
		t.Errorf("after all: got %s", got)
	}
}

// TestReadsThenNoMore ends the client's side together with its last reads: they are answered, and the connection is closed.
func TestReadsThenNoMore(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	hold(t, connect(t, n.address()), "a", "1")
	for range 50 {
		c := connect(t, n.address())
		if got := c.do("GET", "a"); got != `"1"` {
			t.Fatalf("got %s", got)
		}
		c.send(encode("GET", "a"))
		if err := c.conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		_ = c.conn.SetReadDeadline(time.Now().Add(time.Minute))
		if got := c.next(); got != `"1"` {
			t.Fatalf("got %s", got)
		}
		if rest, err := io.ReadAll(c.conn); err != nil || len(rest) > 0 {
			t.Fatalf("got %q, %v", rest, err)
		}
	}
}

// TestReaderIsKilled closes a connection that waits after a read that was answered at once.
func TestReaderIsKilled(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	c, killer := connect(t, n.address()), connect(t, n.address())
	id := strings.TrimPrefix(c.do("CLIENT", "ID"), ":")
	if got := c.do("GET", "a"); got != "nil" {
		t.Fatalf("got %s", got)
	}
	if got := killer.do("CLIENT", "KILL", "ID", id); got != ":1" {
		t.Fatalf("CLIENT KILL: got %s", got)
	}
	_ = c.conn.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := io.ReadAll(c.conn); isTimeout(err) {
		t.Error("the connection is still open")
	}
}

// stalledDisk lets each lone write time out, while its connection waits until the server stops.
type stalledDisk struct{ *fakeBackend }

func (stalledDisk) StartBatch(ctx context.Context, batch *router.Batch, done func()) (execute func()) {
	return func() {
		batch.Refuse(katakv.Errorf(katakv.CodeUnknown, "timeout"))
		go done()
		<-ctx.Done()
	}
}

func TestLoneWriteTimesOutOnAStalledDisk(t *testing.T) {
	n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) { config.Backend = stalledDisk{b} })
	run(t, n.address(), "PING => +PONG\nSET k v => -UNKNOWN timeout")
}

// The completion of such a turn could not send the timeout, so its write must not be a lone one.
func TestOtherWritesDoNotWaitForAStalledDisk(t *testing.T) {
	n := startNode(t, router.Forward, func(config *server.Config, b *fakeBackend) { config.Backend = stalledDisk{b} })
	for pipeline, want := range map[string]string{
		"SET k v; TIME; GET k": `"v"`, "SET k v; PING; SET k w": "+OK +PONG +OK", "SET k v; GET": "+OK -ERR",
	} {
		if got := connect(t, n.address()).doAll(pipeline); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", pipeline, got, want)
		}
	}
}
