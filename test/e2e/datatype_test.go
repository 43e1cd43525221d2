package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/katakv/katakv/client"
	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

// buildWithToyType builds the program with one more entry in the list of data types.
func buildWithToyType(t *testing.T) string {
	const list = "../../internal/store/command/catalog/catalog.go"
	source, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for name, text := range map[string]string{
		"catalog.go": strings.NewReplacer("import (", `import ("github.com/katakv/katakv/test/e2e/testdata/toy"`,
			"stream.Type,", "stream.Type, toy.Type,").Replace(string(source)),
		"overlay.json": fmt.Sprintf(`{"Replace": {%q: %q}}`, list, dir+"/catalog.go"),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-overlay", dir+"/overlay.json", "-o", dir, "../../cmd/katakv")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir + "/katakv"
}

// flatReply returns the strings and integers of a reply, separated by spaces.
func flatReply(v client.Value) string {
	if v.Kind == client.KindInt {
		return fmt.Sprint(v.Int)
	}
	words := []string{string(v.Bytes)}
	for _, e := range v.Elems {
		words = append(words, flatReply(e))
	}
	return strings.TrimSpace(strings.Join(words, " "))
}

// TestAddedDataType checks that one folder and one line make a full data type. The keys a and b are in different shards.
func TestAddedDataType(t *testing.T) {
	require.Integration(t)
	usual := harness.Executable
	t.Cleanup(func() { harness.Executable = usual })
	harness.Executable = buildWithToyType(t)
	node := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 3}).Nodes[0]
	conn := harness.Dial(t, node.Plain)
	want := func(pattern string, args ...any) {
		t.Helper()
		if got := flatReply(harness.Do(t, conn, args...)); !regexp.MustCompile("^" + pattern + "$").MatchString(got) {
			t.Errorf("%.40q: got %.200q, want %q", args, got, pattern)
		}
	}
	get := func(target string) string {
		answer, err := harness.HTTPDo("GET", node.HTTP, target, nil)
		if err != nil {
			t.Fatal(err)
		}
		return string(answer.Body)
	}
	run := func(args ...string) {
		if out, err := exec.CommandContext(t.Context(), harness.Executable, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", args[0], err, out)
		}
	}
	run("set", "feed=true", "--addr", node.HTTP)
	var position string
	harness.Eventually(t, func() error {
		_, err := fmt.Sscanf(get("/v1/changes?follow=false"), `{"position":%q`, &position)
		return err
	})

	want("2", "TOY.ADD", "a", "x", "y")
	want("OK", "SET", "string", "v")
	want("Toy-RL", "TYPE", "a")
	want("0 a", "SCAN", 0, "TYPE", "Toy-RL", "COUNT", 1000)
	want("texts", "OBJECT", "ENCODING", "a")
	want("12", "MEMORY", "USAGE", "a")
	want("OK", "RESTORE", "restored", 0, harness.Do(t, conn, "DUMP", "a").Text())
	want("x y", "TOY.ALL", "restored")
	want("1", "COPY", "a", "b")
	want("3", "EVAL", "redis.call('toy.add', 'a', 'w') return redis.call('toy.add', 'b', 'z')", 2, "a", "b") // as patches
	want("x y w", "TOY.ALL", "a")
	want("OK", "RENAME", "b", "a")
	want("x y z", "TOY.ALL", "a")
	want("toy.add toy.all", "ACL", "CAT", "toy")
	want("OK", "ACL", "SETUSER", "writer", "on", "nopass", "+@toy", "%W~*")
	want("OK", "ACL", "DRYRUN", "writer", "TOY.ADD", "a", "x")
	want(".*no permissions.*", "ACL", "DRYRUN", "writer", "TOY.ALL", "a")
	want("toy.add summary Appends texts.*group toy.*", "COMMAND", "DOCS", "toy.add")
	harness.Eventually(t, func() error {
		if got := get("/v1/changes?follow=false&values=true&type=Toy-RL&after=" + position); !strings.Contains(got, `"restored"`) ||
			!strings.Contains(got, `"type":"Toy-RL"`) || strings.Contains(got, `"string"`) {
			return fmt.Errorf("got the changes %s", got)
		}
		return nil
	})

	for i := range 30 { // several pages
		want(fmt.Sprint(i+1), "TOY.ADD", "large", strings.Repeat(fmt.Sprint(i%10), 100_000))
	}
	large := flatReply(harness.Do(t, conn, "TOY.ALL", "large"))
	backup, target := t.TempDir()+"/backup", harness.Start(t, localcluster.Options{Nodes: 1, Shards: 2}).Nodes[0]
	run("backup", backup, "--addr", node.HTTP)
	run("restore", backup, "--addr", target.HTTP)
	conn = harness.Dial(t, target.Plain)
	want("x y z", "TOY.ALL", "a")
	if flatReply(harness.Do(t, conn, "TOY.ALL", "large")) != large {
		t.Error("the large value differs after the restore")
	}
}
