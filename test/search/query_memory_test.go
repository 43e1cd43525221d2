package search

import (
	"strings"
	"sync"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// Large queries whose replies together exceed the node's memory take turns. One that is too large by itself is refused.
func TestLargeQueriesStayWithinMemory(t *testing.T) {
	require.Linux(t, "the peak memory of a process")
	n := harness.Start(t, localcluster.Options{
		Nodes: 1, Replicas: 1, Shards: 12, ServeArgs: []string{"--memory", "384MiB"},
	}).Nodes[0]
	d := openDialog(t, n.Plain)
	d.addItems(1000, strings.Repeat("x", 30<<10))
	var clients sync.WaitGroup
	for i := range 16 {
		conn, command, want := openDialog(t, n.Plain).conn, "FT.SEARCH items * LIMIT 0 10000 TIMEOUT 0", 2001
		if i%2 == 0 {
			command, want = "FT.AGGREGATE items * LOAD 1 padding TIMEOUT 0", 1001
		}
		clients.Go(func() {
			if reply, err := conn.Do(t.Context(), dialogArgs(command)...); len(reply.Elems) != want {
				t.Errorf("%s: got %d elements and %v", command, len(reply.Elems), err)
			}
		})
	}
	clients.Wait()
	d.run(`FT.SEARCH items * LIMIT 0 1000 RETURN %s => -ERR the result exceeds 96 MiB...
		FT.AGGREGATE items * LOAD %[1]s => -ERR the result exceeds 96 MiB...`,
		"12 padding AS a padding AS b padding AS c padding AS d")
	peak := harness.Memory(t, n, "VmHWM") >> 20
	if t.Logf("peak memory: %d MiB", peak); peak > 384 {
		t.Error("the node has exceeded --memory")
	}
}
