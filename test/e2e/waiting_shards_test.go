package e2e

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestBlockingAcrossShards compares blocking commands and stream reads on several slots with what one server does.
func TestBlockingAcrossShards(t *testing.T) {
	t.Parallel()
	for name, options := range map[string]localcluster.Options{"three nodes": {}, "one node": {Nodes: 1, Shards: 1}} {
		t.Run(name, func(t *testing.T) {
			c := harness.Start(t, options)
			t.Run("priority", func(t *testing.T) { testPopPriority(t, c.Nodes) })
			t.Run("order", func(t *testing.T) { testLongestWaiting(t, c.Nodes) })
			t.Run("streams", func(t *testing.T) { testStreamSnapshot(t, c.Nodes) })
		})
	}
}

// waitingLine blocks one client with each command, on the nodes in turn, each after the one before.
func waitingLine(t *testing.T, nodes []*localcluster.Node, commands ...string) (conns []*client.Conn) {
	t.Helper()
	for i, command := range commands {
		n := nodes[i%len(nodes)]
		conn := harness.Dial(t, n.Plain)
		if err := errors.Join(conn.Send(argumentsOf(command)...), conn.Flush(t.Context())); err != nil {
			t.Fatal(err)
		}
		conns = append(conns, conn)
		wantBlocked(t, n, "default", 1+i/len(nodes))
	}
	return conns
}

func argumentsOf(command string) (args []any) {
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	return args
}

// allTexts joins the texts in a reply, however deeply they are nested.
func allTexts(value client.Value) string {
	text := value.Text()
	for _, element := range value.Elems {
		text += " " + allTexts(element)
	}
	return text
}

// wantPopped expects that the reply of each blocked client contains its text.
func wantPopped(t *testing.T, conns []*client.Conn, texts ...string) {
	t.Helper()
	for i, conn := range conns {
		value, err := conn.Receive(t.Context())
		if got := allTexts(value); err != nil || !strings.Contains(got, texts[i]) {
			t.Fatalf("client %d: got %s, %v, want %s", i, got, err, texts[i])
		}
	}
}

// testPopPriority has one transaction fill three keys, the last one first.
func testPopPriority(t *testing.T, nodes []*localcluster.Node) {
	producer := harness.Dial(t, nodes[0].Plain)
	for pop, add := range map[string]string{
		"BLPOP critical default low 0":         "RPUSH %s %s",
		"BLMPOP 0 3 critical default low LEFT": "RPUSH %s %s",
		"BZPOPMIN critical default low 0":      "ZADD %s 1 %s",
		"BZMPOP 0 3 critical default low MAX":  "ZADD %s 1 %s",
	} {
		conns := waitingLine(t, nodes, pop, pop, pop)
		harness.Do(t, producer, "MULTI")
		for _, job := range [][]any{{"low", "third"}, {"default", "second"}, {"critical", "first"}} {
			harness.Do(t, producer, argumentsOf(fmt.Sprintf(add, job...))...)
		}
		harness.Do(t, producer, "EXEC")
		wantPopped(t, conns, "first", "second", "third")
	}
}

// testLongestWaiting mixes clients that wait at the key's leader with those that wait at their own nodes.
func testLongestWaiting(t *testing.T, nodes []*localcluster.Node) {
	conns := waitingLine(t, nodes, "BLPOP critical default 0", "BLMOVE default low LEFT LEFT 0", "BLPOP default 0",
		"BLPOP default other 0", "BLPOP default 0", "BLPOP critical default 0")
	jobs := "job-1 job-2 job-3 job-4 job-5 job-6"
	harness.Do(t, harness.Dial(t, nodes[0].Plain), argumentsOf("RPUSH default "+jobs)...)
	wantPopped(t, conns, strings.Fields(jobs)...)
}

// testStreamSnapshot reads two streams while transactions add an entry to each.
func testStreamSnapshot(t *testing.T, nodes []*localcluster.Node) {
	const entries = 100
	writer := harness.Dial(t, nodes[0].Plain)
	for _, stream := range []string{"orders", "payments"} {
		harness.Do(t, writer, "XGROUP", "CREATE", stream, "g", "0", "MKSTREAM")
	}
	var readers sync.WaitGroup
	defer readers.Wait()
	for i, read := range []string{
		"XREAD STREAMS orders payments %d %d",
		"XREAD BLOCK 100 STREAMS orders payments %d %d",
		"XREADGROUP GROUP g c BLOCK 100 STREAMS orders payments > >",
	} {
		conn := harness.Dial(t, nodes[i%len(nodes)].Plain)
		readers.Go(func() {
			for seen := map[string]int{}; seen["payments"] < entries && !t.Failed(); {
				command := read
				if strings.Contains(read, "%") {
					command = fmt.Sprintf(read, seen["orders"], seen["payments"])
				}
				value, err := conn.Do(t.Context(), argumentsOf(command)...)
				for _, stream := range value.Elems {
					seen[stream.Elems[0].Text()] += len(stream.Elems[1].Elems)
				}
				if err != nil || seen["orders"] != seen["payments"] {
					t.Errorf("%s: has seen %v, %v", command, seen, err)
				}
			}
		})
	}
	for i := 1; i <= entries; i++ {
		harness.Do(t, writer, "MULTI")
		harness.Do(t, writer, "XADD", "orders", i, "n", i)
		harness.Do(t, writer, "XADD", "payments", i, "n", i)
		harness.Do(t, writer, "EXEC")
	}
}
