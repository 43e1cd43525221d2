package pebble_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/engine/enginetest"
	"github.com/katakv/katakv/internal/store/engine/pebble"
)

// sharedReader scans with the function that [engine.ShareScans] provides.
type sharedReader struct {
	engine.Reader
	scan engine.ScanFunc
}

func (r sharedReader) Scan(span engine.Span, visit func(key, value []byte) bool) error {
	return r.scan(span, visit)
}

// Shared scans show the engine's state, in any order of their spans. Those of the loading reader fill the cache.
func TestSharedScansShowTheState(t *testing.T) {
	everything := engine.Span{Start: []byte("k"), End: []byte("l")}
	for seed := range uint64(4) {
		e := open(t, vfs.NewMem(), func(o *pebble.Options) { o.ManualCompaction = true })
		rng, model := rand.New(rand.NewPCG(seed, 0)), new(enginetest.Model)
		for step := range 200 {
			if rng.IntN(10) == 0 {
				model.Flush(t, e)
			}
			model.Step(t, e, rng)
			state := model.State(model.Commits())
			reads := make([]modelRead, 6)
			for i := range reads {
				reads[i] = drawModelRead(rng)
				reads[i].point, reads[i].down = false, false
			}
			for _, reader := range []engine.Reader{e, e.Urgent(), e.Loading(), e.Cached()} {
				err := engine.ShareScans(reader, everything, func(scan engine.ScanFunc) {
					for _, read := range reads {
						got, err := read.run(sharedReader{reader, scan})
						want := read.expected(state)
						if err != nil || !slices.Equal(got, want) {
							t.Errorf("%T, %+v: got %q, %v, want %q", reader, read, got, err, want)
						}
					}
				})
				if err != nil || t.Failed() {
					t.Fatalf("seed %d, step %d: %v", seed, step, err)
				}
			}
		}
	}
}
