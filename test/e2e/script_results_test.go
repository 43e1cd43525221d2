package e2e

import (
	"fmt"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

func TestDeeplyNestedScriptResults(t *testing.T) {
	t.Parallel()
	const depth = 141
	script := fmt.Sprintf("local t = 1 for i = 1, %d do t = {t} end return t", depth)
	for _, n := range harness.Start(t, localcluster.Options{Shards: 2}).Nodes {
		conn := harness.Dial(t, n.Plain)
		for i, command := range [][]any{
			{"EVAL", script, 0},
			{"EVAL", script, 1, "a"},
			{"EVAL_RO", script, 1, "a"},
			{"EVAL", "redis.call('publish', 'c', 'm') redis.call('mset', 'a', 1, 'b', 1) " + script, 2, "a", "b"},
			{"KATA", "ONCE", "id", "EVAL", script, 2, "a", "b"}, // the later nodes get the stored reply
		} {
			got, innermost := 0, harness.Do(t, conn, command...)
			for ; len(innermost.Elems) == 1; innermost = innermost.Elems[0] {
				got++
			}
			if got != depth || innermost.Int != 1 {
				t.Errorf("node %d, command %d: got %v inside %d arrays, want 1 inside %d", n.ID, i, innermost, got, depth)
			}
		}
	}
}
