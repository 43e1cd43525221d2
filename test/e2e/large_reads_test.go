package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// smallNode has little memory for reads, so that replies of a few MB overflow to the disk.
var smallNode = []string{"--memory", "128MiB"}

// doTogether sends commands together, and returns their replies.
func doTogether(t *testing.T, conn *client.Conn, commands ...[]any) (replies []client.Value) {
	t.Helper()
	sendTogether(t, conn, commands...)
	for _, command := range commands {
		reply, err := conn.Receive(t.Context())
		if err != nil {
			t.Fatalf("%.40v: %v", command[:min(2, len(command))], err)
		}
		replies = append(replies, reply)
	}
	return replies
}

func sendTogether(t *testing.T, conn *client.Conn, commands ...[]any) {
	t.Helper()
	for _, command := range commands {
		if err := conn.Send(command...); err != nil {
			t.Fatal(err)
		}
	}
	if err := conn.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// addElements adds the elements 0 to n-1 to a key. args returns the arguments for one.
func addElements(t *testing.T, conn *client.Conn, verb, key string, n int, args func(i int) []any) {
	t.Helper()
	for from, step := 0, max(n/100, 1); from < n; from += step {
		command := []any{verb, key}
		for i := from; i < min(from+step, n); i++ {
			command = append(command, args(i)...)
		}
		harness.Do(t, conn, command...)
	}
}

func sameValue(a, b client.Value) bool {
	return a.Kind == b.Kind && a.Text() == b.Text() && slices.EqualFunc(a.Elems, b.Elems, sameValue)
}

func wantEmptySpools(t *testing.T, nodes ...*localcluster.Node) {
	t.Helper()
	for _, n := range nodes {
		harness.Eventually(t, func() error {
			if size := harness.Metric(t, n, "katakv_spool_bytes"); size > 0 {
				return fmt.Errorf("node %d still spools %v bytes", n.ID, size)
			}
			return nil
		})
	}
}

// A transaction builds its replies in memory, so it shows what the spooled ones must be.
func TestSpooledRepliesEqualBuiltOnes(t *testing.T) {
	t.Parallel()
	const n = 1200
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 12, ServeArgs: smallNode})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	element := func(i int) string { return fmt.Sprintf("%02000d", i) }
	addElements(t, conn, "HSET", "h", n, func(i int) []any { return []any{i, element(i)} })
	addElements(t, conn, "ZADD", "z", n, func(i int) []any { return []any{float64(i) / 4, element(i)} })
	addElements(t, conn, "SADD", "s", n, func(i int) []any { return []any{element(i)} })
	addElements(t, conn, "RPUSH", "l", n, func(i int) []any { return []any{element(i)} })
	doTogether(t, conn, slices.Repeat([][]any{{"XADD", "x", "*", "f", element(0)}}, n)...)
	long := strings.Repeat("v", 3<<20)
	doTogether(t, conn, []any{"SET", "v", long}, []any{"JSON.SET", "j", "$", `"` + long + `"`}, []any{"EXPIRE", "h", 9999})
	reads := [][]any{
		{"HGETALL", "h"},
		{"HKEYS", "h"},
		{"HVALS", "h"},
		{"SMEMBERS", "s"},
		{"LRANGE", "l", 1, -2},
		{"LRANGE", "l", 1, 0},
		{"ZRANGE", "z", 0, -1, "WITHSCORES"},
		{"ZRANGE", "z", 0, 1, "WITHSCORES"},
		{"ZREVRANGEBYSCORE", "z", "inf", 1},
		{"XRANGE", "x", "-", "+"},
		{"XREVRANGE", "x", "+", "-", "COUNT", n - 1},
		{"XREAD", "STREAMS", "x", 0},
		{"GET", "v"},
		{"JSON.GET", "j", "$"},
		{"SUNION", "s", "{s}absent"},
		{"ZUNION", 1, "z", "WITHSCORES"},
	}
	for i, node := range c.Nodes {
		conn := harness.DialWith(t, node.Plain, client.Options{Protocol: min(2+i, 3)})
		if i == 2 {
			harness.Do(t, conn, "CLIENT", "TRACKING", "ON")
		}
		together := doTogether(t, conn, reads...)
		for j, read := range reads {
			write := []any{"INCR", fmt.Sprintf("{%v}counter", read[1])}
			want := doTogether(t, conn, []any{"MULTI"}, read, []any{"EXEC"})[2].Elems[0]
			for how, got := range map[string]client.Value{
				"among reads": together[j], "among writes": doTogether(t, conn, write, read, write)[1],
			} {
				if !sameValue(got, want) {
					t.Errorf("node %d, %v %s: the reply of %d elements differs", node.ID, read, how, len(got.Elems))
				}
			}
		}
	}
	wantEmptySpools(t, c.Nodes...)
}

// TestReadsOfAnySize reads a hash that exceeds the limit of replies in memory.
func TestReadsOfAnySize(t *testing.T) {
	t.Parallel()
	const n = 1900
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3, ServeArgs: smallNode})
	harness.SpreadLeaders(t, c)
	leader := c.Nodes[leaderOf(t, c.Nodes[0], "h")-1]
	follower := c.Nodes[leader.ID%3]
	conn, value := harness.Dial(t, follower.Plain), strings.Repeat("v", 40_000)
	addElements(t, conn, "HSET", "h", n, func(i int) []any { return []any{i, value} })
	all := []any{"HGETALL", "h"}
	wantFields := func(what string, got client.Value, least, most int) {
		t.Helper()
		whole := 0
		for _, e := range got.Elems {
			if string(e.Bytes) == value {
				whole++
			}
		}
		if fields := len(got.Elems) / 2; whole != n || fields < least || fields > most {
			t.Errorf("%s: got %d fields and %d values, want %d to %d and %d", what, fields, whole, least, most, n)
		}
	}

	// More clients than there are turns for long reads stop reading.
	var stalled []*client.Conn
	for _, node := range []*localcluster.Node{leader, leader, follower} {
		stalled = append(stalled, harness.Dial(t, node.Plain))
		sendTogether(t, stalled[len(stalled)-1], []any{"HLEN", "h"}, all)
		if _, err := stalled[len(stalled)-1].Receive(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	replies := doTogether(t, conn, []any{"HSET", "h", "before", 1}, all, []any{"HDEL", "h", "before"})
	wantFields("between writes", replies[1], n+1, n+1)
	// These writes are in different shards, so the pipeline is first tried as a transaction.
	replies = doTogether(t, conn, []any{"INCR", "a"}, []any{"INCR", "b"}, []any{"INCR", "c"}, all, []any{"INCR", "b"})
	if wantFields("between writes of other shards", replies[3], n, n); replies[4].Int != 2 {
		t.Errorf("the last write returned %d, want 2", replies[4].Int)
	}
	late, err := stalled[2].Receive(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	wantFields("read late", late, n, n)
	stalled[0].Close()
	stalled[1].Close()
	wantEmptySpools(t, c.Nodes...)

	const expiring = 20_000 // one in each millisecond
	harness.Do(t, conn, "EVAL", "for i = 1, ARGV[1] do redis.call('HSETEX', KEYS[1], 'PX', i, 'FIELDS', 1, -i, '') end",
		1, "h", expiring)
	wantFields("while fields expire", harness.Do(t, conn, all...), n, n+expiring-1)

	sendTogether(t, conn, all)
	harness.Eventually(t, func() error {
		if harness.Metric(t, follower, "katakv_spool_bytes") == 0 {
			return fmt.Errorf("node %d has no page yet", follower.ID)
		}
		return nil
	})
	if err := leader.Kill(); err != nil {
		t.Fatal(err)
	}
	if late, err = conn.Receive(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantFields("after a kill of the leader", late, n, n+expiring-1)
	wantEmptySpools(t, follower)
}

func TestLargeSets(t *testing.T) {
	t.Parallel()
	n := harness.Sized(22_000, 1_100_000)
	for _, shards := range []int{1, 12} {
		c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: shards})
		conn := harness.Dial(t, c.Nodes[0].Plain)
		addElements(t, conn, "SADD", "large", n, func(i int) []any { return []any{i} })
		addElements(t, conn, "SADD", "small", n/5, func(i int) []any { return []any{n - 10 + i} })
		members, common := harness.Do(t, conn, "SMEMBERS", "large"), harness.Do(t, conn, "SINTER", "small", "large")
		if len(members.Elems) != n || len(common.Elems) != 10 {
			t.Errorf("%d shards: got %d members, and %d in common", shards, len(members.Elems), len(common.Elems))
		}
	}
}

func TestReadersStayWithinMemory(t *testing.T) {
	t.Parallel()
	const fields = 20_000
	node := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, ServeArgs: smallNode}).Nodes[0]
	addElements(t, harness.Dial(t, node.Plain), "HSET", "h", fields, func(i int) []any {
		return []any{i, fmt.Sprintf("%095d", i)}
	})
	var readers sync.WaitGroup
	for range 20 {
		conn := harness.Dial(t, node.Plain)
		readers.Go(func() {
			for range harness.Sized(5, 50) {
				if got, err := conn.Do(t.Context(), "HGETALL", "h"); len(got.Elems) != 2*fields {
					t.Errorf("got %d values, %v", len(got.Elems), err)
				}
			}
		})
	}
	readers.Wait()
	peak := harness.Memory(t, node, "VmHWM") >> 20
	if harness.Figure(t, "peak memory with 20 readers of 2 MB", float64(peak), "MiB"); peak > 128 {
		t.Errorf("the node took %d MiB", peak)
	}
}
