package failures

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestHistoryYieldsToWrites overwrites a few keys with more than the disk holds, while a reader of the feed pauses.
func TestHistoryYieldsToWrites(t *testing.T) {
	dir := t.TempDir()
	harness.SmallDisk(t, harness.Sized(100, 200), dir)
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, DataDirs: []string{filepath.Join(dir, "data")}})
	harness.Change(t, c, "set", "feed=true")
	node, values := c.Nodes[0], harness.Bulk{ValueBytes: 50_000}
	answer, err := harness.HTTPDo("GET", node.HTTP, "/v1/changes?follow=false", nil)
	var start toldChange
	if err != nil || json.Unmarshal(answer.Body, &start) != nil {
		t.Fatalf("got %s, %v; want a position", answer.Body, err)
	}
	conn := harness.Dial(t, node.Plain)
	for i := range harness.Sized(1800, 16_000) {
		harness.Do(t, conn, "SET", values.Key(i%harness.Sized(10, 100)), values.Value(i))
	}
	answer, err = harness.HTTPDo("GET", node.HTTP, "/v1/changes?follow=false&after="+start.Position, nil)
	if err != nil || answer.Status != http.StatusGone {
		t.Fatalf("the old position: got %d, %v; want 410", answer.Status, err)
	}
	harness.WaitForLog(t, node, "has lost its position")
}
