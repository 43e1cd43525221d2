package kv

import (
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// prefetchedSubkeys is how many subkeys are loaded into the CPU cache at a time, as in package prefetch.
const prefetchedSubkeys = 32

// AheadReader loads engine keys together, so that reading them one after the other does not wait for each.
type AheadReader interface {
	// WaitsForDisk reports whether ReadAhead is worth calling.
	WaitsForDisk() bool
	// ReadAhead may omit any key, and may overwrite the slice, but not the keys.
	ReadAhead(keys [][]byte)
}

// Subkeys implements [collection.Store]. Unlike [elements.Subkey], it uses the value cache also for a command that
// writes. The subkeys count toward the read limits by their bytes, since they are small.
func (c *elements) Subkeys(names []byte, nameBytes int, visit func(i int, value []byte)) {
	t, r := c.tx, c.load()
	if r.Written == 0 || t.refusal != nil || len(names) == 0 {
		t.meter.mayPass(len(names))
		return
	}
	t.key = layout.AppendSubkeyPrefix(t.key[:0], t.database, c.slot, r.Creation)
	count, keyBytes := len(names)/nameBytes, len(t.key)+nameBytes
	keys := make([]byte, 0, count*keyBytes)
	for name := range slices.Chunk(names, nameBytes) {
		keys = append(append(keys, t.key...), name...)
	}
	isNew := t.eval != nil && r.Creation.Index() == t.eval.pending.index // then it has only pending subkeys
	mayReadAhead := t.view.ahead != nil && count > 1 && !isNew
	prefetcher, _ := t.view.reader.(engine.Prefetcher)
	group := make([][]byte, 0, min(count, prefetchedSubkeys))
	i, bytes := 0, len(keys)
	for row := range slices.Chunk(keys, prefetchedSubkeys*keyBytes) {
		if mayReadAhead && t.view.ahead.WaitsForDisk() { // the command's own first reads may have changed that
			mayReadAhead = false
			rest := slices.Chunk(keys[i*keyBytes:], keyBytes)
			t.view.ahead.ReadAhead(slices.AppendSeq(make([][]byte, 0, count-i), rest))
		}
		group = slices.AppendSeq(group[:0], slices.Chunk(row, keyBytes))
		if prefetcher != nil && !isNew {
			prefetcher.Prefetch(group)
		}
		for _, key := range group {
			p, pending := t.view.pendingWrite(key)
			if !pending && !isNew {
				p.value, p.present = t.view.readBeforePending(key, engine.Reader.GetShared)
			}
			if t.refusal != nil {
				return
			}
			if p.present {
				bytes += len(p.value)
				visit(i, p.value)
			}
			i++
		}
	}
	t.meter.mayPassSubkeys(count, bytes)
}
