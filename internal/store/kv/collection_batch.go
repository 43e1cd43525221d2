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
	r := c.load()
	if r.Written == 0 || c.read.refusal != nil || len(names) == 0 {
		c.read.meter.mayPass(len(names))
		return
	}
	c.read.key = layout.AppendSubkeyPrefix(c.read.key[:0], c.read.database, c.slot, r.Creation)
	count, keyBytes := len(names)/nameBytes, len(c.read.key)+nameBytes
	keys := make([]byte, 0, count*keyBytes)
	for name := range slices.Chunk(names, nameBytes) {
		keys = append(append(keys, c.read.key...), name...)
	}
	isNew := c.read.mode != modeRead && r.Creation.Index() == c.read.pending.index // then it has only pending subkeys
	mayReadAhead := c.read.view.ahead != nil && count > 1 && !isNew
	prefetcher, _ := c.read.view.reader.(engine.Prefetcher)
	group := make([][]byte, 0, min(count, prefetchedSubkeys))
	i, bytes := 0, len(keys)
	for row := range slices.Chunk(keys, prefetchedSubkeys*keyBytes) {
		if mayReadAhead && c.read.view.ahead.WaitsForDisk() { // the command's own first reads may have changed that
			mayReadAhead = false
			rest := slices.Chunk(keys[i*keyBytes:], keyBytes)
			c.read.view.ahead.ReadAhead(slices.AppendSeq(make([][]byte, 0, count-i), rest))
		}
		group = slices.AppendSeq(group[:0], slices.Chunk(row, keyBytes))
		if prefetcher != nil && !isNew {
			prefetcher.Prefetch(group)
		}
		for _, key := range group {
			p, pending := c.read.view.pendingWrite(key)
			if !pending && !isNew {
				p.value, p.present = c.read.view.readBeforePending(key, engine.Reader.GetShared)
			}
			if c.read.refusal != nil {
				return
			}
			if p.present {
				bytes += len(p.value)
				visit(i, p.value)
			}
			i++
		}
	}
	c.read.meter.mayPassSubkeys(count, bytes)
}
