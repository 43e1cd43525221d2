package failures

import (
	"errors"
	"os"
	"testing"

	"github.com/katakv/katakv/internal/base/require"
)

func mountReadOnly(t *testing.T, _ string) {
	t.Helper()
	require.Linux(t, "bind mounts")
}

func allocate(*os.File, int64) error { return errors.ErrUnsupported }
