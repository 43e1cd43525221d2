package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/lualib"
	"github.com/katakv/katakv/test/harness"
)

// startSmallNode starts a node with the memory that it has in a container of 128 MiB.
func startSmallNode(t *testing.T) *localcluster.Node {
	t.Helper()
	return harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, ServeArgs: []string{"--memory", "96MiB"}}).Nodes[0]
}

// checkFitsContainer checks the peak memory of a node from startSmallNode.
func checkFitsContainer(t *testing.T, n *localcluster.Node, load string) {
	t.Helper()
	peak := harness.Memory(t, n, "VmHWM")
	harness.Figure(t, "peak memory with "+load, float64(peak)/(1<<20), "MiB")
	if peak > 128<<20 {
		t.Errorf("the node took %d MiB", peak>>20)
	}
}

var cachedScriptsField = regexp.MustCompile(`number_of_cached_scripts:(\d+)`)

// TestValuesInScripts writes values into the text of EVAL. The node stays within its memory, and keeps the script that
// another client calls by its hash.
func TestValuesInScripts(t *testing.T) {
	const scripts = 10_000
	n := startSmallNode(t)
	conn, other := harness.Dial(t, n.Plain), harness.Dial(t, n.Plain)
	cached := func() int {
		field := cachedScriptsField.FindStringSubmatch(harness.Do(t, conn, "INFO", "memory").Text())
		if field == nil {
			t.Fatal("INFO has no number_of_cached_scripts")
		}
		count, _ := strconv.Atoi(field[1])
		return count
	}
	const inUse = "return redis.call('INCR', KEYS[1])"
	harness.Do(t, other, "EVAL", inUse, 1, "calls")
	if got := cached(); got != 1 {
		t.Errorf("got %d cached scripts, want 1", got)
	}
	values := []string{"'" + strings.Repeat("x", 4000) + "'", "{" + strings.Repeat("'a value',", 400) + "}"}
	for i := range scripts {
		if i%1000 == 0 {
			harness.Do(t, other, "EVALSHA", lualib.Hash([]byte(inUse)), 1, "calls")
		}
		harness.Do(t, conn, "EVAL", fmt.Sprintf("local v = %s return #v + %d", values[i%2], i), 1, "k")
	}
	if got := cached(); got < 500 || got > 1000 {
		t.Errorf("got %d cached scripts, want the 3 MiB that a node of this size keeps", got)
	}
	harness.Do(t, conn, "SCRIPT", "FLUSH")
	if got := cached(); got != 0 {
		t.Errorf("after SCRIPT FLUSH: got %d cached scripts", got)
	}
	checkFitsContainer(t, n, "10,000 scripts of 4 KB")
}

// TestTrackingOnSmallNode reads more keys with CLIENT TRACKING than the node has memory for.
func TestTrackingOnSmallNode(t *testing.T) {
	const reads, keysPerRead = 250, 1000
	n := startSmallNode(t)
	conn := harness.Dial(t, n.Plain)
	harness.Do(t, conn, "CLIENT", "TRACKING", "ON")
	for read := range reads {
		words := []any{"MGET"}
		for i := range keysPerRead {
			words = append(words, fmt.Sprintf("user:profile:%020d", read*keysPerRead+i))
		}
		harness.Do(t, conn, words...)
	}
	limit := harness.Do(t, conn, "CONFIG", "GET", "tracking-table-max-keys").Elems[1].Text()
	if info := harness.Do(t, conn, "INFO", "stats").Text(); !strings.Contains(info, "tracking_total_keys:"+limit+"\r") {
		t.Errorf("the table does not have the %s keys of its limit: %s", limit, info)
	}
	checkFitsContainer(t, n, "250,000 tracked reads")
}

// TestKeysOnSmallNode lists 28 MB of key names, which is more than a quarter of the node's memory.
func TestKeysOnSmallNode(t *testing.T) {
	const keys, keyBytes = 5200, 10_000
	conn := harness.Dial(t, startSmallNode(t).Plain)
	for i := 0; i < keys; i += 100 {
		harness.Do(t, conn, "EVAL", "for i = ARGV[1], ARGV[1] + 99 do redis.call('SET', i % 4 .. ARGV[2] .. i, 1) end",
			0, i, strings.Repeat("k", keyBytes))
	}
	_, err := conn.Do(t.Context(), "KEYS", "*")
	if err == nil || !strings.Contains(err.Error(), "the keys take more than 48 MiB: use SCAN") {
		t.Errorf("got %v, want an error that names the limit", err)
	}
	if got := len(harness.Do(t, conn, "KEYS", "0*").Elems); got != keys/4 {
		t.Errorf("a narrower pattern: got %d keys, want %d", got, keys/4)
	}
}
