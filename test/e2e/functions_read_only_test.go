package e2e

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestReadOnlyClusterKeepsFunctions: a change after the cutover of an export would be missing from the Redis.
func TestReadOnlyClusterKeepsFunctions(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, conn, "FUNCTION", "LOAD", admissionLibrary)
	harness.Change(t, c, "set", "read-only=true")
	for _, args := range [][]any{
		{"FUNCTION", "FLUSH"}, {"FUNCTION", "DELETE", "admission"}, {"FUNCTION", "LOAD", "REPLACE", admissionLibrary},
	} {
		if _, err := conn.Do(t.Context(), args...); err == nil || !strings.Contains(err.Error(), "READONLY") {
			t.Errorf("%v: got %v, want READONLY", args[:2], err)
		}
	}
	if got := len(harness.Do(t, conn, "FUNCTION", "LIST").Elems); got != 1 {
		t.Errorf("the cluster has %d libraries, want 1", got)
	}
}
