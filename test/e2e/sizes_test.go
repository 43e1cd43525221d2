package e2e

import (
	"fmt"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// Pipelines of which nobody reads a reply before all is sent are answered whole, and so is one command of as many keys.
func TestLongPipelines(t *testing.T) {
	t.Parallel()
	commands := harness.Sized(40_000, 200_000)
	c := harness.Start(t, localcluster.Options{Shards: 4})
	// The timeout covers a whole Flush, which returns only when the server has executed most of the pipeline.
	conn := harness.DialWith(t, c.Nodes[0].Plain, client.Options{Timeout: harness.Patience})
	key := func(i int) string { return fmt.Sprint("{pipeline}", i) }
	value := func(i int) string { return fmt.Sprint(strings.Repeat("v", 500), i) }
	pipeline := func(name string, command func(i int) []any, right func(i int, reply client.Value) bool) {
		for i := range commands {
			if err := conn.Send(command(i)...); err != nil {
				t.Fatal(err)
			}
		}
		if err := conn.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		for i := range commands {
			if reply, err := conn.Receive(t.Context()); err != nil || !right(i, reply) {
				t.Fatalf("%s %d: %.60q, %v", name, i, reply.Text(), err)
			}
		}
	}
	pipeline("SET", func(i int) []any { return []any{"SET", key(i), value(i)} }, func(_ int, v client.Value) bool { return v.Text() == "OK" })
	pipeline("GET", func(i int) []any { return []any{"GET", key(i)} }, func(i int, v client.Value) bool { return v.Text() == value(i) })

	all := []any{"EXISTS"}
	for i := range commands {
		all = append(all, key(i))
	}
	if found, err := conn.Do(t.Context(), all...); err != nil || found.Int != int64(commands) {
		t.Errorf("EXISTS of all keys: %v, %v", found.Int, err)
	}
	harness.CheckMemory(t, c, "resident memory")
}
