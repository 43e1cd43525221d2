package pebble

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/testbed/require"
)

func beyondKeysFrom(first, count int) (keys [][]byte) {
	for i := range count {
		key, _ := beyondRecord(first + i)
		keys = append(keys, key)
	}
	return keys
}

// readAhead does what a node's loader does, on one goroutine.
func readAhead(e *Engine, keys [][]byte) {
	defer e.EndReadAhead(len(keys))
	for _, key := range e.Uncached(keys) {
		_, _ = e.Loading().GetShared(key)
	}
}

func TestReadAhead(t *testing.T) {
	const first, count = 2, 100
	e := openBeyondMemory(t, 8<<20)
	e.reads.ahead.Store(1 << 20)
	readAhead(e, append(beyondKeysFrom(first, count), []byte("absent")))
	before := e.writer.throttle.usage.fileReads.Load()
	for i := range count {
		key, want := beyondRecord(first + i)
		if got, err := e.GetShared(key); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: got %d bytes, %v; want those %d that were written", key, len(got), err, len(want))
		}
	}
	if n := e.writer.throttle.usage.fileReads.Load() - before; n != 0 {
		t.Errorf("%d of %d keys were read again", n, count)
	}
}

func TestLargeBatchDoesNotEndItsOwnReadAhead(t *testing.T) {
	e := openBeyondMemory(t, 8<<20)
	e.reads.ahead.Store(maxAheadCredit)
	e.Uncached(beyondKeysFrom(2, 2*maxAheadCredit))
	if !e.WaitsForDisk() {
		t.Error("the engine says that no reads wait, before the batch has made any")
	}
}

// The batches that run meanwhile would read their keys one by one, and the next one would do so on a core.
func TestLargeColdBatchDoesNotEndDiskMode(t *testing.T) {
	e := openBeyondMemory(t, 8<<20)
	e.reads.ahead.Store(maxAheadCredit)
	e.EndReadAhead(2 * maxAheadCredit)
	if !e.WaitsForDisk() {
		t.Error("the engine says that no reads wait, although the last ones have")
	}
}

func TestReadingAheadEndsOnceKeysAreInMemory(t *testing.T) {
	e := openBeyondMemory(t, 8<<20)
	if _, err := e.GetShared([]byte("key00002")); err != nil || !e.WaitsForDisk() {
		t.Fatalf("after a read of the disk: %v; the engine does not say that reads wait", err)
	}
	for range 2 * maxAheadCredit {
		readAhead(e, beyondKeysFrom(2, 1))
	}
	if e.WaitsForDisk() {
		t.Error("the engine still says that reads wait")
	}
}

func TestUrgentReadsAreNotQueued(t *testing.T) {
	e := openBeyondMemory(t, 1)
	core, keys := e.Urgent(), beyondKeysFrom(2, beyondKeys-2)
	all := func(_, _ []byte) bool { return true }
	queued := func(read func() error) bool {
		e.reads.mu.Lock()
		for _, table := range e.reads.open {
			table.credit.Store(0)
		}
		e.reads.mu.Unlock()
		before := e.Metrics().DirectReads
		if err := read(); err != nil {
			t.Fatal(err)
		}
		return e.Metrics().DirectReads > before
	}
	for name, read := range map[string]func() error{
		"Get":       func() error { _, err := core.Get(keys[0]); return err },
		"GetShared": func() error { _, err := core.GetShared(keys[300]); return err },
		"Scan":      func() error { return core.Scan(engine.Span{Start: keys[600], End: keys[700]}, all) },
		"ScanDown":  func() error { return core.ScanDown(engine.Span{Start: keys[1100], End: keys[1200]}, all) },
	} {
		if queued(read) {
			t.Errorf("%s was queued", name)
		}
	}
	if !queued(func() error { _, err := e.Get(keys[1600]); return err }) {
		t.Error("a later read of somebody else was not queued")
	}
}

// counting is an engine whose keys all get the next number in each round.
type counting struct {
	*Engine
	keys  [][]byte
	round atomic.Int64 // that all keys have reached
}

// next writes a round by commits or by an ingestion.
func (c *counting) next(random *rand.Rand) error {
	value := fmt.Appendf(nil, "%0200d", c.round.Load()+1)
	defer c.round.Add(1)
	if random.IntN(3) > 0 {
		b := c.NewBatch()
		for _, key := range c.keys {
			b.Set(key, value)
		}
		return errors.Join(c.Commit(b), c.writeAll()) // Pebble has it, perhaps in its memtable only
	}
	in, err := c.NewIngestion([]engine.Span{{Start: []byte("k"), End: []byte("l")}})
	if err != nil {
		return err
	}
	for _, key := range c.keys {
		err = errors.Join(err, in.Set(key, value))
	}
	return errors.Join(err, in.Commit())
}

// check reads some keys, which must have the latest round that was complete before, or a later one.
func (c *counting) check(random *rand.Rand) error {
	least, from := c.round.Load(), random.IntN(len(c.keys)-8)
	c.reads.ahead.Store(maxAheadCredit)
	readAhead(c.Engine, [][]byte{c.keys[from], c.keys[from+1], c.keys[from+2]})
	for _, key := range c.keys[from:][:8] {
		value, err := c.GetShared(key)
		if got, _ := strconv.ParseInt(string(value), 10, 64); err != nil || got < least {
			return fmt.Errorf("%s is of round %d (%w), after round %d", key, got, err, least)
		}
	}
	return nil
}

// TestNoReadIsStale reads ahead and by the map of tables while Pebble takes writes and ingestions, and compacts.
func TestNoReadIsStale(t *testing.T) {
	t.Run("a round goes into Pebble's memtable", func(t *testing.T) { testNoReadIsStale(t, 8<<20) })
	t.Run("a round is too large for it", func(t *testing.T) { testNoReadIsStale(t, 1<<20) })
}

func testNoReadIsStale(t *testing.T, memTableBytes int64) {
	e, err := Open("state", Options{FS: vfs.NewMem(), CacheBytes: 96 << 10, MemTableBytes: memTableBytes})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = e.Close() }()
	c, seed := &counting{Engine: e, keys: beyondKeysFrom(2, 900)}, require.Seed(t)
	random := rand.New(rand.NewPCG(seed, 0))
	if err := c.next(random); err != nil {
		t.Fatal(err)
	}
	var readers sync.WaitGroup
	var done atomic.Bool
	defer readers.Wait()
	defer done.Store(true)
	readers.Go(func() {
		for random := rand.New(rand.NewPCG(seed, 1)); !done.Load(); {
			if err := c.check(random); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for range 30 {
		if err := errors.Join(c.next(random), c.check(random), e.Flush()); err != nil {
			t.Fatal(err)
		}
		require.Eventually(t, time.Minute, func() error { // the next round must find the map in use
			asked := false
			if e.tables.Get(c.keys[0], func([]byte) []byte { asked = true; return nil }); !asked && !t.Failed() {
				return errors.New("the map of tables does not answer")
			}
			return nil
		})
	}
}
