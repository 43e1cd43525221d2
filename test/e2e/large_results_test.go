package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestLargeScriptResults returns results through the spool: from a core, a long read and the cross-shard executor.
func TestLargeScriptResults(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 3, Shards: 3})
	const result = ` local row = {('x'):rep(1e5), 1.5, true, false, {ok = 'fine'}, {double = 2.5}, {map = {k = 1}}, {}}
		local rows = {} for i = 1, ARGV[1] do rows[i] = row end return rows`
	const rows, write = 700, "redis.call('incr', KEYS[1]) redis.call('publish', 'c', 'm')"
	for i, script := range [][]any{
		{"EVAL", write + result, 1, "a"},
		{"EVAL", write + result, 1, "a"}, // at least one is forwarded
		{"EVAL_RO", "redis.call('get', '{a}undeclared')" + result, 1, "a"},
		{"EVAL", write + " redis.call('incr', 'b')" + result, 1, "a"},
	} {
		conn := harness.DialWith(t, c.Nodes[i%3].Plain, client.Options{Protocol: min(2+i, 3)})
		if i == 2 {
			harness.Do(t, conn, "CLIENT", "TRACKING", "ON")
		}
		want := harness.Do(t, conn, append(script, 1)...).Elems[0]
		replies := doTogether(t, conn, append(script, rows), []any{"ECHO", "next"})
		got := replies[0].Elems
		if len(got) != rows || !sameValue(got[0], want) || !sameValue(got[rows-1], want) || replies[1].Text() != "next" {
			t.Errorf("script %d: the result of %d rows differs", i, len(got))
		}
	}
	_, err := harness.Dial(t, c.Nodes[0].Plain).Do(t.Context(), "EVAL", write+result, 1, "a", 100*rows)
	harness.WantTold(t, "a result of 7 GB", fmt.Sprint(err), "the script takes too much memory")
	harness.WantGet(t, c.Nodes[0].Plain, "a", "6")
	wantEmptySpools(t, c.Nodes...)
}

// TestLargeReadTransaction reads more in one MULTI than a shard may return, from one slot and from several.
func TestLargeReadTransaction(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 2, Replicas: 1, Shards: 2})
	const reads = 700
	for i, other := range []string{"{job}other", "other"} {
		conn := harness.DialWith(t, c.Nodes[i].Plain, client.Options{Protocol: 2 + i})
		harness.Do(t, conn, "HSET", "job", "data", strings.Repeat("x", 100_000), "status", "queued")
		harness.Do(t, conn, "SET", other, "value")
		want := harness.Do(t, conn, "HGETALL", "job")
		commands := slices.Concat([][]any{{"MULTI"}}, slices.Repeat([][]any{{"HGETALL", "job"}}, reads),
			[][]any{{"PING"}, {"GET", other}, {"EXEC"}})
		got := doTogether(t, conn, commands...)[len(commands)-1].Elems
		if len(got) != reads+2 || !sameValue(got[0], want) || !sameValue(got[reads-1], want) || got[reads+1].Text() != "value" {
			t.Errorf("with the key %s: the %d replies differ", other, len(got))
		}
	}
}
