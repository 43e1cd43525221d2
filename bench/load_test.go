package bench

import (
	"bufio"
	"os/exec"
	"testing"

	"github.com/katakv/katakv/internal/testbed/require"
)

// TestChildProcessIsNoRest: a Redis that rewrites its file takes no processor time itself.
func TestChildProcessIsNoRest(t *testing.T) {
	require.Integration(t)
	require.Linux(t, "/proc")
	cmd := exec.Command("sh", "-c", "sh -c 'echo begun; read line'; echo ended; read line")
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	p, err := start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer p.stop()
	defer in.Close()
	s, lines := &system{pids: []int{p.pid()}}, bufio.NewScanner(out)
	if lines.Scan(); s.checkNoChildren() == nil {
		t.Errorf("after %q the process counts as at rest", lines.Text())
	}
	_, _ = in.Write([]byte("\n"))
	if lines.Scan(); s.checkNoChildren() != nil {
		t.Errorf("after %q the process counts as busy", lines.Text())
	}
}
