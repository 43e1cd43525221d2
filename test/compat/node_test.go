package compat

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

// newerNode is where .ci/install puts Node.js if the system has none, or one that is too old.
const newerNode = "../../.bin/nodejs/bin"

// TestMain puts newerNode first in PATH, because npm and the programs that it starts look for node there.
// All tests of this module are integration tests, so it enables them, or require.Redis would skip.
func TestMain(m *testing.M) {
	dir, err := filepath.Abs(newerNode)
	err = errors.Join(err,
		os.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH")), os.Setenv(require.IntegrationEnv, "1"))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	m.Run()
}

// checkNode reports whether Node.js is new enough for the locked packages.
func checkNode() error {
	err := works("node", "-e", "process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)")()
	if err != nil {
		return fmt.Errorf("the clients need Node.js 26 or later: run .ci/install: %w", err)
	}
	return nil
}
