package pebble

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	library "github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/katakv/katakv/internal/store/disk"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/enginetest"
)

// slotPartitions is how many partitions the slots of one kind of record have.
const slotPartitions = 64

// openUncompacted opens an engine that never compacts, and seals a memtable only when it is told to.
func openUncompacted(t *testing.T, opts Options) *Engine {
	t.Helper()
	opts.tune = func(o *library.Options) { o.DisableAutomaticCompactions, o.MemTableSize = true, leastTableBytes }
	e, err := Open("state", opts)
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// spread returns a batch with a record of a size in each partition of a kind.
func spread(e *Engine, kind byte, valueBytes int) engine.Batch {
	b := e.NewBatch()
	for partition := range byte(slotPartitions) {
		b.Set([]byte{kind, partition}, make([]byte, valueBytes))
	}
	return b
}

// handOver commits a batch and gives it to Pebble, without asking for a flush.
func handOver(t *testing.T, e *Engine, b engine.Batch) {
	t.Helper()
	if err := errors.Join(e.Commit(b), e.writeAll()); err != nil {
		t.Fatal(err)
	}
}

// TestLargeMemtableTakesEarlierOnesToDisk has keys that do not overlap, so Pebble itself would see no reason to flush.
func TestLargeMemtableTakesEarlierOnesToDisk(t *testing.T) {
	fs := vfs.NewCrashableMem()
	var atFlush atomic.Pointer[vfs.MemFS] // what a crash would leave when OnFlush was last called
	e := openUncompacted(t, Options{FS: fs, OnFlush: func() { atFlush.Store(fs.CrashClone(vfs.CrashCloneCfg{})) }})
	defer func() { _ = e.Close() }()
	handOver(t, e, spread(e, 'a', 1))
	handOver(t, e, spread(e, 'b', 32<<10))

	left := openUncompacted(t, Options{FS: atFlush.Load()})
	defer func() { _ = left.Close() }()
	if got := len(enginetest.Contents(t, left)); got != 2*slotPartitions {
		t.Errorf("a crash leaves %d records, want %d", got, 2*slotPartitions)
	}
}

func TestTablesEndWithStripes(t *testing.T) {
	for _, c := range []struct {
		valueBytes int
		want       string
	}{
		{leastTableBytes / 4, "0-7 8-15 16-23 24-31 32-39 40-47 48-55 56-63"},
		{leastTableBytes / 7, "0-7 8-15 16-23 24-31 32-39 40-47 48-55 56-63"},
		{leastTableBytes / 20, "0-23 24-47 48-63"},
	} {
		e := openUncompacted(t, Options{FS: vfs.NewMem()})
		handOver(t, e, spread(e, 'a', c.valueBytes))
		levels, err := e.db.SSTables()
		if err := errors.Join(err, e.Close()); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, table := range levels[len(levels)-1] { // they overlap nothing, so they go to the lowest level
			got = append(got, fmt.Sprintf("%d-%d", table.Smallest.UserKey[1], table.Largest.UserKey[1]))
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("values of %d bytes: the tables have the partitions %s, want %s", c.valueBytes, got, c.want)
		}
	}
}

// TestDiskFailsUnderLargeMemtable: as after a flush, Fatal can tell a full disk from a broken one, and gets back the
// space that the tables took.
func TestDiskFailsUnderLargeMemtable(t *testing.T) {
	for kind, wantFull := range map[errorfs.OpKind]bool{
		errorfs.OpCreate: true, errorfs.OpFileWrite: true, errorfs.OpFileSyncData: false,
	} {
		fs, fatal := vfs.NewMem(), make(chan error, 1)
		broken := errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == kind && op.Path == "state/staging/000003.sst" {
				return syscall.ENOSPC
			}
			return nil
		}))
		e := openUncompacted(t, Options{FS: broken, Fatal: func(err error) { fatal <- err }})
		if err := e.Commit(spread(e, 'a', leastTableBytes/4)); err != nil {
			t.Fatal(err)
		}
		go func() { fatal <- e.Flush() }() // never returns
		if err := <-fatal; !errors.Is(err, syscall.ENOSPC) || disk.Full(err) != wantFull {
			t.Errorf("operation %d: got %v; want %v, as a full disk: %t", kind, err, syscall.ENOSPC, wantFull)
		}
		if left, err := fs.List("state/staging"); err != nil || len(left) > 0 {
			t.Errorf("operation %d: %q are left, %v", kind, left, err)
		}
	}
}
