package pebble

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// A compaction needs free space for its output until it can delete its inputs. Keys are ordered by hash, so a flushed
// table may overlap the whole level below, and compacting it would need as much space as all data. While space is
// tight, new tables therefore end at fences: keys that divide the bottom level into ranges of about Options.StepBytes.

// tightBytes is more than the largest compaction that Pebble usually picks. With more free space, there are no fences.
const tightBytes = 4 << 30

// tightShare is the multiple of the data size that must be free to do without fences. Fences affect only new tables,
// so they are placed well before a compaction of all data would no longer fit.
const tightShare = 4

// wideSteps is the size in steps of the largest compaction of level 0 that the reserve of a disk is meant to cover.
const wideSteps = 2

// fences are ascending keys that no new table spans.
type fences struct {
	keys atomic.Pointer[[][]byte]
}

func (f *fences) all() [][]byte {
	if keys := f.keys.Load(); keys != nil {
		return *keys
	}
	return nil
}

// after returns the first fence above a key, or nil. A fence is a key at which new tables must end, which keeps
// compactions small on a nearly full disk. So a table that begins at key must end before the result.
func (f *fences) after(key []byte) []byte {
	keys := f.all()
	at, found := slices.BinarySearchFunc(keys, key, bytes.Compare)
	if found {
		at++
	}
	if at == len(keys) {
		return nil
	}
	return keys[at]
}

// spanPolicy is a [pebble.SpanPolicyFunc] that ends the outputs of flushes and compactions at the fences.
func (f *fences) spanPolicy(start []byte) (pebble.SpanPolicy, []byte, error) {
	return pebble.SpanPolicy{}, f.after(start), nil
}

// placeFences chooses the fences: keys at which new tables must end, so that each compaction needs little temporary
// space on a nearly full disk. The fences divide the tables of the bottom level into ranges of about stepBytes.
//
// An old fence is kept unless the range before it has become empty. If fences moved, tables of different ages would
// overlap in a chain, and would have to be compacted all at once.
func placeFences(old [][]byte, bottom []table, stepBytes int64) (keys [][]byte) {
	var size int64 // of the tables since the last fence
	for _, t := range bottom {
		for ; len(old) > 0 && bytes.Compare(old[0], t.first) <= 0; old = old[1:] {
			if size > 0 {
				keys, size = append(keys, old[0]), 0
			}
		}
		if size > 0 && size+t.bytes > stepBytes {
			keys, size = append(keys, t.first), 0
		}
		size += t.bytes
	}
	return keys
}
