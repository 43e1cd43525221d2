package main

import (
	"bytes"
	"context"
	"encoding/json"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/placement/compare"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestRingCompare(t *testing.T) {
	dir := t.TempDir()
	drawing := filepath.Join(dir, "compare.svg")
	for _, test := range []struct {
		name  string
		args  []string
		stdin string
		code  int
		words string
	}{
		{"made up", []string{"--nodes", "3", "--add", "1"}, "", exitOK, "200000 keys (made up)"},
		{"standard input", []string{"--keys", "-", "--svg", drawing}, "a\r\nb\n\nc", exitOK, "3 keys (from standard input)"},
		{"as JSON", []string{"--json"}, "", exitOK, `"name":"KataKV"`},
		{"no file", []string{"--keys", filepath.Join(dir, "none")}, "", exitFailure, "read the keys"},
		{"long line", []string{"--keys", "-"}, strings.Repeat("k", 70000), exitFailure, "exceeds the maximum key size"},
		{"too few nodes", []string{"--nodes", "3", "--copies", "3"}, "", exitUsage, "want more nodes"},
	} {
		t.Run(test.name, func(t *testing.T) {
			var stdout, stderr bytes.Buffer
			code := run(context.Background(), append([]string{"ring", "compare"}, test.args...), strings.NewReader(test.stdin), &stdout, &stderr)
			if told := stdout.String() + stderr.String(); code != test.code || !strings.Contains(told, test.words) {
				t.Errorf("got exit code %d and %q, want %d and %q", code, told, test.code, test.words)
			}
		})
	}
	if data, err := os.ReadFile(drawing); err != nil || !bytes.HasPrefix(data, []byte("<svg ")) {
		t.Errorf("the drawing is %.40q, %v", data, err)
	}
}

// TestRingCompareOfPackages takes the names of all packages that apt knows: real keys, not generated ones.
func TestRingCompareOfPackages(t *testing.T) {
	names, err := exec.Command(require.Tool(t, "apt-cache"), "pkgnames").Output()
	if err != nil {
		t.Fatal(err)
	}
	if count := bytes.Count(names, []byte("\n")); count < 10_000 {
		t.Skipf("the package index holds %d names: run apt-get update", count)
	}
	var stdout, stderr bytes.Buffer
	args := []string{"ring", "compare", "--nodes", "3", "--add", "1", "--remove", "1", "--keys", "-", "--json"}
	if code := run(t.Context(), args, bytes.NewReader(names), &stdout, &stderr); code != exitOK {
		t.Fatalf("exit code %d: %s", code, &stderr)
	}
	var result compare.Result
	if err := json.Unmarshal(stdout.Bytes(), &result); err != nil {
		t.Fatal(err)
	}
	require.Figure(t, "keys", float64(result.Keys), "")
	for _, m := range result.Methods {
		joined, left := float64(m.Joined.Moved)/result.JoinMinimum, float64(m.Left.Moved)/result.LeaveMinimum
		require.Figure(t, "3 to 4 nodes, keys moved to the minimum, "+m.Name, math.Round(100*joined)/100, "")
		require.Figure(t, "3 to 2 nodes, keys moved to the minimum, "+m.Name, math.Round(100*left)/100, "")
		if m.Name == "KataKV" && max(joined, left) > 1.05 {
			t.Errorf("KataKV moves %.2f and %.2f times the minimum", joined, left)
		}
	}
}
