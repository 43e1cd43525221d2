package localcluster

import (
	"context"
	"os/exec"
	"runtime"
	"testing"

	"github.com/katakv/katakv/internal/base/filelock"
	"github.com/katakv/katakv/internal/base/freeport"
	"github.com/katakv/katakv/internal/testbed/require"
)

// whileProcessesStart repeats an action while another goroutine starts processes. Each of them shares this process's
// descriptors for a moment.
func whileProcessesStart(t *testing.T, action func() error) {
	t.Helper()
	require.Integration(t)
	ctx, done := context.WithCancel(t.Context())
	result := make(chan error, 1)
	go func() {
		defer done()
		var err error
		for started := 0; started < 200 && err == nil; started++ {
			err = exec.CommandContext(ctx, "true").Run()
		}
		result <- err
	}()
	for ctx.Err() == nil {
		if err := action(); err != nil {
			t.Error(err)
			break
		}
	}
	if err := <-result; err != nil {
		t.Fatal(err)
	}
}

func TestChildrenDoNotKeepTheLock(t *testing.T) {
	dir := t.TempDir()
	whileProcessesStart(t, func() error {
		lock, err := lockDir(dir)
		if err != nil {
			return err
		}
		return filelock.Close(lock)
	})
}

func TestChildrenDoNotKeepAProbedPort(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux can shut down a listening socket")
	}
	ports, err := freeport.Reserve(1)
	if err != nil {
		t.Fatal(err)
	}
	whileProcessesStart(t, func() error { return freeport.Probe(loopback(ports[0])) })
}
