package failures

import (
	"errors"
	"os"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

func mountReadOnly(t *testing.T, _ string) {
	t.Helper()
	require.Linux(t, "bind mounts")
}

func allocate(*os.File, int64) error { return errors.ErrUnsupported }

func mountMemoryDisk(t *testing.T, _ string, _ int) {
	t.Helper()
	t.Skip("needs tmpfs")
}
