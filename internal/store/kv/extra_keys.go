package kv

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// extraKeys caches in which slots there may be parts or expiry notes, which have to be deleted with their records. In
// other slots, a record is replaced without reading the old one.
type extraKeys struct {
	known []uint8 // one of the constants below for each slot of the shard
}

const (
	extraKeysUnknown = iota
	extraKeysNone
	extraKeysSome
)

// mayBeIn reports whether there may be parts or expiry notes in a slot.
func (c *extraKeys) mayBeIn(t *tx, s katakv.Slot) bool {
	at := c.at(t.shard, s)
	if *at == extraKeysUnknown {
		*at = extraKeysNone
		for _, prefix := range []byte{layout.PrefixPart, layout.PrefixPart - layout.Capital, layout.PrefixExpiry, layout.PrefixExpiry - layout.Capital} {
			span := layout.SlotSpan(prefix, slot.Range{First: s, Last: s})
			t.fail(t.reader.Scan(span, func(_, _ []byte) bool { *at = extraKeysSome; return false }),
				"look for parts and expiry notes")
		}
	}
	return *at == extraKeysSome
}

// at returns the entry of a slot, to read or change it.
func (c *extraKeys) at(m *ShardState, s katakv.Slot) *uint8 {
	if c.known == nil {
		c.known = make([]uint8, m.meta.Slots.Len())
	}
	return &c.known[s-m.meta.Slots.First]
}
