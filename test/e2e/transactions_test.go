package e2e

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/resp"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// transactionScripts are commands of two clients, whose number stands before each.
var transactionScripts = map[string]string{
	"queueing": `
		1 EXEC
		1 DISCARD
		1 MULTI
		1 MULTI
		1 SET a 1
		2 GET a
		1 INCR a
		1 INCRBY a x
		1 MGET a b
		1 WATCH a
		1 PING
		1 ECHO hi
		1 EXEC
		2 GET a
		1 MULTI
		1 EXEC
		1 MULTI
		1 SET a 5
		1 DISCARD
		1 GET a`,
	"refused commands": `
		1 MULTI
		1 SET a
		1 SET a 1
		1 EXEC
		1 EXEC
		1 MULTI
		1 NOSUCH a
		1 DISCARD
		1 MULTI
		1 SET a 1
		1 EXEC a
		1 GET a
		1 EXEC a
		1 MULTI
		1 WATCH
		1 EXEC`,
	"errors inside": `
		1 MULTI
		1 SET a x
		1 INCR a
		1 SET a y NX XX
		1 SETRANGE a -1 y
		1 GETRANGE a x y
		1 MSET a 1 b
		1 DEL a b
		1 EXEC`,
	"errors inside, with keys in several slots": `
		1 SELECT 0
		1 MULTI
		1 SET a x
		1 INCR a
		1 MSET a 1 b
		1 SETRANGE a -1 y
		1 DEL a b
		1 EXEC
		1 MULTI
		1 MSETNX a 1 b
		1 EXEC`,
	"watch, and one MSETNX in several slots": `
		1 SELECT 0
		1 WATCH nx1
		2 SELECT 0
		2 SET nx1 0
		2 DEL nx1
		1 MULTI
		1 MSETNX nx1 1 nx2 2
		1 EXEC
		1 WATCH nx1
		1 MULTI
		1 MSETNX nx1 1 nx2 2
		1 EXEC
		1 WATCH nx3
		1 MULTI
		1 MSETNX nx2 3 nx3 3
		1 EXEC
		1 MGET nx1 nx2 nx3
		1 DEL nx1 nx2`,
	"watch": `
		1 SET a 1
		1 WATCH a b
		1 MULTI
		1 INCR a
		1 EXEC
		1 WATCH a
		2 SET a 1
		1 MULTI
		1 INCR a
		1 EXEC
		1 GET a
		1 WATCH b
		2 SET b 1
		1 UNWATCH
		1 MULTI
		1 INCR b
		1 EXEC
		1 WATCH b
		2 DEL b
		1 MULTI
		1 EXEC
		1 MULTI
		1 UNWATCH
		1 PING
		1 EXEC
		1 WATCH a
		1 SET a 7
		1 MULTI
		1 GET a
		1 EXEC
		1 WATCH a
		2 SET a 8
		1 MULTI
		1 DISCARD
		1 MULTI
		1 GET a
		1 EXEC
		1 WATCH a
		2 SET a 9
		1 RESET
		1 SELECT 1
		1 MULTI
		1 GET a
		1 EXEC`,
	"whole databases": `
		1 FLUSHDB
		1 MULTI
		1 SET a 1
		1 DBSIZE
		1 KEYS *
		1 RANDOMKEY
		1 SCAN 0
		1 FLUSHDB
		1 GET a
		1 SET b 2
		1 KEYS *
		1 FLUSHDB X
		1 EXEC
		1 DBSIZE
		1 WATCH b
		2 FLUSHDB
		1 MULTI
		1 PING
		1 EXEC`,
	"flushing several shards": `
		1 SET a one
		1 SELECT 0
		1 MSET a 1 b 1 c 1
		1 MULTI
		1 FLUSHDB
		1 SET a 2
		1 EXEC
		1 MGET a b c
		2 GET a
		1 MULTI
		1 SET b 3
		1 FLUSHALL X
		1 GET a
		1 FLUSHALL ASYNC
		1 MGET a b
		1 SET c 4
		1 EXEC
		1 KEYS *
		2 GET a
		2 SET b one
		1 MULTI
		1 SELECT 1
		1 FLUSHDB
		1 SELECT 0
		1 GETDEL c
		1 EXEC
		2 GET b`,
	"scripts with keys in several slots": `
		1 SELECT 0
		1 MULTI
		1 EVAL return(redis.call('incr',KEYS[1])) 1 a
		1 INCR b
		1 EXEC
		1 MULTI
		1 INCR a
		1 EVAL return(redis.call('incr','b')) 1 a
		1 EXEC
		1 DEL a b`,
	"databases": `
		1 SELECT 2
		1 SET a two
		1 SELECT 16
		1 SELECT -1
		1 SELECT x
		1 SELECT 9999999999
		1 MULTI
		1 GET a
		1 SELECT 3
		1 SELECT 99
		1 EXEC
		1 GET a
		1 WATCH a
		2 SET a one
		1 MULTI
		1 SET a three
		1 EXEC
		1 SELECT 2
		1 GET a
		1 MULTI
		1 RESET
		1 EXEC
		1 GET a
		1 MULTI
		1 SELECT 2
		1 GET a
		1 DEL a
		1 EXEC
		1 SELECT 3
		1 DEL a`,
}

// TestTransactionsAsRedis runs the scripts on KataKV and on Redis, and compares each answer byte for byte.
func TestTransactionsAsRedis(t *testing.T) {
	t.Parallel()
	redis := require.Redis(t)
	store := harness.Start(t, localcluster.Options{Nodes: 1}).Nodes[0].Plain
	for name, script := range transactionScripts {
		for _, protocol := range []string{"HELLO 2", "HELLO 3"} {
			t.Run(name+", "+protocol, func(t *testing.T) {
				commands := []string{"1 " + protocol, "1 SELECT 1", "2 SELECT 1"}
				for line := range strings.Lines(strings.TrimSpace(script) + "\n2 DEL a b") {
					commands = append(commands, strings.TrimSpace(line))
				}
				got, want := converse(t, store, commands), converse(t, redis, commands)
				for i, command := range commands[1:] {
					if got[i+1] != want[i+1] {
						t.Errorf("%s: got %q, on Redis %q", command, got[i+1], want[i+1])
					}
				}
			})
		}
	}
}

// converse sends each command when the one before is answered, and returns the answers.
func converse(t *testing.T, addr string, commands []string) []string {
	t.Helper()
	type end struct {
		net.Conn
		in *bufio.Reader
	}
	clients := make(map[string]end)
	answers := make([]string, len(commands))
	for i, command := range commands {
		words := strings.Fields(command)
		c, ok := clients[words[0]]
		if !ok {
			conn, err := net.Dial("tcp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			c = end{conn, bufio.NewReader(conn)}
			clients[words[0]] = c
		}
		_ = c.SetDeadline(time.Now().Add(harness.Patience))
		_, err := c.Write(resp.AppendCommandStrings(nil, words[1:]...))
		if err == nil {
			answers[i], err = readAnswer(c.in)
		}
		if err != nil {
			t.Fatalf("%s: %v", command, err)
		}
	}
	return answers
}

// TestTransactionRetried sends a transaction again through another node, as a client does that has heard no answer. It runs in a
// database 0 that any keys share.
func TestTransactionRetried(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3})
	if out := harness.RunKatakv(t, "set", "plain-database-0=single", "--addr", c.Nodes[0].HTTP); out.Code != 0 {
		t.Fatal(out)
	}
	seen := converse(t, c.Nodes[0].Plain, []string{"1 SET n 10", "1 KATA GET n"})[1]
	revision := strings.Fields(seen)[2]
	attempt := []string{"1 KATA WATCH n " + revision, "1 KATA WATCH log ABSENT", "1 MULTI", "1 INCR n", "1 APPEND log x", "1 KATA ONCE id EXEC"}
	for i, node := range c.Nodes {
		harness.Eventually(t, func() error { // the node knows the setting
			if got := converse(t, node.Plain, []string{"1 EXISTS n"})[0]; got != ":1\r\n" {
				return fmt.Errorf("node %d: n exists: %q", i+1, got)
			}
			return nil
		})
		if got := converse(t, node.Plain, attempt); got[5] != "*2\r\n:11\r\n:1\r\n" {
			t.Errorf("attempt %d: got %q", i, got)
		}
	}
	attempt[5] = "1 KATA ONCE other EXEC"
	if got := converse(t, c.Nodes[1].Plain, attempt); got[5] != "*-1\r\n" {
		t.Errorf("another request: got %q", got)
	}
	if out := harness.RunKatakv(t, "set", "plain-database-0=spread", "--addr", c.Nodes[0].HTTP); out.Code == 0 || !strings.Contains(out.Stderr, "holds keys") {
		t.Errorf("got %+v, want that it is refused to hide keys", out)
	}
}
