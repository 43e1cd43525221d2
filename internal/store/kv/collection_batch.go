package kv

import (
	"slices"

	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// AheadReader loads engine keys together, so that reading them one after the other does not wait for each.
type AheadReader interface {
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
	if t.view.ahead != nil && count > 1 && !isNew {
		t.view.ahead.ReadAhead(slices.AppendSeq(make([][]byte, 0, count), slices.Chunk(keys, keyBytes)))
	}
	bytes := len(keys)
	for i := 0; i < count && t.refusal == nil; i++ {
		key := keys[i*keyBytes:][:keyBytes]
		p, pending := t.view.pendingWrite(key)
		if !pending && !isNew {
			p.value, p.present = t.view.readBeforePending(key, engine.Reader.GetShared)
		}
		if p.present {
			bytes += len(p.value)
			visit(i, p.value)
		}
	}
	t.meter.mayPass(bytes)
}
