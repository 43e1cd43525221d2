package client_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

// TestProgramOfTheManual runs the program that docs/guides/go-client.md shows.
func TestProgramOfTheManual(t *testing.T) {
	require.Integration(t)
	startCluster()
	page, err := os.ReadFile("../docs/guides/go-client.md")
	if err != nil {
		t.Fatal(err)
	}
	_, program, _ := strings.Cut(string(page), "```go\n")
	program, _, _ = strings.Cut(program, "```")
	const address = "127.0.0.1:7201"
	if !strings.Contains(program, address) {
		t.Fatalf("there is no program with the address %s", address)
	}
	file := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(file, []byte(strings.Replace(program, address, addresses[0], 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "go", "run", file).CombinedOutput()
	if want := "apples: 20\nkey: apples\n"; err != nil || string(out) != want {
		t.Errorf("got %q, %v, want %q", out, err, want)
	}
}
