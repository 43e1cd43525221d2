package kv

import (
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/command/txn"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// AppendRecordsRead appends the engine keys of the records that an operation is expected to read, in the slots that are
// wanted. The elements of collections and the parts of long strings are not among them. It reuses the memory of keys
// between the length of the slice and its capacity.
func AppendRecordsRead(keys [][]byte, op *command.Operation, wanted func(katakv.Slot) bool) [][]byte {
	if t := txn.Of(op); t != nil {
		for _, inner := range t.Commands {
			inner.DB = op.DB
			keys = AppendRecordsRead(keys, &inner, wanted)
		}
		return keys
	}
	if op.OnlyOverwrites() {
		return keys
	}
	for i := range op.NumKeys() {
		if s, key := op.KeySlot(i), op.Key(i); wanted(s) {
			n := len(keys)
			keys = slices.Grow(keys, 1)[:n+1]
			keys[n] = layout.AppendRecordKeyAt(slices.Grow(keys[n][:0], layout.DatabaseKeyBytes+len(key)), op.DB, s, key)
		}
	}
	return keys
}
