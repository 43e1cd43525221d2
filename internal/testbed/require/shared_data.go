package require

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
)

// SharedDataEnv names the directory of test data that is too large for the repository, or may not be copied into it.
const SharedDataEnv = "KATAKV_SHARED_DATA"

// SharedData returns the path of a file in SharedDataEnv, for a test in a package directly below test/. The default is
// shared/data beside the repository. Without the file the test is skipped, even with StrictEnv: nothing can install it.
func SharedData(t testing.TB, name string) string {
	t.Helper()
	path := filepath.Join(cmp.Or(os.Getenv(SharedDataEnv), "../../../shared/data"), name)
	if _, err := os.Stat(path); err != nil {
		t.Skipf("set %s to the directory that contains %s: %v", SharedDataEnv, name, err)
	}
	return path
}
