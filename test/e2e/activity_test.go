package e2e

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/node/activity"
	"github.com/katakv/katakv/test/harness"
)

// TestActivity causes activity at some nodes, and looks for it at another.
func TestActivity(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 4})
	t.Run("top", func(t *testing.T) { testTop(t, c) })
	t.Run("permissions", func(t *testing.T) { testActivityPermissions(t, c) })
	t.Run("redis-cli", func(t *testing.T) {
		conn := harness.Dial(t, c.Nodes[1].Plain)
		harness.Eventually(t, func() error {
			_, _ = exchange(t.Context(), conn, slices.Repeat([][]any{{"INCR", "hottest"}}, 2000)...) // only load
			_, found, _ := strings.Cut(harness.RedisCLI(t, c.Nodes[0].Plain, "--hotkeys"), "hot key found")
			first, _, _ := strings.Cut(found, "\n")
			return containsAll(first, "hottest")
		})
	})
	t.Run("HOTKEYS", func(t *testing.T) { testHotKeysProfile(t, c) })
	t.Run("MONITOR", func(t *testing.T) { testMonitor(t, c) })
	t.Run("counts", func(t *testing.T) { testKeyCounts(t, c) })
}

func containsAll(text string, wanted ...string) error {
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			return fmt.Errorf("%q is missing from:\n%s", want, text)
		}
	}
	return nil
}

func testTop(t *testing.T, c *localcluster.Cluster) {
	conn := harness.Dial(t, c.Nodes[1].Plain)
	harness.Do(t, conn, "CLIENT", "SETNAME", "culprit")
	harness.Do(t, conn, append([]any{"RPUSH", "big\nlist"}, slices.Repeat([]any{"x"}, 5000)...)...)
	harness.Do(t, conn, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('undeclared', function() return redis.call('incr', 'b') end)")
	crossing := harness.Do(t, conn, "SCRIPT", "LOAD", "return redis.call('mset', KEYS[1], 1, KEYS[2], 1)").Text()
	tagged := harness.Do(t, conn, "SCRIPT", "LOAD", "return redis.call('del', KEYS[1], KEYS[2])").Text()
	harness.Do(t, conn, "BLPOP", "nothing", 0.3)
	var screen string
	harness.Eventually(t, func() error {
		for range 50 {
			harness.Do(t, conn, "GET", "hot\x1b[2J")
		}
		harness.Do(t, conn, "DEBUG", "SLEEP", 0.2)
		harness.Do(t, conn, "EVALSHA", crossing, 2, "a", "b")
		harness.Do(t, conn, "EVALSHA", tagged, 2, "{a}1", "{a}2")
		harness.Do(t, conn, "FCALL", "undeclared", 1, "a")
		screen = harness.RunKatakv(t, "top", "--once", "--limit", "32", "--addr", c.Nodes[0].Plain).Stdout
		return containsAll(screen, "CLIENT\n"+`hot\x1b[2J`, "culprit 127.", `big\x0alist`, "5000 elements", "DEBUG SLEEP", crossing,
			"\nundeclared ", "a (and undeclared keys)")
	})
	if t.Log("\n" + screen); strings.Contains(screen, "\x1b") || strings.Contains(screen, "\n"+tagged) {
		t.Error("the report has a control character, or a script within one shard")
	}
	for _, entry := range harness.Do(t, conn, "SLOWLOG", "GET", -1).Elems {
		if entry.Elems[3].Elems[0].Text() == "BLPOP" && entry.Elems[2].Int >= 300_000 {
			t.Errorf("the wait of a blocking command counts as slow: %v", entry)
		}
	}
}

func testActivityPermissions(t *testing.T, c *localcluster.Cluster) {
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "ACL", "SETUSER", "app", "on", ">p", "~app:*", "+info", "+hotkeys", "+scan", "+slowlog")
	harness.Do(t, conn, "ACL", "SETUSER", "nobody", "on", ">p", "~*", "+get")
	harness.Do(t, conn, "CONFIG", "SET", "slowlog-log-slower-than", 0)
	defer harness.Do(t, conn, "CONFIG", "SET", "slowlog-log-slower-than", 10_000)
	get := func(user, query string) string {
		a, err := harness.HTTPDo("GET", c.Nodes[0].HTTP, "/v1/activity"+query, nil, "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user+":p")))
		return fmt.Sprintf("status %d, %v: %s", a.Status, err, a.Body)
	}
	harness.Eventually(t, func() error {
		harness.Do(t, conn, "SETRANGE", "private", 200_000, "x")
		harness.Do(t, conn, "SETRANGE", "app:1", 100_000, "x")
		harness.Do(t, conn, "EVAL", "return 1", 4, "app:1", "private", "a", "b")
		got := get("app", "")
		if strings.Contains(got, "private") || strings.Contains(got, `"address"`) {
			t.Fatalf("the user sees too much: %s", got)
		}
		return errors.Join(containsAll(got, `"hot_keys":[{"key":"app:1"`, `"big_keys":[{"key":"app:1"`, `"hidden":["clients"]`),
			containsAll(get("nobody", ""), "status 403"), containsAll(get("app", "?limit=33"), "status 400"))
	})
}

func testHotKeysProfile(t *testing.T, c *localcluster.Cluster) {
	first, last := harness.Dial(t, c.Nodes[0].Plain), harness.Dial(t, c.Nodes[2].Plain)
	harness.Do(t, first, "HOTKEYS", "START", "METRICS", 1, "NET")
	harness.Eventually(t, func() error {
		harness.Do(t, first, "GET", "at-first")
		harness.Do(t, last, "GET", "at-last")
		return containsAll(plainText(harness.Do(t, last, "HOTKEYS", "GET")), "tracking-active 1", "at-first", "at-last")
	})
	harness.Do(t, last, "HOTKEYS", "STOP")
	harness.Eventually(t, func() error {
		return containsAll(plainText(harness.Do(t, first, "HOTKEYS", "GET")), "tracking-active 0")
	})
}

func testMonitor(t *testing.T, c *localcluster.Cluster) {
	monitor, err := net.Dial("tcp", c.Nodes[0].Plain)
	if err != nil {
		t.Fatal(err)
	}
	defer monitor.Close()
	lines, conn := bufio.NewReader(monitor), harness.Dial(t, c.Nodes[1].Plain)
	want := func(end string) {
		t.Helper()
		_ = monitor.SetDeadline(time.Now().Add(harness.Patience))
		if line, err := lines.ReadString('\n'); err != nil || !strings.HasSuffix(line, end+"\r\n") {
			t.Fatalf("got %.100s and %v, want %s", line, err, end)
		}
	}
	_, _ = monitor.Write([]byte("MONITOR\r\n"))
	want("+OK")
	awaitMissingNodes(t, c.Nodes[0], nil) // even a node that has stalled has now seen the monitor
	var commands [][]any
	for i := range 3000 { // several pages
		commands = append(commands, []any{"HGET", strings.Repeat("k", 1000), i})
	}
	_, _ = exchange(t.Context(), conn, append(commands, []any{"EVALSHA", "none", 0})...) // failed commands are shown too
	for i := range commands {
		want(fmt.Sprintf(`k" "%d"`, i))
	}
	want(`"EVALSHA" "none" "0"`)
	harness.Do(t, harness.Dial(t, c.Nodes[2].Cluster), "ECHO", "cluster port")
	want(`"ECHO" "cluster port"`)
	if _, err := harness.HTTPDo("GET", c.Nodes[2].HTTP, "/v1/kv/web", nil); err != nil {
		t.Fatal(err)
	}
	want(`"get" "web" "PEXPIRETIME"`)
}

// awaitMissingNodes waits until exactly the given nodes are missing from the JSON of katakv top.
func awaitMissingNodes(t *testing.T, n *localcluster.Node, missing []katakv.NodeID) {
	t.Helper()
	harness.Eventually(t, func() error {
		var s activity.Summary
		out := harness.RunKatakv(t, "top", "--addr", n.HTTP)
		if json.Unmarshal([]byte(out.Stdout), &s) != nil || !slices.Equal(s.MissingNodes, missing) {
			return fmt.Errorf("got %+v, want the missing nodes %v", out, missing)
		}
		return nil
	})
}

func testKeyCounts(t *testing.T, c *localcluster.Cluster) {
	conn := harness.Dial(t, c.Nodes[0].Plain)
	write := func(round string) {
		for _, db := range []int{5, 0} {
			harness.Do(t, conn, "SELECT", db)
			for i := range 10 {
				harness.Do(t, conn, "MSET", fmt.Sprint(round, i), 1, fmt.Sprint(i, round), 1)
				harness.Do(t, conn, "PEXPIRE", fmt.Sprint(round, i), 1+i%2*10_000_000)
			}
		}
		harness.CheckKeyCounts(t, c.Nodes[1].Plain)
	}
	write("first")
	harness.Change(t, c, "split", "s1", "--wait")
	write("split")
	harness.Do(t, conn, "FLUSHDB")
	write("flushed")
	if err := c.Nodes[2].Kill(); err != nil {
		t.Fatal(err)
	}
	awaitMissingNodes(t, c.Nodes[0], []katakv.NodeID{3})
	harness.CheckKeyCounts(t, c.Nodes[0].Plain)
}
