package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

func TestFlushRetriedAfterSplit(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	transactions := map[string][][]any{ // by reply
		"[OK]":        {{"MULTI"}, {"FLUSHALL"}},
		"[OK 1]":      {{"MULTI"}, {"FLUSHDB"}, {"INCR", "a"}},
		"[OK 1 OK 1]": {{"MULTI"}, {"FLUSHALL"}, {"INCR", "b"}, {"FLUSHDB"}, {"INCR", "c"}},
	}
	send := func(round int) {
		for reply, commands := range transactions {
			wantLast(t, conn, reply, append(commands, []any{"KATA", "ONCE", fmt.Sprint(round, "-", len(reply)), "EXEC"})...)
		}
	}
	for round, shard := range []string{"s1", "s2"} {
		send(round)
		harness.Do(t, conn, "MSET", "a", 7, "b", 7, "c", 7, "d", 7)
		harness.Change(t, c, "split", shard, "--wait")
		send(0)
		send(round)
		wantLast(t, conn, "[7 7 7 7]", []any{"MGET", "a", "b", "c", "d"})
	}
}

// TestEveryAccessCounts reads keys on each path that bypasses their leaders, and watches their LFU counters rise.
func TestEveryAccessCounts(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 1})
	harness.Change(t, c, "set", "max-bytes=10MiB", "maxmemory-policy=allkeys-lfu")
	conn := harness.Dial(t, c.Nodes[0].Plain)
	awaitUsed := func(key string, use func()) {
		t.Helper()
		harness.Eventually(t, func() error {
			use()
			if got := harness.DoIdempotent(t, conn, "OBJECT", "FREQ", key).Int; got < 8 {
				return fmt.Errorf("%s has the frequency %d, want 8", key, got)
			}
			return nil
		})
	}
	harness.DoIdempotent(t, conn, "SET", "{a}old", 1) // a is in the upper half of the slots, and b in the lower
	harness.DoIdempotent(t, conn, "EVAL", "for i = 1, 5000 do redis.call('get', KEYS[1]) end", 1, "{a}old")
	harness.Change(t, c, "split", "s1", "--wait")
	awaitUsed("{a}old", func() {})

	harness.DoIdempotent(t, conn, "SADD", "{a}set", "x")
	for i, node := range c.Nodes {
		reader := harness.Dial(t, node.Plain)
		for path, line := range []string{
			"EVAL redis.call('incr',KEYS[1])redis.call('get',KEYS[2]) 2 b @x",
			"EVAL_RO redis.call('get',KEYS[1])redis.call('get',ARGV[1]) 1 b @x",
			"SORT_RO {a}set BY @*",
			"GET @x",
		} {
			prefix := fmt.Sprint("{a}", i, ":", path)
			var args []any
			for word := range strings.FieldsSeq(strings.ReplaceAll(line, "@", prefix)) {
				args = append(args, word)
			}
			if args[0] == "GET" {
				harness.Do(t, reader, "KATA", "CONSISTENCY", "eventual")
			}
			harness.DoIdempotent(t, conn, "SET", prefix+"x", 1)
			awaitUsed(prefix+"x", func() {
				for range 20 {
					harness.DoIdempotent(t, reader, args...)
				}
			})
		}
	}
}
