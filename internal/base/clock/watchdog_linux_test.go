package clock_test

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/base/clock"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestWatchdogKillsAStoppedProcess(t *testing.T) {
	require.Integration(t)
	if os.Getenv("WATCHDOG_CHILD") != "" {
		w, err := clock.NewWatchdog()
		if err != nil {
			t.Fatal(err)
		}
		w.Reset(200 * time.Millisecond)
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		time.Sleep(time.Hour) // real time: until killed; the signal may stop this thread last
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	child := exec.CommandContext(ctx, os.Args[0], "-test.run", t.Name())
	child.Env = append(child.Environ(), "WATCHDOG_CHILD=1")
	if out, err := child.CombinedOutput(); ctx.Err() != nil || err == nil || err.Error() != "signal: killed" {
		t.Errorf("got %v (deadline: %v), want SIGKILL from the watchdog\n%s", err, ctx.Err(), out)
	}
}
