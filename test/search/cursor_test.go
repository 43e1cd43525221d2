package search

import (
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// The rows exceed the memory of a query, because each has its padding many times.
func TestLargeCursorSurvivesSplitAndFailover(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Shards: 3, ServeArgs: []string{"--memory", "384MiB"}})
	harness.SpreadLeaders(t, c)
	readers := []dialog{openDialog(t, c.Nodes[0].Plain), openDialog(t, c.Nodes[1].Plain)}
	items := harness.Sized(5000, 100_000)
	readers[0].addItems(items, strings.Repeat("x", 10<<20/items))
	page := readers[0].do(`FT.AGGREGATE items * LOAD 2 __key padding APPLY format("%s"%s) AS long WITHCURSOR COUNT 100`,
		strings.Repeat("%s", 10), strings.Repeat(",@padding", 10)).Elems
	rows, last := 0, ""
	for i := 0; ; i++ {
		for _, row := range page[0].Elems[1:] {
			key := row.Elems[1].Text()
			if key <= last {
				t.Fatalf("%s follows %s", key, last)
			}
			rows, last = rows+1, key
		}
		if page[1].Int == 0 {
			break
		}
		switch i {
		case 10:
			harness.Change(t, c, "split", "s1")
		case 21:
			_ = c.Nodes[2].Kill()
		}
		harness.Eventually(t, func() error { // an error of a shard loses no rows
			reply, err := readers[i%2].conn.Do(t.Context(), "FT.CURSOR", "READ", "items", page[1].Int)
			if err == nil {
				page = reply.Elems
			}
			return err
		})
	}
	if rows != items {
		t.Errorf("got %d rows, want %d", rows, items)
	}
}
