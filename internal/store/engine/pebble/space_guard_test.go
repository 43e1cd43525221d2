package pebble

import (
	"encoding/binary"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestCompactionIsAbortedWithoutSpace makes level 0 deep enough for Pebble to compact it, and lets Reclaim believe that
// this fits. Neither may succeed or fail the engine until there is space. Flushes must work throughout.
func TestCompactionIsAbortedWithoutSpace(t *testing.T) {
	const layers, keys, valueBytes, step, plenty = 6, 256, 4096, 1 << 20, 1 << 30
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var spendable atomic.Int64
	e, err := Open("state", Options{FS: vfs.NewMem(), SpendableBytes: spendable.Load})
	check(err)
	key := func(i int) []byte { return binary.BigEndian.AppendUint32([]byte("k"), uint32(i)) }
	b, value, random := e.NewBatch(), make([]byte, valueBytes), rand.NewChaCha8([32]byte{})
	for layer := range layers {
		for i := range keys {
			_, _ = random.Read(value) // never fails
			b.Set(key(i*layers+layer), value)
		}
		check(e.Commit(b))
		check(e.Flush())
	}
	excess := func() int64 {
		bytes, err := e.PlanCompactions(0, step)
		check(err)
		return bytes
	}
	compacted, err := e.Reclaim(t.Context(), plenty, step)
	check(err)
	if compacted || excess() == 0 {
		t.Errorf("without space: compacted %v, with an excess of %d bytes", compacted, excess())
	}
	spendable.Store(plenty)
	for excess() > 0 {
		_, err = e.Reclaim(t.Context(), plenty, step)
		check(err)
	}
	for i := range layers * keys {
		_, err := e.Get(key(i))
		check(err)
	}
	check(e.Close())
}
