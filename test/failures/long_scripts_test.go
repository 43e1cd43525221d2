package failures_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// endless is a loop whose work is all in its condition.
var endless = " local n = 1 while " + strings.Repeat("n > 0 and ", 20) + "true do end "

// beginScript sends a command on a connection of its own. result waits for the text of its error.
func beginScript(t *testing.T, n *localcluster.Node, args ...any) (result func() string) {
	t.Helper()
	conn, done := harness.Dial(t, n.Plain), make(chan error, 1)
	go func() {
		_, err := conn.Do(t.Context(), args...)
		done <- err
	}()
	return func() string { return fmt.Sprint(<-done) }
}

// awaitReply repeats a command until its reply begins with want. Until then it must begin with before.
func awaitReply(t *testing.T, conn *client.Conn, before, want string, args ...any) {
	t.Helper()
	harness.Eventually(t, func() error {
		value, err := conn.Do(t.Context(), args...)
		got := value.Text()
		if err != nil {
			got = err.Error()
		}
		if strings.HasPrefix(got, want) {
			return nil
		}
		if !strings.HasPrefix(got, before) {
			t.Fatalf("%v: got %s, want %s or %s", args, got, before, want)
		}
		return fmt.Errorf("%v: got %s, want %s", args, got, want)
	})
}

// TestEndlessScripts ends scripts on a core, in a long read and in the cross-shard executor, through every node.
func TestEndlessScripts(t *testing.T) {
	for _, nodes := range []int{1, 2, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			c := harness.Start(t, localcluster.Options{Nodes: nodes, Shards: 3})
			harness.SpreadLeaders(t, c)
			harness.Settled(t, c.Nodes[0])
			harness.Change(t, c, "set", "busy-reply-threshold=100ms")
			const write = "redis.call('set', 'a', 1)"
			harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "FUNCTION", "LOAD",
				"#!lua name=l\nredis.register_function('f', function() "+write+endless+"end)")
			for i, tt := range []struct {
				kill, otherKill string
				holdsCore       bool
				args            []any
			}{
				{"SCRIPT", "FUNCTION", true, []any{"EVAL", write + endless, 1, "a"}},
				{"FUNCTION", "SCRIPT", true, []any{"FCALL", "f", 1, "a"}},
				{"SCRIPT", "FUNCTION", false, []any{"EVAL_RO", endless, 1, "a"}},
				{"SCRIPT", "FUNCTION", false, []any{"EVAL", write + "redis.call('incr', 'b')" + endless, 2, "a", "b"}},
			} {
				other := harness.Dial(t, c.Nodes[(i+1)%nodes].Plain)
				result := beginScript(t, c.Nodes[i%nodes], tt.args...)
				awaitReply(t, other, "NOTBUSY", "BUSY", tt.otherKill, "KILL")
				if tt.holdsCore {
					awaitReply(t, other, "BUSY", "BUSY", "SET", "a", 2)
					awaitReply(t, other, "BUSY", "BUSY", "MSET", "a", 2, "b", 2)
				}
				for _, n := range c.Nodes { // many clients send INFO before their first command
					harness.Do(t, harness.Dial(t, n.Plain), "INFO")
				}
				harness.Do(t, other, tt.kill, "KILL")
				harness.WantTold(t, "the script", result(), "killed by user with "+tt.kill+" KILL")
				if n := harness.Do(t, other, "EXISTS", "a", "b").Int; n != 0 {
					t.Fatalf("%.60v has left %d keys", tt.args, n)
				}
			}
		})
	}
}

// TestClientsOutwaitALongScript runs a script for longer than the request timeout, on two nodes that need each other
// for every quorum.
func TestClientsOutwaitALongScript(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	harness.SpreadLeaders(t, c)
	harness.Settled(t, c.Nodes[0])
	harness.Change(t, c, "set", "busy-reply-threshold=1m", "script-timeout=7s")
	if err := c.Nodes[2].Kill(); err != nil {
		t.Fatal(err)
	}
	harness.WaitForFailover(t, c, c.Nodes[2])
	live := &localcluster.Cluster{Nodes: []*localcluster.Node{c.Nodes[0], c.Nodes[1], c.Nodes[1]}}
	before, stop := harness.Terms(t, live), useOtherKeys(t, live)
	result := beginScript(t, c.Nodes[0], "EVAL", "redis.call('set', KEYS[1], 1)"+endless, 1, "key")
	harness.WantTold(t, "the script", result(), "ran longer than script-timeout")
	stop()
	if after := harness.Terms(t, live); !maps.Equal(after, before) {
		t.Errorf("there was an election: the terms were %v, and are %v", before, after)
	}
	if harness.Do(t, harness.Dial(t, c.Nodes[1].Plain), "EXISTS", "key").Int != 0 {
		t.Error("the script's write has stayed")
	}
}

func TestShutdownEndsALongScript(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	harness.Change(t, c, "set", "busy-reply-threshold=100ms", "script-timeout=1h")
	result := beginScript(t, c.Nodes[0], "EVAL", endless, 0)
	harness.WaitForLog(t, c.Nodes[0], "a script has exceeded busy-reply-threshold")
	if err := c.Nodes[0].Terminate(); err != nil {
		t.Fatal(err)
	}
	harness.WantTold(t, "the script", result(), "its node is stopping")
}

func TestRefusalThatAScriptCatchesIsLogged(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	harness.Do(t, harness.Dial(t, c.Nodes[0].Plain), "EVAL", "redis.pcall('set', ('k'):rep(70000), 1)", 0)
	harness.WaitForLog(t, c.Nodes[0], "key of 70000 bytes")
}
