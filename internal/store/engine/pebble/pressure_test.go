package pebble

import (
	"encoding/binary"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/base/account"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/testbed/require"
)

func TestPressureRisesBeforeMemtablesStall(t *testing.T) {
	disk := make(chan struct{})
	e, err := Open("state", Options{FS: vfs.NewMem(), MemTableBytes: 1 << 20, Barrier: func() error {
		<-disk
		return nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	b, last := e.NewBatch(), engine.Pressure(0)
	for key := uint64(0); last < engine.MaxPressure-1 && !t.Failed(); key++ {
		b.Set(binary.BigEndian.AppendUint64(nil, key), make([]byte, 4<<10))
		err := e.Commit(b) // a stall would never end
		pressure := e.Pressure()
		if err != nil || pressure < last || pressure > last+1 {
			t.Errorf("the pressure goes from %d to %d: %v", last, pressure, err)
		}
		last = pressure
	}
	close(disk)
	awaitNoPressure(t, e)
}

func TestPressureFollowsTheDepthOfLevel0(t *testing.T) {
	e, err := Open("state", Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	e.writer.suspended.Store(true)
	b := e.NewBatch()
	for range (pressedLayers+blockedLayers)/2 + 1 {
		b.Set([]byte("key"), nil)
		err := errors.Join(e.Commit(b), e.Flush())
		if err != nil {
			t.Fatal(err)
		}
	}
	if got := e.Pressure(); got != engine.MaxPressure/2 {
		t.Errorf("the pressure is %d halfway, want %d", got, engine.MaxPressure/2)
	}
	e.ResumeCompactions()
	awaitNoPressure(t, e) // although nothing is written
}

func awaitNoPressure(t *testing.T, e *Engine) {
	t.Helper()
	require.Eventually(t, time.Minute, func() error {
		if pressure := e.Pressure(); pressure > 0 {
			return fmt.Errorf("the pressure is still %d", pressure)
		}
		return nil
	})
}

func TestSealedMemtablesAreHurriedOnlyWhileAwaited(t *testing.T) {
	e, err := Open(t.TempDir(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	waiters, waits := &e.writer.throttle.waiters, 0
	e.writer.sealTokens <- struct{}{}
	e.Hurry(func() bool {
		waits++
		if waiters.Load() == 0 {
			t.Error("the throttle applies")
		}
		if waits == 3 {
			<-e.writer.sealTokens
		}
		return true
	})
	if waits != 3 || waiters.Load() != 0 {
		t.Errorf("it has waited %d times, and %d waiters are left", waits, waiters.Load())
	}
}

func TestCompactionsOfLargeRecordsReserve(t *testing.T) {
	const largeBytes = 1 << 20
	memory := &account.New(account.Limits{Operations: largeBytes}).Operations
	e, err := Open("state", Options{FS: vfs.NewMem(), MemTableBytes: largeBytes, Memory: memory})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	request := memory.Reserve()
	err = request.Resize(t.Context(), 2*largeBytes, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	require.Eventually(t, time.Minute, func() error {
		if request.DelaysOthers() {
			return nil
		}
		b := e.NewBatch()
		b.Set([]byte("key"), make([]byte, largeBytes))
		return errors.Join(e.Commit(b), e.Flush(), errors.New("no compaction waits for the request"))
	})
	if e.writer.admitsCompaction(1) {
		t.Error("a second compaction is admitted")
	}
	request.Release()
	require.Eventually(t, time.Minute, func() error {
		if e.db.Metrics().Compact.Count == 0 || memory.Used() > 0 {
			return errors.New("the compaction has not returned its memory")
		}
		return nil
	})
}
