package e2e

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// TestMigrate moves a key of each type to Redis and back, from and to databases that are spread or in one shard, and a
// large collection.
func TestMigrate(t *testing.T) {
	t.Parallel()
	c := harness.Borrow(t)
	dial := func(addr string) *client.Conn {
		conn, err := client.Dial(t.Context(), addr, client.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	address := require.Redis(t, "--requirepass", "secret")
	here, redis := dial(c.Nodes[0].Plain), dial(address)
	harness.Do(t, redis, "AUTH", "secret")
	redisHost, redisPort, _ := net.SplitHostPort(address)
	host, port, _ := net.SplitHostPort(c.Nodes[1].Plain)
	reads := [][]any{
		{"GET", "string"},
		{"HGETALL", "hash"},
		{"LRANGE", "list", 0, -1},
		{"SORT", "set"},
		{"ZRANGE", "zset", 0, -1, "WITHSCORES"},
		{"XRANGE", "stream", "-", "+"},
		{"XINFO", "GROUPS", "stream"},
		{"HLEN", "large"},
		{"HGET", "large", "f7777"},
	}
	all := func(conn *client.Conn) (text string) {
		for _, read := range reads {
			text += fmt.Sprintf("%#v\n", harness.Do(t, conn, read...))
		}
		return text
	}
	for _, database := range []int{0, 3} {
		harness.Do(t, here, "SELECT", database)
		harness.Do(t, redis, "SELECT", database+1)
		for _, line := range []string{
			"SET string x PXAT 9999999999999", "HSET hash f v", "RPUSH list b a c", "SADD set 1 2 3", "ZADD zset 1.5 a 2 b",
			"XADD stream 1-1 f v", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g c STREAMS stream >",
		} {
			var args []any
			for word := range strings.FieldsSeq(line) {
				args = append(args, word)
			}
			harness.Do(t, here, args...)
		}
		args := []any{"HSET", "large"}
		for f := range 10_000 {
			args = append(args, fmt.Sprint("f", f), strings.Repeat("v", f%100))
		}
		harness.Do(t, here, args...)
		want := all(here)
		keys := []any{"KEYS", "string", "hash", "list", "set", "zset", "stream", "large", "absent"}
		move := func(from *client.Conn, host, port string, database int, options ...any) {
			t.Helper()
			args := append([]any{"MIGRATE", host, port, "", database, harness.Patience.Milliseconds()}, append(options, keys...)...)
			if got := harness.Do(t, from, args...).Text(); got != "OK" {
				t.Fatalf("MIGRATE answers %q", got)
			}
			if left := harness.Do(t, from, "DBSIZE").Int; left != 0 {
				t.Errorf("%d keys stay", left)
			}
		}
		move(here, redisHost, redisPort, database+1, "AUTH", "secret")
		if got := all(redis); got != want {
			t.Errorf("database %d, at Redis:\n got %.2000s\nwant %.2000s", database, got, want)
		}
		if at := harness.Do(t, redis, "PEXPIRETIME", "string").Int; at != 9999999999999 {
			t.Errorf("at Redis the key expires at %d", at)
		}
		move(redis, host, port, database, "REPLACE")
		if got := all(here); got != want {
			t.Errorf("database %d, back here:\n got %.2000s\nwant %.2000s", database, got, want)
		}
	}
}
