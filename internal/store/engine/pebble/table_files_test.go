package pebble

import (
	"errors"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/katakv/katakv/internal/store/disk"
)

// TestFullDiskAtTheEndOfATable: the last chunk is written by the sync, but its failure is no failed sync. A node
// recovers from a full disk, but not from that.
func TestFullDiskAtTheEndOfATable(t *testing.T) {
	full := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileWrite {
			return syscall.ENOSPC
		}
		return nil
	}))
	w, err := (&tableFiles{FS: disk.New(full)}).Create("000001.sst", vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = w.Write([]byte("block")) // it stays in the buffer
	if err := errors.Join(w.SyncData(), w.Close()); !disk.Full(err) {
		t.Errorf("got %v, want a full disk", err)
	}
}
