package node

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/katakv/katakv/internal/store/datadir"
	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestDiskIsNearlyFull(t *testing.T) {
	const total, lowWaterBytes = 100 << 30, 512 << 20
	steps := []struct {
		name   string
		free   int64
		full   bool
		failed bool
	}{
		{"plenty", 50 << 30, false, false},
		{"at the mark", lowWaterBytes, false, false},
		{"below it", lowWaterBytes - 1, true, false},
		{"just above it again", lowWaterBytes + 1, true, false},
		{"well above it", lowWaterBytes + lowWaterBytes/4, false, false},
		{"below it once more", lowWaterBytes / 2, true, false},
		{"critical", lowWaterBytes/4 - 1, true, true},
	}
	n := nodeAt(t, t.TempDir())
	for _, s := range steps {
		before := n.disk.status()
		n.disk.freeBytes.Store(s.free)
		n.disk.totalBytes.Store(total)
		news := n.updateDiskStatus()
		if full := n.disk.status().NearlyFull; full != s.full || news != (n.disk.status() != before) || n.failing.Load() != s.failed {
			t.Errorf("%s: nearly full %v, news %v, stops %v; want %v, stops %v", s.name, full, news, n.failing.Load(), s.full, s.failed)
		}
	}
}

func TestDiskWithoutSize(t *testing.T) {
	require.Root(t)
	path := t.TempDir()
	require.Available(t, exec.Command("mount", "-t", "tmpfs", "-o", "size=0", "tmpfs", path).Run())
	t.Cleanup(func() {
		if err := exec.Command("umount", path).Run(); err != nil {
			t.Error(err)
		}
	})
	n := nodeAt(t, path)
	defer n.dir.Close()
	if !n.measureDisk() || n.updateDiskStatus() || n.disk.tight() {
		t.Errorf("got the status %+v, want no restrictions", n.disk.status())
	}
	if got := min(n.measureCompactable(), n.SpareBytes(), n.disk.spendable()); got != math.MaxInt64 {
		t.Errorf("got a limit of %d bytes, want none", got)
	}
}

// TestOnlyBrokenDisksAreFinal: a node that stopped for want of space or files starts again, and says so, and one that could
// not write tries again; one of whose syncs failed, or whose files are corrupt, never does.
func TestOnlyBrokenDisksAreFinal(t *testing.T) {
	for _, s := range []struct {
		reason error
		opens  bool
		says   string
	}{
		{syscall.ENOSPC, true, "free space, then start the node again"},
		{syscall.EDQUOT, true, "free space, then start the node again"},
		{syscall.EMFILE, true, "allow more open files (ulimit -n), then start the node again"},
		{syscall.EIO, true, "input/output error"},
		{&disk.SyncError{Cause: syscall.EIO}, false, "input/output error"},
		{&disk.SyncError{Cause: syscall.ENOSPC}, false, "no space left on device"},
		{&disk.CorruptError{Cause: errors.New("checksum mismatch")}, false, "checksum mismatch"},
	} {
		n := nodeAt(t, t.TempDir())
		n.failDisk(fmt.Errorf("write the log: %w", s.reason))
		if err := <-n.Failed(); !errors.Is(err, s.reason) || !strings.Contains(err.Error(), s.says) {
			t.Errorf("%v: the node says %q", s.reason, err)
		}
		if err := reopen(n.dir); (err == nil) != s.opens {
			t.Errorf("%v: the next start: %v", s.reason, err)
		}
	}
}

// TestFailedStart: only a sync that failed keeps the next start from being tried.
func TestFailedStart(t *testing.T) {
	for _, s := range []struct {
		reason error
		opens  bool
	}{
		{nil, true},
		{syscall.ENOSPC, true},
		{errors.New("the log is damaged"), true},
		{&disk.SyncError{Cause: syscall.EIO}, false},
	} {
		n := nodeAt(t, t.TempDir())
		if err := n.markIfUntrustworthy(s.reason); !errors.Is(err, s.reason) {
			t.Errorf("%v: got %v", s.reason, err)
		}
		if err := reopen(n.dir); (err == nil) != s.opens {
			t.Errorf("%v: the next start: %v", s.reason, err)
		}
	}
}

// nodeAt returns a node that has a data directory and nothing else.
func nodeAt(t *testing.T, path string) *Node {
	t.Helper()
	dir, err := datadir.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return &Node{cfg: Config{Logger: slog.New(slog.DiscardHandler)}, failed: make(chan error, 1), dir: dir}
}

// reopen closes a data directory and returns why it does not open again.
func reopen(d *datadir.Dir) error {
	if err := d.Close(); err != nil {
		return err
	}
	again, err := datadir.Open(d.Path())
	if err != nil {
		return err
	}
	return again.Close()
}
