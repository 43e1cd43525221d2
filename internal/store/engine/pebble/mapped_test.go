package pebble

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/testbed/require"
)

const mappedCollections, mappedElements = 100, 40

func subkeyOf(collection, element int) []byte {
	return append(binary.BigEndian.AppendUint64([]byte("c\x00\x00"), uint64(collection)), byte(element))
}

// recordsOf returns what a reader has in a collection: by a scan in each direction, and for one element.
func recordsOf(t *testing.T, r engine.Reader, collection, element int) (all []string) {
	t.Helper()
	span := engine.Span{Start: subkeyOf(collection, 0), End: subkeyOf(collection, mappedElements)}
	visit := func(key, value []byte) bool {
		all = append(all, string(key), string(value))
		return true
	}
	value, err := r.Get(subkeyOf(collection, element))
	if errors.Is(err, engine.ErrNotFound) {
		value, err = []byte("absent"), nil
	}
	err = errors.Join(err, r.Scan(span, visit), r.ScanDown(span, visit))
	if err != nil {
		t.Fatal(err)
	}
	return append(all, string(value))
}

// changeCollection adds the same random change to several batches. Few enough are range deletions that memtables reach
// Pebble both as batches and as tables.
func changeCollection(random *rand.Rand, step int, batches ...engine.Batch) {
	collection, first, draw := random.IntN(mappedCollections), random.IntN(mappedElements), random.IntN(100)
	end := first + 1 + random.IntN(mappedElements-first)
	for _, b := range batches {
		for element := first; element < end; element++ {
			switch key := subkeyOf(collection, element); {
			case draw == 0:
				b.DeleteRange(engine.Span{Start: key, End: subkeyOf(collection, element+1)})
			case draw < 20:
				b.Delete(key)
			default:
				b.Set(key, fmt.Appendf(nil, "%0200d", step))
			}
		}
	}
}

// Collections are read right while flushes and compactions run, whether the map of tables answers or Pebble.
func TestCollectionsThroughTheMap(t *testing.T) {
	seeds, steps := 2, 3000
	if testing.Short() { // the race detector makes Pebble many times slower
		seeds, steps = 1, 1000
	}
	for _, seed := range require.Seeds(t, seeds) {
		e, err := Open("state", Options{FS: vfs.NewMem(), MemTableBytes: 128 << 10})
		if err != nil {
			t.Fatal(err)
		}
		model, random := engine.NewMemory(), rand.New(rand.NewPCG(seed, 0))
		b, modelBatch := e.NewBatch(), model.NewBatch()
		for step := range steps {
			changeCollection(random, step, b, modelBatch)
			err := errors.Join(e.Commit(b), model.Commit(modelBatch))
			if err != nil {
				t.Fatal(err)
			}
			collection, element := random.IntN(mappedCollections), random.IntN(mappedElements)
			want := recordsOf(t, model, collection, element)
			for _, r := range []engine.Reader{e, e.Loading(), e.Urgent()} {
				e.reads.ahead.earn()
				if got := recordsOf(t, r, collection, element); !slices.Equal(got, want) {
					t.Fatalf("seed %d, step %d, %T: got %q, want %q", seed, step, r, got, want)
				}
			}
		}
		usage := &e.writer.throttle.usage
		if mapped := usage.mapReads.Load(); mapped < usage.fileReads.Load() {
			t.Errorf("seed %d: the map has answered %d reads, and Pebble %d", seed, mapped, usage.fileReads.Load())
		}
		err = e.Close()
		if err != nil {
			t.Fatal(err)
		}
	}
}

// Although no read waits for the disk, a scan of a collection must not look into each layer of a deep level 0.
func TestDeepLevel0IsScannedThroughTheMap(t *testing.T) {
	e, err := Open("state", Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	e.writer.suspended.Store(true) // no compactions
	const scans = 300              // more than the map needs to open its tables
	for layer := range mappedLayers + 1 {
		b := e.NewBatch()
		b.Set(subkeyOf(0, 0), []byte{byte(layer)})
		err = errors.Join(e.Commit(b), e.Flush())
		if err != nil {
			t.Fatal(err)
		}
		e.writer.countLayers()
		for range scans {
			recordsOf(t, e, 0, 0)
		}
		e.tables.Ingested(mappedLayers + 1) // the map opens its tables now, instead of soon
		before := e.writer.throttle.usage.mapReads.Load()
		got := recordsOf(t, e, 0, 0)
		usesMap := e.writer.throttle.usage.mapReads.Load() > before
		isDeep := layer+1 >= mappedLayers
		if usesMap != isDeep || got[1] != string([]byte{byte(layer)}) {
			t.Errorf("%d layers: got %q, and the map has scanned: %t", layer+1, got, usesMap)
		}
	}
	err = e.Close()
	if err != nil {
		t.Fatal(err)
	}
}
