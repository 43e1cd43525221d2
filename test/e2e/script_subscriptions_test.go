package e2e

import (
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// A script sees the subscriptions of all nodes, wherever it runs.
func TestPubSubInScripts(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 3})
	for i, subscription := range [][]any{
		{"SUBSCRIBE", "news"},
		{"SUBSCRIBE", "news"},
		{"SUBSCRIBE", "other"},
		{"SSUBSCRIBE", "shard"},
		{"PSUBSCRIBE", "n*"},
		{"PSUBSCRIBE", "n*"},
	} {
		harness.Do(t, harness.Dial(t, c.Nodes[i%3].Plain), subscription...)
	}
	const script = `local function ask(...) return table.concat(redis.call('pubsub', ...), ',') end
		return table.concat({ask('channels'), ask('channels', 'n*'), ask('numsub', 'news', 'none'),
			ask('shardchannels'), ask('shardnumsub', 'shard'), redis.call('pubsub', 'numpat')}, ' ')`
	const want = "news,other news news,2,none,0 shard shard,1 1"
	for _, n := range c.Nodes {
		conn := harness.Dial(t, n.Plain)
		for _, call := range [][]any{
			{"EVAL", script, 0}, {"EVAL_RO", script, 1, "a"}, {"EVAL", script, 3, "a", "b", "c"},
		} {
			if got := harness.Do(t, conn, call...).Text(); got != want {
				t.Errorf("%v with %v keys through node %d: got %q, want %q", call[0], call[2], n.ID, got, want)
			}
		}
	}
	exec := func(other ...any) client.Value {
		conn := harness.Dial(t, c.Nodes[0].Plain)
		for _, call := range [][]any{{"MULTI"}, {"EVAL", script, 1, "a"}, other} {
			harness.Do(t, conn, call...)
		}
		return harness.Do(t, conn, "EXEC").Elems[0]
	}
	harness.WantTold(t, "with keys of several shards", exec("MSET", "b", 1, "c", 1).Text(), want)
	harness.WantTold(t, "with a flush", exec("FLUSHDB").Text(), "PUBSUB in a transaction with FLUSHDB")
	harness.WantTold(t, "with KATA", exec("KATA", "GET", "b").Text(), "or a KATA command")
}
