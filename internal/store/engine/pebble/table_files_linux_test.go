package pebble

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// TestTableReadsWithAndWithoutTheKernelsCache writes a table in small chunks, and reads parts of it of which the kernel
// has nothing, the first page, or all in memory.
func TestTableReadsWithAndWithoutTheKernelsCache(t *testing.T) {
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	want := make([]byte, 2*tableWriteBytes+1000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(want)
	fs := &tableFiles{FS: vfs.Default, reads: &tableReads{yields: true}}
	name := filepath.Join(t.TempDir(), "000001.sst")
	w, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	must(err)
	for chunk := range slices.Chunk(want, blockBytes+5) {
		_, err = w.Write(chunk)
		must(err)
	}
	must(w.SyncData())
	if got, _ := os.ReadFile(name); !bytes.Equal(got, want) {
		t.Fatalf("the file has %d bytes after a sync, want those %d that were written", len(got), len(want))
	}
	must(w.Close())

	r, err := fs.Open(name, vfs.RandomReadsOption)
	must(err)
	defer func() { must(r.Close()) }()
	if _, ok := r.(*yieldingTable); !ok {
		t.Fatalf("the table is read as a %T", r)
	}
	must(unix.Fadvise(int(r.Fd()), 0, 0, unix.FADV_DONTNEED))
	const offset = 100_000
	for _, size := range []int{1, 5 * blockBytes, 5 * blockBytes} {
		got := make([]byte, size)
		if n, err := r.ReadAt(got, offset); n != size || err != nil || !bytes.Equal(got, want[offset:][:size]) {
			t.Errorf("read %d bytes: got %d, %v, or other bytes than were written", size, n, err)
		}
	}
	if n, err := r.ReadAt(make([]byte, 10), int64(len(want)-3)); n != 3 || !errors.Is(err, io.EOF) {
		t.Errorf("read over the end: got %d, %v", n, err)
	}
}
