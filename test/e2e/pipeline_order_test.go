package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// keyLedBy returns a key whose shard the node with the number leads.
func keyLedBy(t *testing.T, c *localcluster.Cluster, node int, prefix string) (key string) {
	t.Helper()
	for i := 0; i < 1000; i++ {
		if key = prefix + strconv.Itoa(i); leaderOf(t, c.Nodes[0], key) == node {
			return key
		}
	}
	t.Fatalf("node %d leads no shard", node)
	return ""
}

// checkChain writes a rising number to a chain of keys, first key first, in one pipeline for each number. Clients of
// all nodes read the chain backwards in pipelines, so each value must be at least the one that they read before it.
func checkChain(t *testing.T, c *localcluster.Cluster, name string, length int, write func(i int, key string, n int) []any) {
	t.Helper()
	var keys []string
	var reads [][]any
	for i := range length {
		keys = append(keys, fmt.Sprint(name, ":", i))
		reads = append(reads, []any{"GET", keys[i]})
	}
	slices.Reverse(reads)
	var readers sync.WaitGroup
	var ended atomic.Bool
	defer readers.Wait()
	defer ended.Store(true)
	for _, n := range c.Nodes {
		conn := harness.Dial(t, n.Plain)
		readers.Go(func() {
			for !ended.Load() {
				replies, err := exchange(t.Context(), conn, reads...)
				values := make([]int, len(replies))
				for i := range replies {
					values[i], _ = strconv.Atoi(replies[i].Text()) // an absent key counts as zero
				}
				if err != nil || !slices.IsSorted(values) {
					t.Errorf("%s: read %v from the last key to the first: %v", name, values, err)
					return
				}
			}
		})
	}
	conn := harness.Dial(t, c.Nodes[0].Plain)
	for n := 1; n <= harness.Sized(40, 2000); n++ {
		var writes [][]any
		for i, key := range keys {
			writes = append(writes, write(i, key, n))
		}
		if _, err := exchange(t.Context(), conn, writes...); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
}

func TestPipelinesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	set := func(_ int, key string, n int) []any { return []any{"SET", key, n} }
	checkChain(t, c, "short", 3, set)
	checkChain(t, c, "mixed", 12, func(i int, key string, n int) []any {
		return [][]any{{"SET", key, n}, {"INCR", key}, {"MSET", key, n, "other", n}}[i%3]
	})
	checkChain(t, c, "undeclared", 4, func(i int, key string, n int) []any {
		return [][]any{{"EVAL", "return redis.call('set', ARGV[1], ARGV[2])", 1, "q:", key, n}, {"SET", key, n}}[i%2]
	})
	checkChain(t, c, "bulk", 20, set)
	checkChain(t, c, "ids", 8, func(_ int, key string, n int) []any {
		return []any{"KATA", "ONCE", fmt.Sprint(key, "-", n), "SET", key, n}
	})
	checkChain(t, c, "each", 8, func(_ int, key string, n int) []any {
		return []any{"KATA", "EACH", "MSET", key, n, "other", n}
	})
	checkScriptOrder(t, harness.Dial(t, c.Nodes[0].Plain))
}

// checkScriptOrder pipelines calls of one script, which declare keys of many shards and append to one list.
func checkScriptOrder(t *testing.T, conn *client.Conn) {
	t.Helper()
	var calls [][]any
	var want []string
	for i := range 20 {
		want = append(want, strconv.Itoa(i))
		calls = append(calls, []any{"EVAL", "redis.call('rpush', 'list', KEYS[1])", 1, i})
	}
	wantLast(t, conn, fmt.Sprint(want), append(calls, []any{"LRANGE", "list", 0, -1})...)
}

// While the leader of a job's shard hangs, a producer gets errors or waits, but never queues a job that it has not
// stored. Control commands divide its pipeline into several batches.
func TestFailedWritesAreNotOvertaken(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	job, queue := keyLedBy(t, c, 3, "job:"), keyLedBy(t, c, 1, "queue:")
	pushes := map[string][][]any{
		"plain": {{"LPUSH", queue, "plain"}},
		"ping":  {{"PING"}, {"LPUSH", queue, "ping"}},
		"multi": {{"MULTI"}, {"LPUSH", queue, "multi"}, {"EXEC"}},
	}
	conns := make(map[string]*client.Conn)
	for name := range pushes {
		conns[name] = harness.Dial(t, c.Nodes[0].Plain)
	}
	standStill(t, c.Nodes[2])
	var producers sync.WaitGroup
	for name, push := range pushes {
		producers.Go(func() {
			commands := append([][]any{{"HSET", job, name, "data"}}, push...)
			_, err := exchange(t.Context(), conns[name], commands...)
			t.Logf("%s: %v", name, err)
		})
	}
	producers.Wait()
	check := func() (queued int) {
		conn := harness.Dial(t, c.Nodes[0].Plain)
		names := harness.Do(t, conn, "LRANGE", queue, 0, -1).Elems
		for _, name := range names {
			if harness.Do(t, conn, "HGET", job, name.Text()).IsNull() {
				t.Errorf("job %s is queued, but not stored", name.Text())
			}
		}
		return len(names)
	}
	before := check()
	for name, push := range pushes { // a retry on the same connection is accepted at once
		commands := append([][]any{{"HSET", job, name, "data"}}, push...)
		harness.Eventually(t, func() error {
			_, err := exchange(t.Context(), conns[name], commands...)
			if err != nil && strings.Contains(err.Error(), "earlier write") {
				t.Errorf("%s: the retry was skipped: %v", name, err)
			}
			return err
		})
	}
	if after := check(); after < before+len(pushes) {
		t.Errorf("%d jobs are queued after the retries, %d before", after, before)
	}
	if err := c.Nodes[2].Resume(); err != nil {
		t.Fatal(err)
	}
}

// With multi-key-commands=per-shard, commands on several shards need no transaction, and MULTI stays atomic.
func TestPerShardCommands(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	a, b := keyLedBy(t, c, 1, "a"), keyLedBy(t, c, 2, "b")
	transactions := func(commands ...[]any) bool {
		const committed = "katakv_transactions_committed_total"
		before := harness.Metric(t, c.Nodes[0], committed)
		for _, command := range commands {
			harness.Do(t, conn, command...)
		}
		harness.Do(t, conn, "GET", b) // waits for the decision
		return harness.Metric(t, c.Nodes[0], committed) > before
	}
	if !transactions([]any{"MSET", a, 1, b, 2}) {
		t.Error("MSET is no transaction by default")
	}
	harness.Change(t, c, "set", "multi-key-commands=per-shard")
	if transactions([]any{"DEL", a, b}, []any{"MSET", a, 3, b, 4}) {
		t.Error("DEL or MSET is a transaction despite the setting")
	}
	if got := harness.Do(t, conn, "MGET", a, b).Elems; got[0].Text() != "3" || got[1].Text() != "4" {
		t.Errorf("MGET: got %v", got)
	}
	if !transactions([]any{"MULTI"}, []any{"MSET", a, 5, b, 6}, []any{"EXEC"}) {
		t.Error("MULTI is no transaction")
	}
	harness.WantFailure(t, 2, "multi-key-commands", "set", "multi-key-commands=fast", "--addr", c.Nodes[0].HTTP)
}

// Clients that need no order across keys say so, and their pipelines take no transaction.
func TestLoadersWaiveOrder(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	n := c.Nodes[0]
	conn := harness.Dial(t, n.Plain)
	var sets [][]any
	var batch client.Batch
	lines := ""
	for i := range 40 {
		sets = append(sets, []any{"SET", i, i})
		batch.Do(sets[i]...)
		lines += fmt.Sprintf(`{"key":"%d","value":"v"}`+"\n", i)
	}
	const committed = "katakv_transactions_committed_total"
	wantTransaction := func(name string, want bool, write func()) {
		t.Helper()
		before := harness.Metric(t, n, committed)
		write()
		if got := harness.Metric(t, n, committed) > before; got != want {
			t.Errorf("%s: got a transaction: %t, want %t", name, got, want)
		}
	}
	after := func(command ...any) func() {
		return func() { wantLast(t, conn, "OK", append([][]any{command}, sets...)...) }
	}
	wantTransaction("per-shard", false, after("KATA", "ORDER", "PER-SHARD"))
	wantTransaction("default", true, after("KATA", "ORDER", "DEFAULT"))
	wantTransaction("per-shard again", false, after("KATA", "ORDER", "per-shard"))
	wantTransaction("reset", true, after("RESET"))
	wantTransaction("load", false, func() {
		file := filepath.Join(t.TempDir(), "keys.jsonl")
		if err := os.WriteFile(file, []byte(lines), 0o600); err != nil {
			t.Fatal(err)
		}
		if result := harness.RunKatakv(t, "load", "--key", "key", "--addr", n.Plain, file); result.Code != 0 {
			t.Errorf("load: %+v", result)
		}
	})
	wantTransaction("Go client", false, func() {
		goClient, err := client.Open(t.Context(), client.Config{Addresses: []string{n.Plain}})
		if err != nil {
			t.Fatal(err)
		}
		defer goClient.Close()
		if err := goClient.With(client.WithoutRequestID()).Run(t.Context(), &batch); err != nil {
			t.Error(err)
		}
	})
}

// Pipelined transactions get the same replies as those sent command by command, but share their consensus rounds.
func TestPipelinedTransactions(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	conn := dialPatiently(t, c.Nodes[0])
	commands := parse(`FLUSHALL; SET a 1; MULTI; INCR a; LPUSH b x y; PUBLISH news x; EXEC; GET; MULTI; INCR b; SET a 1 wrong; INCR a; EXEC;
		MULTI; RPOPLPUSH b c; BLPOP none 0; MGET a none; EXEC; MULTI; INCR a; EXPIRE a 1000; EXEC; EVAL return(redis.call('llen','c')) 1 a;
		MULTI; INCR a; GET; EXEC; MULTI; INCR a; DISCARD; MULTI; EXEC; MULTI; INCR a; MULTI; EXEC; WATCH a; INCR a; MULTI; INCR a; EXEC;
		MULTI; EVAL return(redis.call('incr','u')) 1 a; PING; INCR a; EXEC; INCR u; MULTI; PTTL u; GET u; EXEC; UNWATCH;
		MULTI; EVAL return(redis.call('incr','u')) 0; EXEC; MULTI; EVALSHA none 1 a; EVAL error() 1 b; INCR u; EXEC;
		MULTI; SORT b BY w* GET u* STORE s; EXEC; MULTI; EVAL x 9; INCR u; EXEC;
		MULTI; MSETNX a 1 d 2; EXEC; MULTI; COPY a e DB 3; DEL b c; EXEC; MULTI; GET a; GET d; EXEC; MULTI; SELECT 2; INCR a; EXEC; GET a`)
	for database := range 2 {
		var singly, pipelined []string
		receive := func() string {
			value, err := conn.Receive(t.Context())
			return fmt.Sprint(value, err)
		}
		commands := append([][]any{{"SELECT", database}}, commands...)
		for i := range commands {
			if err := sendAll(t.Context(), conn, commands[i:i+1]); err != nil {
				t.Fatal(err)
			}
			singly = append(singly, receive())
		}
		if err := sendAll(t.Context(), conn, commands); err != nil {
			t.Fatal(err)
		}
		for range commands {
			pipelined = append(pipelined, receive())
		}
		if !slices.Equal(pipelined, singly) {
			t.Errorf("database %d:\n got %q\nwant %q", database, pipelined, singly)
		}
	}

	subscriber := dialPatiently(t, c.Nodes[0])
	harness.Do(t, subscriber, "SUBSCRIBE", "news")
	wantLast(t, conn, "PONG", parse("MULTI; INCR a; PUBLISH news 1; EXEC; GET a; EVAL redis.call('publish','news',2) 1 a;"+
		"MULTI; PUBLISH news 3; EVAL redis.call('publish','news',4) 1 a; PUBLISH news 5; EXEC; SELECT 0;"+
		"MULTI; EVAL redis.call('publish','news',6) 1 a; PUBLISH news 7; EVAL redis.call('publish','news',8) 1 b; EXEC;"+
		"MULTI; PUBLISH news 9; EVAL redis.call('publish','news',redis.call('incrby','undeclared',10)) 1 a; EXEC; PING")...)
	for n := 1; n <= 10; { // the client receives one value for each command
		value, err := subscriber.Do(t.Context(), "PING")
		if got := plainText(value); got == fmt.Sprintf("[message news %d]", n) {
			n++
		} else if got != "[pong ]" {
			t.Fatalf("got %s, %v; want message %d", got, err, n)
		}
	}

	const transactions, committed = 500, "katakv_transactions_committed_total"
	before := harness.Metric(t, c.Nodes[0], committed)
	wantLast(t, conn, "[500 -500]", parse("SELECT 0;"+strings.Repeat("MULTI; INCR x; DECR y; EXEC;", transactions))...)
	if got := harness.Metric(t, c.Nodes[0], committed) - before; got > transactions/5 {
		t.Errorf("%d pipelined transactions took %v commits", transactions, got)
	}
}

// parse splits a text into commands at semicolons, and into arguments at spaces.
func parse(text string) (commands [][]any) {
	for line := range strings.SplitSeq(strings.TrimSuffix(text, ";"), ";") {
		var command []any
		for word := range strings.FieldsSeq(line) {
			command = append(command, word)
		}
		commands = append(commands, command)
	}
	return commands
}
