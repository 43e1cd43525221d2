package e2e

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestListingIsLoadedBack saves a listing, deletes everything, and loads the file.
func TestListingIsLoadedBack(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 4})
	n := c.Nodes[0]
	conn := harness.Dial(t, n.Plain)
	values := map[string]string{
		"kept:1": `{"name":"Alice"}`, "kept:é\n": "", "kept:\xff\x00": "\x00\xff\r\n", "kept:2": strings.Repeat("\xf0\x9f", 100_000),
	}
	for key, value := range values {
		harness.Do(t, conn, "SET", key, value)
	}
	documents := map[string]string{"kept:0": `{"z":[1.5,"<é>\n"],"a":9007199254740993}`, "kept:3": "null", "kept:4": `["` + strings.Repeat("x", 300_000) + `",1]`}
	for key, text := range documents {
		harness.Do(t, conn, "JSON.SET", key, "$", text)
	}
	answer, err := http.Get("http://" + n.HTTP + "/v1/kv?prefix=kept:")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	listing, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "kept.ndjson")
	if err := os.WriteFile(file, listing, 0o600); err != nil {
		t.Fatal(err)
	}
	harness.Do(t, conn, "FLUSHALL")
	if r := harness.RunKatakv(t, "load", file, "--addr", n.Plain); r.Code != 0 || !strings.HasPrefix(r.Stdout, "7 records written") {
		t.Fatalf("load: got %+v", r)
	}
	for key, value := range values {
		if got := harness.Do(t, conn, "GET", key); got.IsNull() || got.Text() != value {
			t.Errorf("%q: got %.40q, want %.40q", key, got.Text(), value)
		}
	}
	for key, text := range documents {
		if got := harness.Do(t, conn, "JSON.GET", key).Text(); got != text {
			t.Errorf("%q: got %.60q, want %.60q", key, got, text)
		}
	}
	if r := harness.RunKatakv(t, "load", file, "--addr", n.Plain, "--verify"); r.Code != 0 || !strings.Contains(r.Stdout, "0 missing, 0 different") {
		t.Errorf("verify: got %+v", r)
	}
}
