package e2e

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/katakv/katakv/internal/lab/localcluster"
	"github.com/katakv/katakv/internal/testbed/require"
	"github.com/katakv/katakv/test/harness"
)

func noError(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// fullPipe returns both ends of a pipe to which every write blocks.
func fullPipe(t *testing.T) (r, w *os.File) {
	r, w, err := os.Pipe()
	noError(t, err)
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	fd := int(w.Fd())
	for err = syscall.SetNonblock(fd, true); err == nil; {
		_, err = syscall.Write(fd, []byte{'\n'})
	}
	if !errors.Is(err, syscall.EAGAIN) {
		t.Fatal(err)
	}
	noError(t, syscall.SetNonblock(fd, false))
	return r, w
}

// The quorum consists of a node whose output is a full pipe and one whose output is a broken pipe.
func TestLoggingDoesNotStopANode(t *testing.T) {
	t.Parallel()
	_, full := fullPipe(t)
	reader, broken := fullPipe(t)
	noError(t, reader.Close())
	c := harness.Start(t, localcluster.Options{Shards: 3, Wrap: func(n *localcluster.Node, cmd *exec.Cmd) error {
		if pipe, ok := map[int]*os.File{1: full, 2: broken}[n.ID]; ok {
			cmd.Stdout, cmd.Stderr = pipe, pipe
		}
		return nil
	}})
	noError(t, c.Nodes[2].Terminate())
	harness.WaitForLog(t, c.Nodes[2], "msg=stopped")
	for _, n := range c.Nodes[:2] {
		harness.DoIdempotent(t, harness.Dial(t, n.Plain), "MSET", "a", 1, "b", 2, "c", 3)
	}
	if got := harness.Metric(t, c.Nodes[1], "katakv_dropped_log_lines_total"); got == 0 {
		t.Error("got no dropped lines on a broken pipe")
	}

	ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
	defer cancel()
	twin := exec.CommandContext(ctx, harness.Executable, c.Nodes[0].Args()...)
	twin.Stderr = full
	if err := twin.Run(); twin.ProcessState.ExitCode() != 1 {
		t.Errorf("a node that cannot start or say why: got %v, want exit status 1", err)
	}
}

func TestFrozenFileSystemDoesNotHangTheProcess(t *testing.T) {
	fsfreeze, mount := require.Tool(t, "fsfreeze"), filepath.Join(t.TempDir(), "mount")
	harness.SmallDisk(t, 2048, mount)
	n := harness.Start(t, localcluster.Options{Nodes: 1, Shards: 1, DataDirs: []string{filepath.Join(mount, "data")}}).Nodes[0]
	conn := harness.Dial(t, n.Plain)
	for i := range 200 {
		harness.DoIdempotent(t, conn, "SET", "key", i)
	}
	thaw := func() error { return exec.Command(fsfreeze, "--unfreeze", mount).Run() }
	noError(t, exec.Command(fsfreeze, "--freeze", mount).Run())
	defer func() { _ = thaw() }() // fails if the test has got to its end

	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := conn.Do(ctx, "SET", "key", "frozen"); err == nil {
		t.Fatal("a write was acknowledged on a frozen file system")
	}
	// A garbage collection has to stop every goroutine, also the one that waits for the disk.
	if got, err := harness.HTTPDo("GET", n.HTTP, "/debug/pprof/heap?gc=1", nil); err != nil || got.Status != 200 {
		t.Fatalf("a garbage collection: got status %d, %v, want 200", got.Status, err)
	}
	noError(t, thaw())
	harness.DoIdempotent(t, harness.Dial(t, n.Plain), "SET", "key", "thawed")
}

func TestMasterThatCannotStoreTheMapNamesItsSuccessor(t *testing.T) {
	require.Linux(t, "the watchdog")
	t.Parallel()
	c := harness.Start(t, localcluster.Options{Shards: 1, Sentinel: true})
	old := awaitWatchdog(t, true, c.Nodes...) // so it knows that it has Sentinel clients
	conn := harness.Dial(t, old.Plain)
	harness.Do(t, conn, "PING")
	// The node may be writing this file right now.
	harness.Eventually(t, func() error { return os.MkdirAll(filepath.Join(old.Data, "MAP.new", "obstacle"), 0o700) })
	harness.Do(t, harness.Dial(t, allBut(c, old)[0].Sentinel), "SENTINEL", "FAILOVER", "mymaster")
	if awaitMaster(t, c.Nodes...) == old {
		t.Fatal("the sentinels name the former master")
	}
	harness.Eventually(t, func() error {
		if _, err := conn.Do(t.Context(), "PING"); err == nil {
			return errors.New("the former master keeps its clients")
		}
		return nil
	})
}
