package server_test

import (
	"net"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/node/router"
)

// The replies of a connection that has ever subscribed go through its queue of messages.
const subscribeOnce = "SUBSCRIBE c; UNSUBSCRIBE c"

func TestQueuedRepliesOfAPipelineThatIsSentFirst(t *testing.T) {
	const commands = 30_000
	c := connect(t, startNode(t, router.Forward, nil).address())
	c.doAll(subscribeOnce)
	text := strings.Repeat("x", 1000)
	c.send(strings.Repeat(encode("ECHO", text), commands))
	for i := range commands {
		got, err := c.receive()
		if err != nil || string(got.Bytes) != text {
			t.Fatalf("reply %d is %.30s, %v", i, got.Bytes, err)
		}
	}
}

func TestQueuedRepliesSurviveAHalfClose(t *testing.T) {
	n := startNode(t, router.Forward, nil)
	text := strings.Repeat("x", 70_000)
	for range 20 {
		c := connect(t, n.address())
		c.doAll(subscribeOnce)
		c.send(encode("ECHO", text))
		tcp, _ := c.conn.(*net.TCPConn)
		err := tcp.CloseWrite()
		if err != nil {
			t.Fatal(err)
		}
		got, err := c.receive()
		if err != nil || string(got.Bytes) != text {
			t.Fatalf("got %d bytes, %v", len(got.Bytes), err)
		}
	}
}
