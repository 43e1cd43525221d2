package subkeycache

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// stored is a collection in an engine, with a cache.
type stored struct {
	*Cache
	of     layout.ValueID
	engine *engine.Memory
	scans  int
}

func newStored(pool *Pool) *stored {
	return &stored{Cache: pool.NewCache(), engine: engine.NewMemory()}
}

func (s *stored) source(r Range, visit Visitor) error {
	if s.scans++; r.Down {
		return s.engine.ScanDown(engine.Span{Start: r.From, End: r.To}, visit)
	}
	return s.engine.Scan(engine.Span{Start: r.From, End: r.To}, visit)
}

func (s *stored) write(t *testing.T, effect layout.Effect, name, value []byte) {
	b := s.engine.NewBatch()
	if b.Delete(name); effect == layout.EffectPut {
		b.Set(name, value)
	}
	if err := s.engine.Commit(b); err != nil {
		t.Fatal(err)
	}
	s.Write(&layout.Write{Effect: effect, Key: append(s.of.Span().Start, name...), Value: value})
}

func nameOf(i int) []byte { return []byte{byte(i >> 10), byte(i >> 8 & 3), byte(i)} }

// checkPool checks the invariants, and the size against the memory that the pages really have.
func checkPool(t *testing.T, m *Pool) {
	t.Helper()
	size, count := 0, 0
	for _, pages := range m.pages {
		for i, p := range pages {
			size, count = size+pageOverhead+cap(p.from)+cap(p.to)+cap(p.data)+cellBytes*cap(p.cells), count+1
			if !less(p.from, p.to) || i > 0 && (less(p.from, pages[i-1].to) ||
				slices.Equal(p.from, pages[i-1].to) && min(len(p.cells), len(pages[i-1].cells)) == 0) {
				t.Fatalf("page %d, from %x to %x, overlaps or should have been absorbed", i, p.from, p.to)
			}
		}
	}
	if size != m.bytes || size > m.maxBytes || count != m.recent.Len() || len(m.pages) > count {
		t.Fatalf("%d pages take %d bytes; counted %d and %d of %d", count, size, m.recent.Len(), m.bytes, m.maxBytes)
	}
}

func TestScansEqualTheSource(t *testing.T) {
	for _, size := range []int{0, 4 << 10, 32 << 10, 1 << 20} {
		rng, pool := rand.New(rand.NewPCG(uint64(size), 0)), NewPool(size)
		caches := []*stored{newStored(pool), newStored(pool)}
		bound := func() []byte { return nameOf(rng.IntN(3000))[:min(1+rng.IntN(6), 3)] }
		for step := range 8000 {
			s := caches[rng.IntN(2)]
			switch n, first := rng.IntN(200), rng.IntN(3000); {
			case n == 0:
				s.Clear()
			case n < 3:
				s.write(t, layout.EffectPut, bound(), make([]byte, rng.IntN(2*maxSubkeyBytes)))
			case n < 12:
				for i := range rng.IntN(400) {
					s.write(t, []layout.Effect{layout.EffectPut, layout.EffectDelete}[n%2], nameOf(first+i), fmt.Append(nil, i))
				}
			}
			r, limit := Range{From: bound(), To: bound(), Down: rng.IntN(2) == 0, Tight: rng.IntN(2) == 0}, 1<<rng.IntN(9)
			var got, want []string
			collect := func(all *[]string) Visitor {
				return func(name, value []byte) bool {
					if rng.IntN(50) == 0 { // may load and evict pages during the outer scan
						_ = s.Scan(s.of, Range{From: bound(), To: bound()}, s.source, func(_, _ []byte) bool { return false })
					}
					*all = append(*all, string(name), string(value))
					return len(*all) < 2*limit
				}
			}
			err := errors.Join(s.Scan(s.of, r, s.source, collect(&got)), s.source(r, collect(&want)))
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("pool of %d, step %d, %+v: got %q, %v, want %q", size, step, r, got, err, want)
			}
			value, err := s.engine.Get(r.From)
			if got, found, known := s.Get(s.of, r.From); known && (found != (err == nil) || !slices.Equal(got, value)) {
				t.Fatalf("pool of %d, step %d: got %q, %t, want %q, %v", size, step, got, found, value, err)
			}
			checkPool(t, pool)
		}
	}
}

func TestWorkingSetBeyondThePoolAddsFewScans(t *testing.T) {
	const subkeys, scans = 50_000, 5000
	rng, s := rand.New(rand.NewPCG(1, 0)), newStored(NewPool(8<<10))
	for i := range subkeys {
		s.write(t, layout.EffectPut, nameOf(i), nil)
	}
	for range scans {
		_ = s.Scan(s.of, Range{From: nameOf(rng.IntN(subkeys)), To: nameOf(subkeys)}, s.source, func(_, _ []byte) bool { return false })
	}
	if s.scans > scans*11/10 {
		t.Errorf("%d scans took %d of the source", scans, s.scans)
	}
}

func TestFailedLoadIsNotCached(t *testing.T) {
	c, failure := NewPool(1<<20).NewCache(), errors.New("disk error")
	for range 3 * loadCost {
		err := c.Scan(layout.ValueID{}, Range{From: nameOf(1), To: nameOf(9)}, func(Range, Visitor) error { return failure }, nil)
		if !errors.Is(err, failure) {
			t.Fatalf("got %v, want %v", err, failure)
		}
	}
}
