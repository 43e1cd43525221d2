package failures_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// idempotentStreams are the numbers of entries of streams. The large one is read in pages and written in chunks.
var idempotentStreams = map[string]int{"small": 3, "large": 4500}

// fillIdempotently adds the entries from ARGV[1] to ARGV[2], and releases them in descending order. It returns the length.
const fillIdempotently = `local key, ids = KEYS[1], {}
redis.pcall('XGROUP', 'CREATE', key, 'g', 0, 'MKSTREAM')
redis.call('XCFGSET', key, 'IDMP-DURATION', 86400, 'IDMP-MAXSIZE', 10000)
for i = ARGV[1] + 0, ARGV[2] + 0 do
	ids[#ids + 1] = i % 2 == 0 and redis.call('XADD', key, 'IDMP', 'p', i, '*', 'n', i, 'pad', ('x'):rep(2000))
		or redis.call('XADD', key, 'IDMPAUTO', 'q', '*', 'n', i, 'other', 'field')
end
for i = #ids, 1, -1 do redis.call('XNACK', key, 'g', 'FAIL', 'IDS', 1, ids[i], 'RETRYCOUNT', 7, 'FORCE') end
if KEYS[2] then redis.call('INCR', KEYS[2]) end
return redis.call('XLEN', key)`

// TestStreamStateSurvivesCopies passes idempotency ids and released entries from Redis 8.8 through every kind of copy.
func TestStreamStateSurvivesCopies(t *testing.T) {
	t.Parallel()
	redis, dir := require.LatestRedis(t, "--repl-diskless-sync-delay", "0"), t.TempDir()
	c, standby := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 4}), harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2})
	n, other := c.Nodes[0], standby.Nodes[0]
	source, conn, copied := harness.Dial(t, redis), harness.Dial(t, n.Plain), harness.Dial(t, other.Plain)
	katakv := func(args ...string) string {
		t.Helper()
		r := harness.RunKatakv(t, args...)
		if r.Code != 0 {
			t.Fatalf("%q: %+v", args, r)
		}
		return r.Stdout
	}
	added := 0
	await := func(at *client.Conn) {
		t.Helper()
		for key, entries := range idempotentStreams {
			harness.Eventually(t, func() error {
				if pending, err := at.Do(t.Context(), "XPENDING", key, "g"); err != nil || pending.Elems[0].Int != int64(entries+added) {
					return fmt.Errorf("%s has the pending entries %v: %w", key, pending, err)
				}
				return nil
			})
		}
	}
	extend := func(at *client.Conn) { // by a cross-shard script
		for key, entries := range idempotentStreams {
			harness.Do(t, at, "EVAL", fillIdempotently, 2, key, "a", entries+added+1, entries+added+2)
		}
		added += 2
	}
	check := func(kind string, at *client.Conn) {
		t.Helper()
		for key, entries := range idempotentStreams {
			checkStreamState(t, kind, at, key, entries, entries+added)
		}
	}
	for key, entries := range idempotentStreams {
		harness.Do(t, source, "EVAL", fillIdempotently, 1, key, 1, entries)
	}
	harness.Do(t, source, "ARLEN", "array")
	if look := katakv("import", "redis://"+redis, "--look", "--addr", n.Plain); !strings.Contains(look, "ARLEN (calls: 1)") || strings.Count(look, "(calls") != 1 {
		t.Errorf("--look says %s", look)
	}
	harness.Change(t, c, "set", "feed=true")
	run := startImport(t, "import", "redis://"+redis, "--addr", n.Plain, "--state", filepath.Join(dir, "import"))
	await(conn)
	extend(source)
	await(conn)
	run.interrupt(t)

	harness.Change(t, standby, "set", "follow=katakv://"+n.Plain)
	latest, older := require.LatestRedis(t), require.Redis(t)
	followers := []*client.Conn{copied}
	for i, addr := range []string{latest, older} {
		startImport(t, "export", "redis://"+addr, "--follow", "--addr", n.Plain, "--state", filepath.Join(dir, fmt.Sprint("export", i)))
		followers = append(followers, harness.Dial(t, addr))
	}
	for range 2 {
		extend(conn)
		for _, follower := range followers {
			await(follower)
		}
	}
	check("export --follow", followers[1])
	harness.Change(t, standby, "set", "follow=none")
	check("standby", copied)

	katakv("backup", filepath.Join(dir, "backup"), "--addr", n.Plain)
	katakv("export", filepath.Join(dir, "dump.rdb"), "--addr", n.Plain)
	for _, args := range [][]string{{"restore", filepath.Join(dir, "backup")}, {"import", filepath.Join(dir, "dump.rdb")}} {
		harness.Do(t, copied, "FLUSHALL")
		katakv(append(args, "--addr", other.Plain)...)
		for key := range idempotentStreams {
			harness.Do(t, copied, "COPY", key, "a", "REPLACE")
			harness.Do(t, copied, "RENAME", "a", key)
		}
		check(args[0]+", COPY and RENAME", copied)
	}
	loaded := harness.Dial(t, require.LatestRedis(t, "--dir", dir))
	await(loaded)
	check("RDB export", loaded)
}

// checkStreamState requires that entry number first is claimed first, and that repeated messages add nothing.
func checkStreamState(t *testing.T, kind string, conn *client.Conn, key string, first, length int) {
	t.Helper()
	const claim = `local e = redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 1, 'CLAIM', 3600000, 'STREAMS', KEYS[1], '>')[1][2][1]
		return e[2][2] .. ' ' .. e[4]`
	if got, want := harness.Do(t, conn, "EVAL", claim, 1, key).Text(), fmt.Sprint(first, 7); got != want {
		t.Errorf("%s: %s: claimed entry and deliveries are %s, want %s", kind, key, got, want)
	}
	for _, from := range []int{1, length - 8} {
		if got := harness.Do(t, conn, "EVAL", fillIdempotently, 1, key, from, from+8).Int; got != int64(length) {
			t.Errorf("%s: %s has %d entries after duplicates, want %d", kind, key, got, length)
		}
	}
}
