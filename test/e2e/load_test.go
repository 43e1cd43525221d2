package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/test/harness"
)

// TestLoadHashes loads, resumes and verifies CSV and JSON as hashes.
func TestLoadHashes(t *testing.T) {
	// With the default limit, no row that can be read has a value that is rejected.
	node := harness.Start(t, localcluster.Options{MaxValueBytes: 8 << 20}).Nodes[0]
	conn, file := harness.Dial(t, node.Plain), filepath.Join(t.TempDir(), "USERS.CSV")
	load := func(text, flags string, code int, words ...string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		r := harness.RunKatakv(t, append([]string{
			"load", file, "--key", "id", "--prefix", "u:", "--addr", node.Plain,
			"--connections", "1", "--pipeline", "4",
		}, strings.Fields(flags)...)...)
		if r.Code != code {
			t.Fatalf("load %s: got %+v, want exit code %d", flags, r, code)
		}
		harness.WantTold(t, "load "+flags, r.Stderr+r.Stdout, words...)
	}
	wantHash := func(key string, pairs ...string) {
		t.Helper()
		if got := harness.Do(t, conn, "HGETALL", key); len(got.Elems) != len(pairs) {
			t.Errorf("%s: got %v, want %q", key, got, pairs)
		}
		for i := 0; i < len(pairs); i += 2 {
			if got := harness.Do(t, conn, "HGET", key, pairs[i]); got.IsNull() || got.Text() != pairs[i+1] {
				t.Errorf("%s %s: got %v, want %q", key, pairs[i], got, pairs[i+1])
			}
		}
	}

	harness.Do(t, conn, "SET", "u:001", "a string")
	harness.Do(t, conn, "HSET", "u:002", "old", "field")
	text := "Users;\r\n\r\nID;Name\r\n"
	for i := range 40 {
		text += fmt.Sprintf("%03d;\"Ren\xe9\nRoy\"\r\n", i)
	}
	text += "040\r\n"
	const flags = "--hash --encoding windows-1252 --pad-rows"
	load(text, "--hash", 1, "line 4", "--encoding")
	load(text, "--hash --encoding windows-1252", 1, "line 84", "--pad-rows", "resume")
	for _, changed := range []string{" --hash=false", " --encoding macintosh", " --no-quotes"} {
		load(text, flags+changed, 1, "different", "--restart")
	}
	load(text, flags, 0, "Resuming")
	wantHash("u:001", "ID", "001", "Name", "René\nRoy")
	wantHash("u:002", "ID", "002", "Name", "René\nRoy")
	wantHash("u:040", "ID", "040", "Name", "")
	load(text, flags+" --verify", 0, "41 records")

	harness.Do(t, conn, "DEL", "u:003")
	harness.Do(t, conn, "HSET", "u:004", "more", "x")
	harness.Do(t, conn, "HSET", "u:005", "Name", "x")
	harness.Do(t, conn, "HDEL", "u:006", "Name")
	load(text, flags+" --verify", 1, `unexpected field "more"`, `field "Name"`, "1 missing, 3 different")

	load(`{"id":1.50,"s":"\u00e9","none":null,"list":[1, true]}`, "--hash", 0)
	wantHash("u:1.50", "id", "1.50", "s", "é", "list", "[1, true]")
	load(`{"key":"a","revision":"7-0","value":"x"}`, "--hash --key key --skip-bad", 1, "without --hash")

	// A rejected record leaves the old hash in place.
	load("id\tName\n001\t"+strings.Repeat("x", 9<<20)+"\n041\tAnn\n", "--hash --delimiter tab --skip-bad", 0, "1 records written", "1 bad")
	wantHash("u:001", "ID", "001", "Name", "René\nRoy")
	wantHash("u:041", "id", "041", "Name", "Ann")
}
