package pebble

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/base/clock"
)

func TestSlowReadsCountOnlyIfFrequent(t *testing.T) {
	const reads, fast, slow = 1_000_000, 2 * time.Microsecond, 100 * time.Microsecond
	for name, tt := range map[string]struct {
		bytes       int
		slowShare   float64
		least, most int // reads that count
	}{
		"in memory":                    {bytes: blockBytes},
		"in memory, on a busy machine": {bytes: blockBytes, slowShare: 0.001, most: reads / 50_000},
		"large, in memory":             {bytes: 1 << 20, slowShare: 1},
		"some on the disk":             {bytes: blockBytes, slowShare: 0.05, least: reads * 49 / 1000, most: reads},
		"all on the disk":              {bytes: blockBytes, slowShare: 1, least: reads - 2, most: reads},
	} {
		var s slowReads
		random, counted := rand.New(rand.NewPCG(1, 0)), 0
		for range reads {
			took := fast
			if random.Float64() < tt.slowShare {
				took = slow
			}
			if s.observe(tt.bytes, took) {
				counted++
			}
		}
		if counted < tt.least || counted > tt.most {
			t.Errorf("%s: %d reads count, want %d to %d", name, counted, tt.least, tt.most)
		}
		for range maxScore {
			s.observe(tt.bytes, fast)
		}
		if s.observe(tt.bytes, slow) {
			t.Errorf("%s: a single slow read counts after many fast ones", name)
		}
	}
}

// slowFile is a file whose reads are all slow.
type slowFile struct{ vfs.File }

func (slowFile) ReadAt(p []byte, _ int64) (int, error) {
	began := clock.Monotonic()
	for clock.Monotonic()-began <= 2*slowReadTime {
	}
	return len(p), nil
}

func TestWaitsAreFoundIfThePageCacheCannotBeAsked(t *testing.T) {
	const count = 10
	dir, err := os.Open(t.TempDir()) // it refuses every read
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = dir.Close() }()
	e := &Engine{reads: &tableReads{}}
	table := &yieldingTable{File: slowFile{}, fd: int(dir.Fd()), reads: e.reads, credit: new(missCredit)}
	for range count {
		n, err := table.ReadAt(make([]byte, 100), 0)
		if n != 100 || err != nil {
			t.Fatalf("got %d bytes, %v", n, err)
		}
	}
	if waits := e.reads.waits.Load(); waits != count-trustedScore/slowReadScore || !e.WaitsForDisk() {
		t.Errorf("%d of %d reads have waited; WaitsForDisk: %v", waits, count, e.WaitsForDisk())
	}
}
