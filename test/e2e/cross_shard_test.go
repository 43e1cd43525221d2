package e2e

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// takeJob moves a job from a list to a sorted set. It fails if the job was taken before.
const takeJob = `local job = redis.call('lpop', KEYS[1])
if job then assert(redis.call('zadd', KEYS[2], 0, job) == 1, 'taken twice') end`

func always(commands ...[]any) func(*rand.Rand) [][]any {
	return func(*rand.Rand) [][]any { return commands }
}

// lastJob numbers the jobs. Random names would repeat, because every run of a workload has the same seeds.
var lastJob atomic.Int64

func pushJob(*rand.Rand) [][]any { return [][]any{{"RPUSH", "a", lastJob.Add(1)}} }

func pushJobAtomically(rng *rand.Rand) [][]any {
	return [][]any{{"MULTI"}, pushJob(rng)[0], {"INCR", "pushed"}, {"EXEC"}}
}

func plainText(v client.Value) string {
	if v.Elems == nil {
		return v.Text()
	}
	words := make([]string, len(v.Elems))
	for i := range words {
		words[i] = plainText(v.Elems[i])
	}
	return "[" + strings.Join(words, " ") + "]"
}

// wantLast sends a pipeline, which must cause no error, and checks its last reply.
func wantLast(t *testing.T, conn *client.Conn, want any, commands ...[]any) {
	t.Helper()
	replies, err := exchange(t.Context(), conn, commands...)
	if err != nil {
		t.Fatalf("%.80v: %v", commands[len(commands)-1], err)
	}
	if got := plainText(replies[len(replies)-1]); got != fmt.Sprint(want) {
		t.Errorf("%.80v: got %s, want %v", commands[len(commands)-1], got, want)
	}
}

// fillCollection adds the numbers below n to an empty list or set.
func fillCollection(t *testing.T, conn *client.Conn, name, key string, n int) {
	t.Helper()
	const batch = 5000
	for from := 0; from < n; from += batch {
		command := []any{name, key}
		for i := range batch {
			command = append(command, fmt.Sprintf("%016d", from+i))
		}
		if _, err := exchange(t.Context(), conn, command); err != nil {
			t.Fatal(err)
		}
	}
}

// TestCrossShardCommands uses five nodes, so that each has replicas of only some keys.
func TestCrossShardCommands(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 5, Shards: 10})
	conn := dialPatiently(t, c.Nodes[0])
	t.Run("undeclared keys", func(t *testing.T) { testUndeclaredKeys(t, conn) })
	t.Run("expiring keys", func(t *testing.T) { testExpiringKeys(t, conn) })

	elements := harness.Sized(200_000, 1_000_000)
	fillCollection(t, conn, "RPUSH", "a", elements)
	count := []any{"EVAL_RO", "return redis.call('llen', 'a') + redis.call('llen', 'c') + redis.call('zcard', 'b')", 0}
	producers := []role{{"RPUSH", 4, pushJob}, {"MULTI", 2, pushJobAtomically}}
	t.Run("contended queue", func(t *testing.T) {
		w := workload{roles: append(producers, role{"workers", 10, always([]any{"EVAL", takeJob, 2, "a", "b"})},
			role{"readers", 2, always(count)})}
		done, err := w.run(t, c, func(done []int64) bool { return min(done[0], done[1], done[2]/5, done[3]) >= 30 })
		if err != nil {
			t.Fatal(err)
		}
		elements += int(done[0] + done[1])
		wantLast(t, conn, elements, count)
		wantLast(t, conn, done[2], []any{"ZCARD", "b"})
	})
	t.Run("RENAME of a large list that others write", func(t *testing.T) {
		w := workload{roles: append(producers, role{"RENAME", 1, always([]any{"RENAME", "a", "c"})})}
		done, err := w.run(t, c, func(done []int64) bool { return done[2] > 0 })
		if err != nil {
			t.Fatal(err)
		}
		wantLast(t, conn, elements+int(done[0]+done[1]), count)
	})
	t.Run("large set", func(t *testing.T) {
		members := harness.Sized(50_000, 1_000_000)
		fillCollection(t, conn, "SADD", "large", members)
		wantLast(t, conn, "[0000000000000007]", []any{"SADD", "small", "x", "0000000000000007"}, []any{"SINTER", "large", "small"})
		wantLast(t, conn, members, []any{"RENAME", "large", "renamed"}, []any{"MOVE", "renamed", 5}, []any{"KATA", "IN", 5, "SCARD", "renamed"})
	})
	t.Run("random members of a large sorted set", func(t *testing.T) {
		for range 10 {
			wantLast(t, conn, 1, []any{"EVAL", "local n = redis.call('zcard', 'z') for i = n, n + 4999 do redis.call('zadd', 'z', i, i) end return 1", 1, "z"})
		}
		for _, count := range []int{20_000, -20_000, 20} {
			wantLast(t, conn, max(count, -count), []any{"EVAL", `local drawn = redis.call('zrandmember', 'z', ARGV[1], 'withscores')
				for i = 1, #drawn, 2 do assert(drawn[i] == drawn[i + 1]) end return #drawn / 2`, 2, "z", "small", count})
		}
	})
	t.Run("SWAPDB while others add keys", func(t *testing.T) {
		add := func(rng *rand.Rand) [][]any { return [][]any{{"KATA", "IN", 1, "SET", fmt.Sprint(rng.Uint64()), 1}} }
		w := workload{roles: []role{{"SET", 4, add}, {"SWAPDB", 1, always([]any{"SWAPDB", 1, 2})}}}
		done, err := w.run(t, c, func(done []int64) bool { return min(done[0], done[1]) >= 10 })
		if err != nil {
			t.Fatal(err)
		}
		wantLast(t, conn, done[0], []any{"EVAL", `local n = 0
			for db = 1, 2 do redis.call('select', db) n = n + redis.call('dbsize') end return n`, 0})
	})
}

// testExpiringKeys runs scripts over keys of which one expires every 4 ms. A listed key must exist, and the script must
// see the keys that are live at some instant of the call.
func testExpiringKeys(t *testing.T, conn *client.Conn) {
	const keys, interval = 5000, 4
	start := time.Now().UnixMilli()
	live := func() int64 { return max(keys-(time.Now().UnixMilli()-start)/interval, 0) }
	var writes [][]any
	for i := range int64(keys) {
		writes = append(writes, []any{"SET", fmt.Sprint("ttl:", i), 1, "PXAT", start + (i+1)*interval})
	}
	wantLast(t, conn, "OK", writes...)
	for _, name := range []string{"get", "del"} {
		most := live()
		replies, err := exchange(t.Context(), conn, []any{"EVAL", `local n = 0
			for _, key in ipairs(redis.call('keys', 'ttl:*')) do n = n + redis.call(ARGV[1], key) end return n`, 0, name})
		if err != nil {
			t.Fatal(err)
		}
		if got, least := replies[0].Int, live(); got < least || got > most {
			t.Errorf("%s: got %d keys, want %d to %d", name, got, least, most)
		}
	}
}

func testUndeclaredKeys(t *testing.T, conn *client.Conn) {
	multi, exec := []any{"MULTI"}, []any{"EXEC"}
	get := []any{"EVAL", "return redis.pcall('get', KEYS[1] .. 'wait')", 1, "q:"}
	wantLast(t, conn, "x", []any{"SET", "q:wait", "x"}, get, get)
	wantLast(t, conn, "[x x]", multi, get, get, exec)
	wantLast(t, conn, "[x]", []any{"WATCH", "q:wait"}, multi, get, exec)
	wantLast(t, conn, "[x]", []any{"SET", "q:", 1}, []any{"WATCH", "q:"}, multi, get, exec)
	for range 2 {
		wantLast(t, conn, "[2]", multi, []any{"EVAL", "return redis.call('append', 'q:wait', 'y')", 1, "q:"}, []any{"KATA", "ONCE", "id", "EXEC"})
	}

	wantLast(t, conn, "[three one two]", []any{"RPUSH", "ids", 1, 2, 3},
		[]any{"MSET", "rank:1", 2, "rank:2", 3, "rank:3", 1, "name:1", "one", "name:2", "two", "name:3", "three"},
		[]any{"SORT", "ids", "BY", "rank:*", "GET", "name:*"})
	wantLast(t, conn, 3, []any{"EVAL", "return redis.call('del', unpack(redis.call('keys', 'rank:*')))", 0})
	wantLast(t, conn, 3, []any{"EVAL", `local cursor, n = '0', 0
		repeat
			local page = redis.call('scan', cursor, 'match', 'name:*')
			for _, key in ipairs(page[2]) do n = n + redis.call('del', key) end
			cursor = page[1]
		until cursor == '0'
		return n`, 0})
	wantLast(t, conn, "[1 2]", multi, []any{"DEL", "ids"}, []any{"DBSIZE"}, exec)
}
