package memory

import (
	"os/exec"
	"testing"

	"github.com/katakv/katakv/internal/testbed/memgroup"
	"github.com/katakv/katakv/internal/testbed/require"
)

// newGroup creates a control group for a test, and returns a function that makes a command run in it.
func newGroup(t *testing.T, mib int) (confine func(*exec.Cmd)) {
	t.Helper()
	require.Available(t, memgroup.Available())
	group, err := memgroup.Create(int64(mib) << 20)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		err := group.Remove()
		if err != nil {
			t.Error(err)
		}
	})
	return func(cmd *exec.Cmd) {
		confined := group.Command(cmd.Path, cmd.Args[1:]...)
		cmd.Path, cmd.Args = confined.Path, confined.Args
	}
}
