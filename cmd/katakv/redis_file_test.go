package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRedisFilesGetAdvice(t *testing.T) {
	const snapshot, commands = "REDIS0011\xfa\x09redis-ver", "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n"
	dir := t.TempDir()
	for name, content := range map[string]string{
		"a/dump.rdb": snapshot, "appendonly.aof": commands, "b/x.manifest": "file x.1.incr.aof seq 1 type i\n",
		"b/x.1.incr.aof": commands, "codes.csv": "REDIS0011,name\n1,x\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	output := func(stdin string, args ...string) string {
		var stdout, stderr bytes.Buffer
		run(t.Context(), args, strings.NewReader(stdin), &stdout, &stderr)
		return stderr.String()
	}
	for _, command := range []string{"load", "restore", "apply", "backup verify"} {
		for name, source := range map[string]string{
			"a/dump.rdb": "a/dump.rdb", "a": "a/dump.rdb", "appendonly.aof": "appendonly.aof", "b": "b",
			"b/x.manifest": "b/x.manifest", "b/x.1.incr.aof": "b",
		} {
			got := output("", append(strings.Fields(command), filepath.Join(dir, name))...)
			if want := "'katakv import " + filepath.Join(dir, source) + "'"; !strings.Contains(got, want) {
				t.Errorf("%s %s: got %q, want %s", command, name, got, want)
			}
		}
	}
	if got := output(snapshot, "load", "-"); !strings.Contains(got, "'katakv import FILE'") {
		t.Errorf("from a pipe: got %q", got)
	}
	if got := output("", "apply", filepath.Join(dir, "codes.csv")); !strings.Contains(got, "is not a plan") {
		t.Errorf("a text that begins like an RDB file: got %q", got)
	}
}
