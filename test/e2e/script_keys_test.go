package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/test/harness"
)

// Rspamd passes all tokens of a mail in one entry of KEYS.
func TestScriptsTakeDataInKeys(t *testing.T) {
	data := strings.Repeat("t", 3*katakv.MaxKeyBytes)
	for i, node := range harness.Borrow(t).Nodes {
		conn, counter := harness.Dial(t, node.Plain), fmt.Sprint("tokens:", i)
		for _, c := range []struct {
			command, script string
			keys            []any
		}{
			{"EVAL", "return redis.call('incrby', KEYS[1], #KEYS[2])", []any{counter, data}},
			{"EVAL_RO", "return tonumber(redis.call('get', KEYS[2]))", []any{data, counter}},
			{"EVAL", "return #KEYS[1]", []any{data}},
		} {
			got := harness.Do(t, conn, append([]any{c.command, c.script, len(c.keys)}, c.keys...)...)
			if got.Int != int64(len(data)) {
				t.Errorf("node %d: %s: got %v, want %d", i+1, c.script, got, len(data))
			}
		}
		_, err := conn.Do(t.Context(), "EVAL", "return redis.call('set', KEYS[1], 1)", 1, data)
		harness.WantTold(t, "its use as a key", fmt.Sprint(err), fmt.Sprintf("key of %d bytes is over the limit", len(data)))
	}
}
