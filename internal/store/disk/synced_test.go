package disk

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// openSynced returns a writer to a new file with so many written bytes, and the file.
func openSynced(t *testing.T, direct bool, size int) (*SyncedWriter, vfs.File) {
	t.Helper()
	f, err := vfs.Default.Create(filepath.Join(t.TempDir(), "file"), vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = f.WriteAt(bytes.Repeat([]byte{0xff}, size), 0)
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		t.Fatal(err)
	}
	w := &SyncedWriter{Direct: direct}
	w.Use(f)
	t.Cleanup(func() {
		w.Close()
		_ = f.Close()
	})
	return w, f
}

// TestSyncedWriter writes one batch after the other, as a log does, and reads all of them through the page cache.
func TestSyncedWriter(t *testing.T) {
	const size = 4 << 20
	for _, direct := range []bool{false, true} {
		w, f := openSynced(t, direct, size)
		if direct && w.direct == nil {
			t.Skip("no file here can be written past the page cache")
		}
		rng := rand.New(rand.NewPCG(1, 2))
		want := bytes.Repeat([]byte{0xff}, size)
		end := 64
		for at := end; ; end = at {
			n := 1 + rng.IntN(1<<rng.IntN(17))
			if rng.IntN(100) == 0 {
				n = maxDirectBytes + 1
			}
			if at+n > size {
				break
			}
			for i := range n {
				want[at+i] = byte(rng.Uint32())
			}
			write := w.WriteAt
			if rng.IntN(3) == 0 {
				write = func(data []byte, at int64) error { return errors.Join(w.WriteUnsynced(data, at), f.SyncData()) }
			}
			if err := write(want[at:at+n], int64(at)); err != nil {
				t.Fatal(err)
			}
			at += n
			got, from := make([]byte, min(at, 3*blockBytes)), max(0, at-3*blockBytes)
			if _, err := f.ReadAt(got, int64(from)); err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(got, want[from:at]) {
				t.Fatalf("directly: %t: after %d bytes up to %d the file differs", direct, n, at)
			}
			if rng.IntN(20) == 0 {
				w.Use(f) // as after a restart
			}
		}
		got := make([]byte, size)
		if _, err := f.ReadAt(got, 0); err != nil || !bytes.Equal(got[:64], want[:64]) || !bytes.Equal(got[64:end], want[64:end]) {
			t.Errorf("directly: %t: the file differs in the end: %v", direct, err)
		}
		if direct && w.direct == nil {
			t.Error("the kernel refused a write")
		}
	}
}

// TestWrittenFails: whatever the kernel says of a write that it had begun, the disk can no longer be trusted.
func TestWrittenFails(t *testing.T) {
	for result, want := range map[int64]error{-int64(syscall.ENOSPC): syscall.ENOSPC, -int64(syscall.EIO): syscall.EIO, 512: io.ErrShortWrite, 0: io.ErrShortWrite} {
		if err := checkResult(result, 4096, 0); !errors.Is(err, want) || !SyncFailed(err) || Full(err) {
			t.Errorf("%d of 4096: got %v, want a failed sync for %v", result, err, want)
		}
	}
	if err := checkResult(4096, 4096, 0); err != nil {
		t.Error(err)
	}
}
