package memtable

import (
	"bytes"
	"slices"

	"github.com/katakv/katakv/internal/base/prefetch"
	"github.com/katakv/katakv/internal/store/engine"
)

// Batch is an [engine.Batch] for [Tables.Commit].
type Batch struct {
	changes   []change
	keys      [][]byte // memory for Replay
	bytes     int
	deletions int
	// isRun is set once changes belongs to a [Run].
	isRun bool
}

var _ engine.Batch = (*Batch)(nil)

type changeKind uint8

const (
	changeSet changeKind = iota
	changeDelete
	changeDeleteRange
)

// change is one write of a batch.
type change struct {
	kind        changeKind
	expectReads bool
	keyBytes    uint32
	data        []byte // the key and its value, or the start and end of a range
}

func (c *change) key() []byte   { return c.data[:c.keyBytes] }
func (c *change) value() []byte { return c.data[c.keyBytes:] }

// Set implements [engine.Batch].
func (b *Batch) Set(key, value []byte) { b.add(changeSet, key, value) }

// SetDeferred implements [engine.Batch].
func (b *Batch) SetDeferred(keyBytes, valueBytes int) (key, value []byte) {
	data := make([]byte, keyBytes+valueBytes)
	b.addOwned(changeSet, data, keyBytes)
	return data[:keyBytes:keyBytes], data[keyBytes:]
}

// SetShared implements [engine.Batch].
func (b *Batch) SetShared(record []byte, keyBytes int) {
	b.changes = append(b.changes, change{kind: changeSet, keyBytes: uint32(keyBytes), data: slices.Clip(record)})
	b.bytes += recordBytes
}

// ExpectReads implements [engine.Batch].
func (b *Batch) ExpectReads() { b.changes[len(b.changes)-1].expectReads = true }

// Delete implements [engine.Batch].
func (b *Batch) Delete(key []byte) {
	b.deletions++
	b.add(changeDelete, key, nil)
}

// Deletions returns how many single keys the batch deletes.
func (b *Batch) Deletions() int { return b.deletions }

// DeleteRange implements [engine.Batch].
func (b *Batch) DeleteRange(span engine.Span) {
	if string(span.Start) < string(span.End) {
		b.add(changeDeleteRange, span.Start, span.End)
	}
}

// Empty implements [engine.Batch].
func (b *Batch) Empty() bool { return len(b.changes) == 0 }

// Len returns the number of changes.
func (b *Batch) Len() int { return len(b.changes) }

// Bytes implements [engine.Batch].
func (b *Batch) Bytes() int { return b.bytes }

func (b *Batch) add(kind changeKind, key, value []byte) {
	b.addOwned(kind, bytes.Join([][]byte{key, value}, nil), len(key)) // unlike make, Join does not zero its memory
}

// addOwned adds a change. data is an allocation of its own, so that it is freed when the key is overwritten.
func (b *Batch) addOwned(kind changeKind, data []byte, keyBytes int) {
	if len(b.changes) == cap(b.changes) {
		// append would copy a long batch five times over. A very long one grows by half, to save memory.
		room := max(min(len(b.changes)+1, maxKeptChanges), len(b.changes)/2)
		b.changes = append(make([]change, 0, len(b.changes)+room), b.changes...)
	}
	b.changes = append(b.changes, change{kind: kind, keyBytes: uint32(keyBytes), data: data})
	b.bytes += len(data) + recordBytes
}

// Cache is a value cache that [Batch.Replay] keeps consistent with the commits.
type Cache interface {
	// Prefetch gets up to [prefetch.Group] keys that are about to change.
	Prefetch(keys [][]byte)
	// Set gets a new value. expectReads says that the key will soon be read.
	Set(key, value []byte, expectReads bool)
	Delete(key []byte)
	DeleteRange(span engine.Span)
}

// Replay passes all changes of a committed batch to the value cache, in order, so that the cache never serves an
// overwritten value. It works in groups, and prefetches each group's cache entries first so that their CPU cache
// misses overlap. The cache must not modify the keys and values, which may already belong to [Tables].
func (b *Batch) Replay(to Cache) {
	for group := range slices.Chunk(b.changes, prefetch.Group) {
		b.keys = b.keys[:0]
		for i := range group {
			b.keys = append(b.keys, group[i].key())
		}
		to.Prefetch(b.keys)
		clear(b.keys) // the reused slice must not keep the records alive
		for i := range group {
			switch c := &group[i]; c.kind {
			case changeSet:
				to.Set(c.key(), c.value(), c.expectReads && !b.isRun) // a run would displace all other values
			case changeDelete:
				to.Delete(c.key())
			case changeDeleteRange:
				to.DeleteRange(engine.Span{Start: c.key(), End: c.value()})
			}
		}
	}
}

// maxKeptChanges is the largest capacity that a batch keeps for its next use: about 1 MiB. Few commits need more.
const maxKeptChanges = 1 << 15

// Reset empties the batch for its next use.
func (b *Batch) Reset() {
	if cap(b.changes) > maxKeptChanges || b.isRun {
		b.changes, b.isRun = nil, false
	}
	clear(b.changes)
	b.changes, b.bytes, b.deletions = b.changes[:0], 0, 0
}
