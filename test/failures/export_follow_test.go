package failures_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestExportSendsEdits changes long lists and a long stream in every way. Redis must end up with the same values
// without getting any of them whole again. Then the export cuts over under the load of a queue.
func TestExportSendsEdits(t *testing.T) {
	t.Parallel()
	const entries = 2000
	c, redis, jobs := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 4}), startRedis(t), harness.Sized(10_000, 200_000)
	addr := c.Nodes[0].Plain
	conn, target := harness.Dial(t, addr), harness.Dial(t, redis.addr)
	harness.Change(t, c, "set", "feed=true")
	fillQueue(t, addr, jobs)
	for key, call := range map[string]string{"list": "'RPUSH', KEYS[1]", "stream": "'XADD', KEYS[1], i, 'f'"} {
		harness.Do(t, conn, "EVAL", "for i = 1, ARGV[1] do redis.call("+call+
			", redis.sha1hex(i) .. redis.sha1hex(-i) .. ARGV[2]) end", 1, key, entries, queueJob(0))
	}
	harness.Do(t, conn, "XGROUP", "CREATE", "stream", "g0", 0)
	args := []string{"export", redis.url(), "--follow", "--state", filepath.Join(t.TempDir(), "state"), "--addr", addr}
	export := startImport(t, args...)
	export.waitToFollow(t)
	// settle changes each key, and waits until Redis has that change and so all earlier ones.
	settle := func(expiry int64) {
		for _, key := range []string{"queue", "list", "stream"} {
			harness.Do(t, conn, "EXPIREAT", key, expiry)
			harness.Eventually(t, func() error {
				if got := harness.Do(t, target, "EXPIRETIME", key).Int; got != expiry {
					return fmt.Errorf("%s expires at %d", key, got)
				}
				return nil
			})
		}
	}
	settle(1 << 32) // the first copy may include this one
	settle(1 << 33)
	harness.Do(t, target, "CONFIG", "RESETSTAT")
	_, stop := startQueueLoad(t, addr)
	random := rand.New(rand.NewPCG(require.Seed(t), 0))
	for range 600 {
		_, _ = conn.Do(t.Context(), drawEdit(random)...) // some name a missing group
	}
	stop()
	settle(1 << 34)
	if stats := harness.Do(t, target, "INFO", "commandstats").Text(); strings.Contains(stats, "restore") ||
		strings.Contains(stats, "rename") {
		t.Errorf("a value was sent whole:\n%s", stats)
	}
	reads := [][]any{{"LRANGE", "list", 0, -1}, {"XRANGE", "stream", "-", "+"}, {"XPENDING", "stream", "g0"}}
	for from := 0; from < 2*jobs; from += 10_000 {
		reads = append(reads, []any{"LRANGE", "queue", from, from + 9999})
	}
	reads = append(reads, []any{"EVAL", `local all = {}
		for _, g in ipairs(redis.call('XINFO', 'GROUPS', KEYS[1])) do
			table.insert(all, {g[2], g[4], g[6], g[8]})
			for _, p in ipairs(redis.call('XPENDING', KEYS[1], g[2], '-', '+', 10000)) do
				table.insert(all, {p[1], p[2], p[4]})
			end
		end
		return all`, 1, "stream"})
	wantSameReplies(t, redis.addr, addr, reads...)

	export.interrupt(t)
	_, stop = startQueueLoad(t, addr)
	startImport(t, append(args, "--switch", "--overwrite")...).wantSwitched(t)
	stop()
	wantSameReplies(t, redis.addr, addr, reads...)
}

func drawEdit(random *rand.Rand) []any {
	n, id := random.IntN(5), 1+random.IntN(200)
	group, consumer := fmt.Sprint("g", random.IntN(2)), fmt.Sprint("c", random.IntN(20))
	all := [][]any{
		{"LPUSH", "list", n, "", "\xff"},
		{"RPUSH", "list", n, n + 1},
		{"LPOP", "list", n},
		{"BRPOP", "list", 1},
		{"LSET", "list", id, n},
		{"LREM", "list", random.IntN(5) - 2, n},
		{"LINSERT", "list", "BEFORE", n, id},
		{"LINSERT", "list", "AFTER", n, id},
		{"LTRIM", "list", n, -2},
		{"LMOVE", "list", "list", "LEFT", "RIGHT"},
		{"LMOVE", "queue", "list", "RIGHT", "LEFT"},
		{"EVAL", "redis.call('XADD', KEYS[2], '*', 'f', redis.call('RPOP', KEYS[1]))", 2, "queue", "stream"},
		{"XADD", "stream", "*", "f", n},
		{"XADD", "stream", "MINID", id / 8, "*", "f", strings.Repeat("v", id*5)},
		{"XTRIM", "stream", "MAXLEN", 2000 - n},
		{"XDEL", "stream", id},
		{"XREADGROUP", "GROUP", group, consumer, "COUNT", 1 + 5*n, "STREAMS", "stream", ">"},
		{"XREADGROUP", "GROUP", group, consumer, "COUNT", 2, "NOACK", "STREAMS", "stream", ">"},
		{"XREADGROUP", "GROUP", group, consumer, "STREAMS", "stream", 0},
		{"XACK", "stream", group, id, id + 1},
		{"XACKDEL", "stream", group, "DELREF", "IDS", 1, id},
		{"XCLAIM", "stream", group, consumer, 0, id},
		{"XAUTOCLAIM", "stream", group, consumer, 0, id, "COUNT", 3},
		{"XGROUP", "CREATE", "stream", "g1", id},
		{"XGROUP", "DESTROY", "stream", "g1"},
		{"XGROUP", "SETID", "stream", group, id},
		{"XGROUP", "DELCONSUMER", "stream", group, consumer},
	}
	return all[random.IntN(len(all))]
}
