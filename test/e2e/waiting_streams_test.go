package e2e

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestWaitingForStreams has clients of all nodes wait for the entries of a stream. Those that only read all get each entry that comes after
// they began, also if the leader is lost meanwhile. The consumers of a group get one each, in the order in which they came.
func TestWaitingForStreams(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	victim := leaderOf(t, c.Nodes[0], "s") - 1
	others := []*localcluster.Node{c.Nodes[(victim+1)%3], c.Nodes[(victim+2)%3]}
	writer := harness.Dial(t, others[0].Plain)
	harness.Do(t, writer, "XADD", "s", "1-1", "f", "before")
	harness.Do(t, writer, "XGROUP", "CREATE", "s", "g", "$")

	var clients []*client.Conn
	send := func(n *localcluster.Node, protocol int, args ...any) {
		t.Helper()
		conn := harness.DialWith(t, n.Plain, client.Options{Protocol: protocol})
		if err := conn.Send(args...); err != nil {
			t.Fatal(err)
		}
		if err := conn.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		clients = append(clients, conn)
	}
	receive := func(i int, want string) {
		t.Helper()
		value, err := clients[i].Receive(t.Context())
		if got := text(value); err != nil || got != want {
			t.Errorf("client %d: got %s, %v, want %s", i, got, err, want)
		}
	}

	send(c.Nodes[victim], 2, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
	send(others[0], 3, "XREAD", "BLOCK", 0, "COUNT", 1, "STREAMS", "s", "$")
	send(others[1], 2, "XREADGROUP", "GROUP", "g", "a", "BLOCK", 0, "STREAMS", "s", ">")
	wantBlocked(t, others[1], "s", 1)
	wantBlocked(t, others[0], "s", 1)
	wantBlocked(t, c.Nodes[victim], "s", 1)
	send(others[0], 2, "XREADGROUP", "GROUP", "g", "b", "BLOCK", 0, "STREAMS", "s", ">")
	wantBlocked(t, others[0], "s", 2)
	harness.Do(t, writer, "XADD", "s", "2-1", "f", "x")
	for i := range 3 {
		receive(i, "[s [[2-1 [f x]]]]")
	}

	send(others[0], 2, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
	send(others[1], 2, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
	wantBlocked(t, others[0], "s", 2)
	wantBlocked(t, others[1], "s", 1)
	if err := c.Nodes[victim].Kill(); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		_, err := writer.Do(t.Context(), "KATA", "ONCE", "add", "XADD", "s", "3-1", "f", "y")
		return err
	})
	for i := 3; i < 6; i++ {
		receive(i, "[s [[3-1 [f y]]]]")
	}

	for _, command := range [][]any{
		{"XREAD", "BLOCK", 20, "STREAMS", "s", "$"},
		{"XREADGROUP", "GROUP", "g", "a", "BLOCK", 20, "STREAMS", "s", ">"},
	} {
		if value := harness.Do(t, writer, command...); !value.IsNull() {
			t.Errorf("%v: got %s", command, text(value))
		}
	}
	harness.Do(t, writer, "MULTI")
	harness.Do(t, writer, "XREAD", "BLOCK", 0, "STREAMS", "s", "$")
	if value := harness.Do(t, writer, "EXEC"); len(value.Elems) != 1 || !value.Elems[0].IsNull() {
		t.Errorf("in a transaction: got %s", text(value))
	}
}

// text returns a reply in short. Maps and arrays look alike, and the array around one pair of a map is left out.
func text(v client.Value) string {
	if len(v.Elems) == 0 {
		return v.Text()
	}
	if len(v.Elems) == 1 && len(v.Elems[0].Elems) == 2 && len(v.Elems[0].Elems[0].Elems) == 0 && len(v.Elems[0].Elems[1].Elems) > 0 &&
		len(v.Elems[0].Elems[1].Elems[0].Elems) > 0 {
		return text(v.Elems[0])
	}
	out := make([]string, len(v.Elems))
	for i := range v.Elems {
		out[i] = text(v.Elems[i])
	}
	return fmt.Sprint(out)
}
