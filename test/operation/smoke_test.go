package operation

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestDataSurvivesACrash is the smoke test that .ci/portable also runs against the portable and the arm64 build.
// Emulated nodes are slow and may hold extra elections, so every command is idempotent and is retried.
func TestDataSurvivesACrash(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 2})
	do := func(n *localcluster.Node, args ...any) (text string) {
		t.Helper()
		harness.Eventually(t, func() error {
			conn := harness.Dial(t, n.Plain)
			defer conn.Close()
			value, err := conn.Do(t.Context(), args...)
			text = value.Text()
			return err
		})
		return text
	}
	large := strings.Repeat("0123456789", 30_000) // several socket reads and disk blocks
	do(c.Nodes[0], "MSET", "a", large, "b", "other shard")
	do(c.Nodes[1], "ZADD", "scores", "0.25", "alice")
	do(c.Nodes[2], "EVAL", "return redis.call('HSET', KEYS[1], 'answer', 6 * 7)", 1, "hash")

	harness.KillAll(t, c)
	harness.StartAll(t, c)
	harness.WaitReady(t, c)

	for _, n := range c.Nodes {
		for want, read := range map[string][]any{
			large:         {"GET", "a"},
			"other shard": {"GET", "b"},
			"0.25":        {"ZSCORE", "scores", "alice"},
			"42":          {"HGET", "hash", "answer"},
		} {
			if got := do(n, read...); got != want {
				t.Errorf("%v at node %d: got %.20q (%d bytes), want %.20q", read, n.ID, got, len(got), want)
			}
		}
	}
	version := strings.Fields(harness.RunKatakv(t, "version").Stdout)[1]
	if info := do(c.Nodes[0], "INFO", "server"); !strings.Contains(info, "katakv_version:"+version+"\r\n") {
		t.Errorf("INFO does not report version %s:\n%s", version, info)
	}
}
