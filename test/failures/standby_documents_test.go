package failures_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestSmallChangesOfDocuments changes a document of 1 MB in small steps. The standby receives only those, and the
// archive can restore the state between them.
func TestSmallChangesOfDocuments(t *testing.T) {
	t.Parallel()
	const changes, maxBytesPerChange = 4, 16 << 10
	primary, archive := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}), t.TempDir()
	standby, link := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 3}), harness.NewLink(t, primary, 0)
	conn, copied := harness.Dial(t, primary.Nodes[0].Plain), harness.Dial(t, standby.Nodes[0].Plain)
	harness.Change(t, primary, "set", "feed=true", "archive="+archive)
	var items []string
	for i := range uint64(20000) {
		items = append(items, fmt.Sprintf(`{"n":%d,"id":"%x%x"}`, i, i*0x9e3779b97f4a7c15, i*i*0xbf58476d1ce4e5b9))
	}
	harness.Do(t, conn, "JSON.MSET", "doc", "$", `{"items":[`+strings.Join(items, ",")+"]}", "other", "$", "1")
	harness.Change(t, standby, "set", "follow="+link.URL)
	awaitFollowed(t, standby, time.Now())

	before := link.Bytes.Load()
	for i := range changes {
		path := fmt.Sprintf(".items[%d].n", i*4999)
		sum := harness.Do(t, conn, "JSON.NUMINCRBY", "doc", path, 1000000).Text()
		harness.Eventually(t, func() error { // so that changes cannot be merged
			if got := harness.DoIdempotent(t, copied, "JSON.GET", "doc", path).Text(); got != sum {
				return fmt.Errorf("the standby has %s, want %s", got, sum)
			}
			return nil
		})
	}
	each := (link.Bytes.Load() - before) / changes
	if t.Logf("%d bytes per change", each); each > maxBytesPerChange {
		t.Errorf("want at most %d", maxBytesPerChange)
	}
	want := harness.Do(t, conn, "JSON.GET", "doc").Text()
	changed := time.Now()
	harness.Do(t, conn, "JSON.SET", "other", "$", "2") // an idle cluster gets no new restore point
	point := harness.ArchivedAfter(t, archive, changed).Format(time.RFC3339Nano)
	harness.Do(t, conn, "JSON.ARRTRIM", "doc", "$.items", 5000, 6000)
	awaitFollowed(t, standby, time.Now())
	if harness.Do(t, copied, "JSON.GET", "doc").Text() != harness.Do(t, conn, "JSON.GET", "doc").Text() {
		t.Error("the standby has another document")
	}
	region{Cluster: standby}.wantNoDivergence(t)

	wantConsistentCopy(t, "restore", archive, "--at", point, "--database", "0", "--into", "5", "--prefix", "do",
		"--scratch", t.TempDir(), "--addr", primary.Nodes[0].HTTP)
	harness.Do(t, conn, "SELECT", 5)
	if got := harness.Do(t, conn, "JSON.GET", "doc"); got.Text() != want {
		t.Errorf("the partial restore has %v", got)
	}
	wantKeyCount(t, conn, 1)
}
