package pebble

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/engine"
)

const beyondKeys = 2000

// beyondRecord returns a record. Some values are empty, and some too large for the queue of reads.
func beyondRecord(i int) (key, value []byte) {
	value = make([]byte, i%300)
	if i%500 == 1 {
		value = make([]byte, 100_000)
	}
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(value)
	return fmt.Appendf(nil, "key%05d", i), value
}

// openBeyondMemory returns an engine that is larger than its machine's memory, and whose page cache has no credit.
func openBeyondMemory(t *testing.T, cacheBytes int64) *Engine {
	t.Helper()
	skipWithoutQueue(t)
	e, err := Open(t.TempDir(), Options{CacheBytes: cacheBytes, MachineBytes: 1, ReadsYield: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := e.Close(); err != nil || e.reads.pageCache.tableBytes.Load() != 0 {
			t.Errorf("close: %v; %d bytes of tables count as open", err, e.reads.pageCache.tableBytes.Load())
		}
	})
	e.reads.pageCache.renewAt.Store(math.MaxInt64)
	b := e.NewBatch()
	for i := range beyondKeys {
		b.Set(beyondRecord(i))
	}
	if err := errors.Join(e.Commit(b), e.Flush()); err != nil {
		t.Fatal(err)
	}
	return e
}

func skipWithoutQueue(t *testing.T) {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	var q disk.ReadQueue
	defer q.Close()
	queued := q.Open(f.Fd())
	if queued == nil {
		t.Skip("no file here can be read past the page cache")
	}
	queued.Close()
}

func TestReadsPastThePageCache(t *testing.T) {
	const readers = 8
	e := openBeyondMemory(t, 1)
	var group sync.WaitGroup
	for reader := range readers {
		group.Go(func() {
			for i := range beyondKeys / readers {
				key, want := beyondRecord(reader*beyondKeys/readers + i)
				if got, err := e.Get(key); err != nil || !bytes.Equal(got, want) {
					t.Errorf("%s: got %d bytes, %v; want those %d that were written", key, len(got), err, len(want))
				}
			}
		})
	}
	group.Wait()
	if e.Metrics().DirectReads == 0 {
		t.Error("all reads went through the page cache")
	}
}

// TestScanReadsWhatWasPrefetched: only the first blocks of a scan come one by one from the disk.
func TestScanReadsWhatWasPrefetched(t *testing.T) {
	e := openBeyondMemory(t, 1)
	from, _ := beyondRecord(2)
	to, _ := beyondRecord(500)
	if _, err := e.Get(from); err != nil { // opens the table
		t.Fatal(err)
	}
	before, next, scanned := e.Metrics().DirectReads, 2, 0
	err := e.Scan(engine.Span{Start: from, End: to}, func(_, value []byte) bool {
		_, want := beyondRecord(next)
		next, scanned = next+1, scanned+len(value)
		return bytes.Equal(value, want)
	})
	direct, blocks := e.Metrics().DirectReads-before, int64(scanned/blockBytes)
	if err != nil || next != 500 || direct > blocks/2 {
		t.Errorf("got to key %d, %v; %d of %d blocks bypassed the page cache", next, err, direct, blocks)
	}
}
