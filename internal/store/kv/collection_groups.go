package kv

import (
	"encoding/binary"
	"errors"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/collection"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// The engine keeps a group of subkeys in memory, as derived data under the key at which its subkeys begin:
//
//	revision of the collection(u64)  how often it was asked for(1 B)  the packed subkeys, once that was often enough
//
// So a collection that changes all the time is never packed, and a new revision replaces the one before.
const groupReadsAt, groupSubkeysAt = 8, 9

// unpackable in place of the number of reads marks a group that is too large or corrupt at this revision.
const unpackable = 0xff

// CachedGroup implements [collection.Store]. It returns a group of subkeys packed into one value from the
// engine's cache, so that a read can search them in memory. It returns nil if the caller must scan the subkeys itself.
// A group is packed only after g.Reads reads at the same revision, so a collection that changes all the time is never
// packed. Nothing is cached for commands that may write: they also see changes that the engine does not have yet.
func (c *elements) CachedGroup(g collection.Group) []byte {
	r := c.load()
	keeper, ok := c.read.view.reader.(engine.Keeper)
	if !ok || c.read.mode != modeRead || r.Written == 0 || c.read.refusal != nil {
		return nil
	}
	c.read.key = layout.AppendSubkeyPrefix(c.read.key[:0], c.read.database, c.slot, r.Creation)
	c.read.key = append(append(c.read.key, g.First), g.From...)
	c.read.key[0] |= engine.DerivedBit
	reads := 1
	// The cached value is the collection's revision, a read counter, and the packed subkeys if there are any yet. A
	// write changes the revision, which invalidates the value.
	if kept := keeper.Derived(c.read.key); kept != nil && katakv.Revision(binary.BigEndian.Uint64(kept)) == r.Revision {
		if len(kept) > groupSubkeysAt {
			return kept[groupSubkeysAt:]
		}
		if kept[groupReadsAt] == unpackable {
			return nil
		}
		reads += int(kept[groupReadsAt])
	}
	var packed []byte
	if reads >= g.Reads {
		var cached bool
		packed, cached = c.pack(g)
		switch {
		case !cached: // the command needs fewer subkeys, and the next warm-up packs the group
			reads = g.Reads
		case packed == nil && c.read.refusal == nil:
			reads = unpackable
		default:
			reads = 0
		}
	}
	kept := binary.BigEndian.AppendUint64(make([]byte, 0, groupSubkeysAt+len(packed)), uint64(r.Revision))
	keeper.KeepDerived(c.read.key, append(append(kept, byte(reads)), packed...))
	return packed
}

// pack reads the subkeys of a group from the engine and returns them packed into one value for the cache, or
// nil. They count as one subkey toward the read limits. That one check comes after the scan, and also verifies that the
// shard's state has not changed meanwhile. cached is false if the subkeys would have to be read from the disk.
func (c *elements) pack(g collection.Group) (packed []byte, cached bool) {
	span, prefixBytes := c.spanOf(g.Bounds())
	if string(span.Start) >= string(span.End) {
		return nil, true
	}
	var err error
	packed = g.Pack(func(yield func(name, value []byte) bool) {
		err = c.read.view.reader.Scan(span, func(key, value []byte) bool { return yield(key[prefixBytes:], value) })
	})
	if errors.Is(err, engine.ErrNotCached) {
		return nil, false
	}
	c.read.fail(err, "read a collection")
	if !c.read.meter.mayPass(len(packed)) {
		return nil, true
	}
	return packed, true
}

// MayRead implements [collection.Store].
func (c *elements) MayRead(bytes int) bool { return c.read.meter.mayReadMore(bytes) }
