package require

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// BinaryEnv is the environment variable with the path of a katakv executable to use.
const BinaryEnv = "KATAKV_BIN"

// Main runs a package of integration tests that start the program, and returns the exit code. First it calls use with
// the path of the katakv executable: the one in BinaryEnv, or one that it builds now and removes afterwards. Unless
// [IntegrationEnabled], it builds and runs nothing.
func Main(m *testing.M, use func(executable string)) int {
	if !IntegrationEnabled() {
		// The go command recognizes the second line, and marks the package with "[no tests to run]".
		fmt.Fprintf(os.Stderr, "%s\ntesting: warning: no tests to run\n", integrationHint)
		return 0
	}
	dir, err := os.MkdirTemp("", "katakv-test-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	path, err := findOrBuild(dir)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	use(path)
	return m.Run()
}

// Binary returns the path of the katakv executable in BinaryEnv, or builds one for this test.
func Binary(t testing.TB) string {
	t.Helper()
	path, err := findOrBuild(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func findOrBuild(dir string) (string, error) {
	if path := os.Getenv(BinaryEnv); path != "" {
		return path, nil
	}
	path := filepath.Join(dir, "katakv")
	// Omitting DWARF shortens the link. Stack traces and profiles do not need it.
	build := exec.Command("go", "build", "-pgo=off", "-ldflags=-w", "-o", path, "github.com/katakv/katakv/cmd/katakv")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build katakv: %w\n%s", err, out)
	}
	return path, nil
}
