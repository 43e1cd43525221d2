package harness

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// AcceptOutdatedFiles runs the manual's command that lets Redis start in a directory without KataKV's latest writes.
func AcceptOutdatedFiles(t testing.TB, dir string) {
	t.Helper()
	manifests, _ := filepath.Glob(filepath.Join(dir, "*", "*.manifest")) // the pattern is valid
	for _, path := range manifests {
		out, err := exec.CommandContext(t.Context(), "sed", "-i", "/^file .*KataKV/d", path).CombinedOutput()
		if err != nil {
			t.Fatalf("sed: %v: %s", err, out)
		}
	}
}
