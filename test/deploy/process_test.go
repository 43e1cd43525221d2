package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/testbed/require"
)

// patience bounds every wait, on a machine that may be overloaded.
const patience = 3 * time.Minute

// eventually waits until check returns nil.
func eventually(t *testing.T, what string, check func() error) {
	t.Helper()
	require.Eventually(t, patience, func() error {
		if err := check(); err != nil {
			return fmt.Errorf("waiting for %s: %w", what, err)
		}
		return nil
	})
}

// process is a server that ends with the test.
type process struct {
	cmd  *exec.Cmd
	log  string        // path
	done chan struct{} // closed once the process has exited with err
	err  error
}

func startProcess(t *testing.T, name string, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{cmd: cmd, log: filepath.Join(t.TempDir(), "log"), done: make(chan struct{})}
	log, err := os.Create(p.log)
	must(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	must(t, cmd.Start())
	go func() {
		p.err = cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		_ = p.stop(os.Kill)
		if text := read(t, p.log); t.Failed() {
			t.Logf("%s:\n%s", name, text[max(0, len(text)-2000):])
		}
	})
	return p
}

// stop sends a signal and returns the result of the process.
func (p *process) stop(signal os.Signal) error {
	_ = p.cmd.Process.Signal(signal)
	<-p.done
	return p.err
}

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}
