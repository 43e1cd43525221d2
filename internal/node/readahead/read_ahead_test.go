package readahead

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv"
)

// heldDisk is a [Source] whose reads wait until it is released.
type heldDisk struct {
	engine.Reader
	valueBytes int
	released   chan struct{}
	reads      atomic.Int32
}

func (*heldDisk) WaitsForDisk() bool              { return true }
func (d *heldDisk) Cached() engine.Reader         { return d }
func (d *heldDisk) Loading() engine.Reader        { return d }
func (*heldDisk) EndReadAhead(int)                {}
func (*heldDisk) Uncached(keys [][]byte) [][]byte { return keys }

func (d *heldDisk) GetShared([]byte) ([]byte, error) {
	d.reads.Add(1)
	<-d.released
	return make([]byte, d.valueBytes), nil
}

func TestReadAheadIsParallelAndBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys, fitting = 1000, 100
		l, disk := New(0), &heldDisk{valueBytes: leastBytes / fitting, released: make(chan struct{})}
		var call sync.WaitGroup
		call.Go(func() { l.NewLoan().ReadAhead(disk, make([][]byte, keys)) })
		synctest.Wait()
		if disk.reads.Load() != readersPerCall {
			t.Errorf("%d reads are under way, want %d", disk.reads.Load(), readersPerCall)
		}
		close(disk.released)
		call.Wait()
		l.Close()
		reads := disk.reads.Load()
		if reads < fitting || reads > fitting+readersPerCall {
			t.Errorf("%d keys were read, want about %d", reads, fitting)
		}
	})
}

func TestReadAheadSharesTheBytesOfWarmUps(t *testing.T) {
	const keys, valueBytes, smallKeys = 500, 1000, kv.LargeLoadBytes / 1000
	l := New(0)
	defer l.Close()
	readAhead := func(loan *Loan) int {
		disk := &heldDisk{valueBytes: valueBytes, released: make(chan struct{})}
		close(disk.released)
		loan.ReadAhead(disk, make([][]byte, keys))
		return int(disk.reads.Load())
	}
	warmUp, batch := l.NewLoan(), l.NewLoan()
	warmUp.Charge(leastBytes, true)
	reads := readAhead(batch)
	if reads < smallKeys || reads > smallKeys+readersPerCall {
		t.Errorf("%d keys were read while a warm-up had all bytes, want about %d", reads, smallKeys)
	}
	warmUp.Repay()

	batch = l.NewLoan()
	reads = readAhead(batch)
	if reads != keys {
		t.Errorf("%d keys were read after the warm-up, want %d", reads, keys)
	}
	lent := l.lent
	batch.Charge(keys*valueBytes, true)
	if lent == 0 || l.lent != lent {
		t.Errorf("%d bytes were lent for reading ahead, and %d after their use; want the same, and not zero", lent, l.lent)
	}
	batch.Repay()
	if l.lent != 0 {
		t.Errorf("%d bytes are still lent", l.lent)
	}
}

// Warm-ups of commands with several keys read ahead on the loader's goroutines, and may occupy all of them.
func TestReadAheadNeedsNoFreeGoroutine(t *testing.T) {
	const keys = 10
	l, disk := newTestLoader(), &heldDisk{released: make(chan struct{})}
	close(disk.released)
	var started, finished sync.WaitGroup
	started.Add(maxReaders)
	finished.Add(maxReaders)
	for range maxReaders {
		l.Go(func() {
			started.Done()
			started.Wait()
			l.NewLoan().ReadAhead(disk, make([][]byte, keys))
			finished.Done()
			finished.Wait()
		})
	}
	finished.Wait()
	l.Close()
	if disk.reads.Load() != maxReaders*keys {
		t.Errorf("%d keys were read, want %d", disk.reads.Load(), maxReaders*keys)
	}
}
