package e2e

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/store/script"
	"github.com/katakv/katakv/test/harness"
)

var cachedScriptsField = regexp.MustCompile(`number_of_cached_scripts:(\d+)`)

// TestValuesInScripts writes values into the text of EVAL, on the node of a 128 MiB container. The node stays within
// that, and keeps the script that another client calls by its hash.
func TestValuesInScripts(t *testing.T) {
	const scripts, containerBytes = 10_000, 128 << 20
	n := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, ServeArgs: []string{"--memory", "96MiB"}}).Nodes[0]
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
			harness.Do(t, other, "EVALSHA", script.Hash([]byte(inUse)), 1, "calls")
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
	peak := harness.Memory(t, n, "VmHWM")
	harness.Figure(t, "peak memory after 10,000 scripts of 4 KB", float64(peak)/(1<<20), "MiB")
	if peak > containerBytes {
		t.Errorf("the node took %d MiB", peak>>20)
	}
}
