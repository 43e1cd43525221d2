package e2e

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestJourney follows commands through every node of a real cluster, on the command line and over HTTP.
func TestJourney(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, localcluster.Options{})
	trace := filepath.Join(t.TempDir(), "trace.json")
	writer := harness.Dial(t, c.Nodes[0].Plain)
	harness.Do(t, writer, "SET", "k", "v")
	forwarded := 0
	for _, n := range c.Nodes {
		put := harness.RunKatakv(t, "put", "k", "v", "--addr", n.Plain, "--journey", "--otlp", trace)
		harness.WantTold(t, "put", put.Stderr, "received from the client", "proposed as entry", " disk", " disk", "quorum: entry", "applied", "answered")
		if put.Code != 0 || put.Stdout != "OK\n" {
			t.Errorf("put: got %d, %q", put.Code, put.Stdout)
		}
		if strings.Contains(put.Stderr, "forwarded to") {
			forwarded++
			harness.WantTold(t, "put", put.Stderr, "received the forward", "has the answer of", "~ timed on another node")
		}
		wantTrace(t, trace, "SET")
		token := "--session=" + harness.Do(t, writer, "KATA", "SESSION").Text()
		for _, level := range []string{"--consistency=strong", "--consistency=strong replica", token} {
			get := harness.RunKatakv(t, "get", "k", "--addr", n.Plain, "--journey", level)
			if get.Code != 0 || get.Stdout != "v" {
				t.Errorf("get %s: got %d, %q", level, get.Code, get.Stdout)
			}
			harness.WantTold(t, level, get.Stderr, "received from the client", "read from the state", "answered")
		}
		for _, level := range []string{"--consistency=eventual", "--consistency=bounded 1h"} { // it may not know of k yet
			get := harness.RunKatakv(t, "get", "k", "--addr", n.Plain, "--journey", level)
			harness.WantTold(t, level, get.Stderr, "received from the client", "read from the state", "answered")
		}
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+n.HTTP+"/v1/kv/k", strings.NewReader("v"))
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Kata-Journey", "1")
		answer, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		harness.WantTold(t, "PUT", strings.Join(answer.Header.Values("Kata-Journey"), "\n"), "received;at-us=0;", "durable;", "quorum;", "answered;")
	}
	if forwarded != len(c.Nodes)-1 {
		t.Errorf("%d of %d nodes forwarded", forwarded, len(c.Nodes))
	}
	wrong := harness.RunKatakv(t, "incr", "k", "--addr", c.Nodes[0].Plain, "--journey")
	harness.WantTold(t, "incr of a text", wrong.Stderr, "read from the state", "not an integer")
	if wrong.Code == 0 {
		t.Error("incr of a text succeeded")
	}
}

// wantTrace checks that a file holds a trace whose first span has a name.
func wantTrace(t *testing.T, path, name string) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var trace struct {
		ResourceSpans []struct {
			ScopeSpans []struct{ Spans []struct{ Name string } }
		}
	}
	if err := json.Unmarshal(data, &trace); err != nil || len(trace.ResourceSpans) == 0 || trace.ResourceSpans[0].ScopeSpans[0].Spans[0].Name != name {
		t.Errorf("%v: got %s", err, data)
	}
}
