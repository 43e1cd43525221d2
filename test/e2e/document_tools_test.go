package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestLoadAndGetDocuments stores records as documents, and prints them.
func TestLoadAndGetDocuments(t *testing.T) {
	node := harness.Borrow(t).Nodes[0]
	conn, file := harness.Dial(t, node.Plain), filepath.Join(t.TempDir(), "records")
	run := func(line string, code int, words ...string) {
		t.Helper()
		r := harness.RunKatakv(t, append(strings.Fields(line), "--addr", node.Plain)...)
		if r.Code != code {
			t.Fatalf("%s: got %+v, want exit code %d", line, r, code)
		}
		harness.WantTold(t, line, r.Stderr+r.Stdout, words...)
	}
	load := func(text string) string {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return "load " + file + " --document --prefix d: "
	}
	harness.Do(t, conn, "MSET", "d:1", "replaced", "d:2", "kept")
	records := load(`{"z": 9007199254740993, "id": 1, "a": [1.50, "\u00e9"]}`+"\n"+`{"id":2,"deep":`+
		strings.Repeat("[", 200)+strings.Repeat("]", 200)+"}\n") + "--key id --skip-bad"
	run(records, 0, "line 2: skipped", "1 records written")
	run(records+" --verify", 0, "0 different")
	run(records+" --hash", 1, "cannot be combined")
	run("get d:2", 0, "kept")
	run("get d:1", 0, `{"z":9007199254740993,"id":1,"a":[1.5,"é"]}`+"\n")
	run("get d:1 --json --journey", 0, `"document"`, "9007199254740993", `"journey"`)
	run("get d:1 --path $.a[0]", 0, "[1.5]")
	run("get d:none --path $", 1, "no key")
	harness.Do(t, conn, "JSON.NUMINCRBY", "d:1", "$.z", 1)
	run(records+" --verify", 1, "1 different")

	run(load("\ufeffid;n\n3;a\n3;007\n;\n;\n")+"--key id", 0, "100 %", "line 1: header", `line 3: duplicate key "d:3"`)
	run("get d:3", 0, `{"id":"3","n":"007"}`)
	run(load(`{"key":"4","revision":"1-0","expires":"2100-01-01T00:00:00Z","value":"[4]"}`+"\n"+`{"end":true}`), 0)
	run("get d:4 --path $[0]", 0, "[4]")
	if got := harness.Do(t, conn, "EXPIRETIME", "d:4").Int; got != 4102444800 {
		t.Errorf("the document from a listing expires at %d", got)
	}
}

// TestChangesOfDocuments checks that CDC has every version of a small document, and the latest of a large one.
func TestChangesOfDocuments(t *testing.T) {
	c := harness.Start(t, localcluster.Options{Nodes: 1})
	conn := harness.Dial(t, c.Nodes[0].Plain)
	harness.Change(t, c, "set", "feed=true", "feed-streams=events?type=ReJSON-RL&values=true")
	get := func(query string, headers ...string) string {
		answer, err := harness.HTTPDo("GET", c.Nodes[0].HTTP, "/v1/changes?follow=false&type=ReJSON-RL&"+query, nil, headers...)
		if err != nil {
			t.Fatal(err)
		}
		return string(answer.Body)
	}
	streamed := func(text string) {
		t.Helper()
		harness.Eventually(t, func() error {
			if got := flatReply(harness.Do(t, conn, "XRANGE", "events", "-", "+")); !strings.Contains(got, text) {
				return fmt.Errorf("the stream lacks %.40s: %.1000s", text, got)
			}
			return nil
		})
	}
	streamed("gap")
	var position string
	harness.Eventually(t, func() error {
		_, err := fmt.Sscanf(get(""), `{"position":%q`, &position)
		return err
	})
	rest := `,"a":[0` + strings.Repeat(",12345", 20000) + "]}"
	harness.Do(t, conn, "JSON.MSET", "small", "$", `{"n":1}`, "large", "$", `{"n":1`+rest)
	harness.Do(t, conn, "JSON.MSET", "small", "$.n", 2, "large", "$.n", 2)
	for _, text := range []string{`{"n":1}`, `{"n":2}`, `{"n":2` + rest} {
		streamed("value " + text)
		harness.WantTold(t, "the feed", get("values=true&after="+position), `"value":`+strconv.Quote(text))
	}
	if got := get("dumps=true&after=" + position); strings.Count(got, `"dump"`) != 2 || strings.Contains(got, `"value"`) {
		t.Errorf("with dumps: got %.1000s", got)
	}
	token := strings.Repeat("t", 32)
	harness.Do(t, conn, "ACL", "SETUSER", "strings", "on", ">"+token, "~*", "+scan", "+get")
	if got := get("values=true&after="+position, "Authorization", "Bearer "+token); !strings.Contains(got, "small") || strings.Contains(got, `"value"`) {
		t.Errorf("without the permission for JSON.GET: got %.1000s", got)
	}
}
