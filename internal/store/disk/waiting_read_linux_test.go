//go:build !portable

package disk

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
)

// The readers exceed the limit, and the garbage collector scans their stacks during the system calls.
func TestWaitingReads(t *testing.T) {
	const readers, reads, readBytes = 2 * maxWaitingReads, 50, 100
	contents := make([]byte, 20*blockBytes)
	_, _ = rand.NewChaCha8([32]byte{}).Read(contents)
	name := filepath.Join(t.TempDir(), "file")
	err := os.WriteFile(name, contents, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	fd := int(f.Fd())
	var group sync.WaitGroup
	for reader := range readers {
		group.Go(func() {
			for i := range reads {
				var got [readBytes]byte
				offset := reader*readBytes + i
				if TryWaitingRead(fd, got[:], int64(offset)) && !bytes.Equal(got[:], contents[offset:][:readBytes]) {
					t.Errorf("at %d: got other bytes than the file has", offset)
				}
			}
			runtime.GC()
		})
	}
	group.Wait()
	p, last := make([]byte, readBytes), int64(len(contents)-readBytes)
	if !TryWaitingRead(fd, p, last) {
		t.Error("the last bytes were not read")
	}
	if TryWaitingRead(fd, p, last+1) || TryWaitingRead(-1, p, 0) || TryWaitingRead(fd, nil, 0) {
		t.Error("a read succeeded over the end, without a file, or of nothing")
	}
}
