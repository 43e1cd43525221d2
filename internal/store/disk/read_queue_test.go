package disk

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// openQueued returns a file of random bytes that does not end with a whole block, and its contents.
func openQueued(t *testing.T) (*QueuedFile, []byte) {
	t.Helper()
	contents := make([]byte, 20*blockBytes+77)
	_, _ = rand.NewChaCha8([32]byte{}).Read(contents)
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err == nil {
		defer func() { _ = f.Close() }()
		_, err = f.Write(contents)
	}
	if err != nil {
		t.Fatal(err)
	}
	q := &ReadQueue{}
	t.Cleanup(q.Close)
	queued := q.Open(f.Fd())
	if queued == nil {
		t.Skip("no file here can be read past the page cache")
	}
	t.Cleanup(queued.Close)
	return queued, contents
}

// TestEachReaderGetsItsOwnBytes has more readers than the queue has places.
func TestEachReaderGetsItsOwnBytes(t *testing.T) {
	const readers, reads = 2*queuedReads + 1, 10
	f, contents := openQueued(t)
	var group sync.WaitGroup
	for i := range uint64(readers) {
		group.Go(func() {
			rng := rand.New(rand.NewPCG(1, i))
			for range reads {
				got := make([]byte, 1+rng.IntN(maxQueuedBytes-blockBytes))
				offset := rng.IntN(len(contents) - len(got) + 1)
				if ok := f.TryReadAt(got, int64(offset)); !ok || !bytes.Equal(got, contents[offset:][:len(got)]) {
					t.Errorf("%d bytes at %d: got %t, or other bytes than the file has", len(got), offset, ok)
					return
				}
			}
		})
	}
	group.Wait()
	if got := f.queue.Reads(); got != readers*reads {
		t.Errorf("%d reads are counted, want %d", got, readers*reads)
	}
}

func TestWhichReadsTheQueueDoes(t *testing.T) {
	f, contents := openQueued(t)
	for _, test := range []struct {
		name          string
		offset, bytes int
		want          bool
	}{
		{"the largest", blockBytes, maxQueuedBytes, true},
		{"too large where it lies", blockBytes + 1, maxQueuedBytes, false},
		{"the last bytes", len(contents) - 100, 100, true},
		{"over the end", len(contents) - 100, 101, false},
		{"after the end", 2 * len(contents), 1, false},
		{"nothing", 0, 0, false},
	} {
		got := make([]byte, test.bytes)
		ok := f.TryReadAt(got, int64(test.offset))
		if ok != test.want || ok && !bytes.Equal(got, contents[test.offset:][:test.bytes]) {
			t.Errorf("%s: got %t, want %t, and only bytes of the file", test.name, ok, test.want)
		}
	}
}

// TestRefusedReadLeavesNobodyWaiting: the kernel takes no request of a batch after one that it refuses.
func TestRefusedReadLeavesNobodyWaiting(t *testing.T) {
	f, contents := openQueued(t)
	closed := &QueuedFile{queue: f.queue, fd: -1}
	var group sync.WaitGroup
	for i := range 2 * queuedReads {
		group.Go(func() {
			got := make([]byte, 100)
			if i%5 == 0 && closed.TryReadAt(got, 0) {
				t.Error("a file that is not open was read")
			}
			if f.TryReadAt(got, int64(i)) && !bytes.Equal(got, contents[i:][:len(got)]) {
				t.Errorf("at %d: got other bytes than the file has", i)
			}
		})
	}
	group.Wait()
	free := len(f.queue.small) + len(f.queue.large)
	if !f.TryReadAt(make([]byte, 1), 0) || free != queuedReads {
		t.Errorf("afterwards a read fails, or only %d places are free", free)
	}
}
