package server_test

import (
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/api/server"
	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/node/router"
)

// sendAll sends a pipeline of so many commands, each answered by 10 KB that have its number, without reading. Its sockets hold little.
func sendAll(t *testing.T, n fakeNode, commands int) *testClient {
	t.Helper()
	c := connect(t, n.address())
	tcp := c.conn.(*net.TCPConn)
	if err := tcp.SetReadBuffer(64 << 10); err != nil {
		t.Fatal(err)
	}
	if err := tcp.SetWriteBuffer(64 << 10); err != nil {
		t.Fatal(err)
	}
	for i := range commands {
		c.send(encode("ECHO", numbered(i)))
	}
	return c
}

func numbered(i int) string { return fmt.Sprintf("%10d%s", i, strings.Repeat("x", 10<<10)) }

func TestClientThatSendsAllBeforeItReads(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	const commands = 2500
	c := sendAll(t, n, commands)
	for i := range commands {
		if got, err := c.receive(); err != nil || string(got.Bytes) != numbered(i) {
			t.Fatalf("reply %d is %.30s, %v", i, got.Bytes, err)
		}
	}
	if got := c.do("PING"); got != "+PONG" {
		t.Errorf("after the pipeline: got %s", got)
	}
}

// TestBacklogIsBounded sends more without reading than the server keeps: it is told which commands were not executed.
func TestBacklogIsBounded(t *testing.T) {
	n := startNode(t, router.Forward, func(config *server.Config, _ *fakeBackend) {
		config.Memory, config.BacklogWait = account.New(account.Limits{Backlogs: 1 << 20}), 20*time.Millisecond
	})
	for range 2 { // the memory comes back
		const commands = 2500
		c, answered := sendAll(t, n, commands), 0
		got, err := c.receive()
		for ; err == nil && got.Kind != resp.KindError; got, err = c.receive() {
			if string(got.Bytes) != numbered(answered) {
				t.Fatalf("reply %d is %.30s", answered, got.Bytes)
			}
			answered++
		}
		if !strings.Contains(string(got.Bytes), "were not executed: more than 1 MiB of commands were buffered") || answered == 0 || answered == commands {
			t.Errorf("after %d replies: got %s, %v", answered, got.Bytes, err)
		}
		if _, err := io.ReadAll(c.conn); err != nil {
			t.Errorf("want a clean end, got %v", err)
		}
	}
}
