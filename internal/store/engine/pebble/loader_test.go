package pebble_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/enginetest"
	"github.com/katakv/katakv/internal/store/engine/pebble"
)

// modelRead is a read of the keys of [enginetest.Model].
type modelRead struct {
	from, to            string
	limit               int
	point, shared, down bool
}

func drawModelRead(rng *rand.Rand) modelRead {
	a, b := fmt.Sprintf("k%02d", rng.IntN(100)), fmt.Sprintf("k%02d", rng.IntN(100))
	r := modelRead{from: min(a, b), to: max(a, b), limit: 1 << rng.IntN(7), down: rng.IntN(2) == 0}
	if rng.IntN(3) == 0 {
		r.point, r.shared, r.to = true, r.down, r.from+"\x00"
	}
	return r
}

// expected returns the records that the read finds in a state.
func (r modelRead) expected(state map[string]string) (records []string) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(state)), func(key string) bool { return key < r.from || key >= r.to })
	if r.down {
		slices.Reverse(keys)
	}
	for _, key := range keys[:min(len(keys), r.limit)] {
		records = append(records, key+"="+state[key])
	}
	return records
}

func (r modelRead) run(reader engine.Reader) (records []string, err error) {
	visit := func(key, value []byte) bool {
		records = append(records, string(key)+"="+string(value))
		return len(records) < r.limit
	}
	span, get := engine.Span{Start: []byte(r.from), End: []byte(r.to)}, reader.Get
	if r.shared {
		get = reader.GetShared
	}
	switch {
	case !r.point && r.down:
		err = reader.ScanDown(span, visit)
	case !r.point:
		err = reader.Scan(span, visit)
	default:
		var value []byte
		value, err = get(span.Start)
		if errors.Is(err, engine.ErrNotFound) {
			return nil, nil
		}
		if err == nil {
			visit(span.Start, value)
		}
	}
	return records, err
}

// The cached reader shows the engine's state or misses, whatever was loaded before the latest commits, flushes and
// ingestions. It does not miss what was just loaded.
func TestCachedReadsAreNeverStale(t *testing.T) {
	for seed := range uint64(6) {
		e := open(t, vfs.NewMem(), func(o *pebble.Options) {
			o.ManualCompaction, o.MemTableBytes = true, 256<<10<<(seed%3)
		})
		rng, model := rand.New(rand.NewPCG(seed, 0)), new(enginetest.Model)
		hits, misses := 0, 0
		for step := range 300 {
			if rng.IntN(30) == 0 {
				model.Flush(t, e)
			}
			model.Step(t, e, rng)
			state := model.State(model.Commits())
			for range 8 {
				read := drawModelRead(rng)
				want := read.expected(state)
				got, err := read.run(e.Cached())
				if err == nil && slices.Equal(got, want) {
					hits++
					continue
				}
				if !errors.Is(err, engine.ErrNotCached) || !slices.Equal(got, want[:min(len(got), len(want))]) {
					t.Fatalf("seed %d, step %d, %+v: got %q, %v, want %q", seed, step, read, got, err, want)
				}
				misses++
				for _, reader := range []engine.Reader{e.Loading(), e.Cached(), e} {
					got, err = read.run(reader)
					if err != nil || !slices.Equal(got, want) {
						t.Fatalf("seed %d, step %d, %+v, %T: got %q, %v, want %q", seed, step, read, reader, got, err, want)
					}
				}
			}
			if got := enginetest.Contents(t, e); !maps.Equal(got, state) {
				t.Fatalf("seed %d, step %d: the reads have changed the state to %v, want %v", seed, step, got, state)
			}
		}
		if hits < 100 || misses < 100 {
			t.Errorf("seed %d: only %d hits and %d misses", seed, hits, misses)
		}
		closeEngine(t, e)
	}
}

// A deletion of which a scan could not tell whether Pebble has the key must stay.
func TestMissDropsNoDeletion(t *testing.T) {
	e := open(t, vfs.NewMem())
	defer closeEngine(t, e)
	b := e.NewBatch()
	b.Set([]byte("deleted"), nil)
	err := errors.Join(e.Commit(b), e.Flush())
	b.Delete([]byte("deleted"))
	if err = errors.Join(err, e.Commit(b)); err != nil {
		t.Fatal(err)
	}
	err = e.Cached().Scan(enginetest.Everything, func(_, _ []byte) bool { return true })
	if got := enginetest.Contents(t, e); !errors.Is(err, engine.ErrNotCached) || len(got) > 0 {
		t.Errorf("the scan ends with %v, and leaves %v", err, got)
	}
}
