package history

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/codec"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// historyBlock is the newest block of a shard's history, to which the Writer adds entries. The engine handles many
// entries as one record, which costs a fraction of a record for each:
//
//	key:    'h' shard(u64) first(u64)
//	value:  before(u64), then for each entry: index-first, length (uvarints), payload
//
// first is the index of the block's first entry, and before the size of all payloads that precede the block, counted
// since the history was enabled. So the size of any part of the history is a difference. Blocks are the same on all
// replicas.
type historyBlock struct {
	// record is the key and the value; nil if the next entry begins a block. The engine shares its memory, so existing
	// bytes are never modified: the record is only appended to.
	record []byte
	first  katakv.Index
	// loaded is false until the newest block has been loaded from the engine.
	loaded bool
	// changed is set while the open batch lacks the newest entries.
	changed bool
}

const (
	beforeBytes = 8

	// historyBlockBytes is the size up to which a block gets more entries. Each block that has grown is written to disk
	// with every flush.
	historyBlockBytes = 32 << 10
	// smallBlockBytes is the memory with which a history begins: most shards of a large cluster are idle.
	smallBlockBytes = 1 << 10
	// maxBlockDeletions is how many blocks are deleted one by one. The engine never writes them to disk if they are
	// deleted soon, whereas a deleted range makes it flush early.
	maxBlockDeletions = 512
	// MaxBlockBytes is the size of the largest block: it has one entry of the largest size.
	MaxBlockBytes = beforeBytes + 2*binary.MaxVarintLen64 + katakv.MaxEntryBytes
)

// load reads a shard's newest history block from the engine, so that new entries are appended to it. All replicas then
// cut their blocks at the same entries, even after a restart, and their checksums agree.
func (b *historyBlock) load(r engine.Reader, shard katakv.ShardID) error {
	err := r.ScanDown(layout.HistorySpan(shard), func(key, value []byte) bool {
		b.record = slices.Concat(key, value)
		b.first = katakv.Index(binary.BigEndian.Uint64(key[9:]))
		return false
	})
	b.loaded = err == nil
	return err
}

// begin starts an empty history block whose first entry will have the index first and a payload of payloadBytes. before
// is the size of all earlier payloads in the history.
func (b *historyBlock) begin(shard katakv.ShardID, first katakv.Index, before uint64, payloadBytes int) {
	const head = layout.HistoryKeyBytes + beforeBytes
	// The buffer must be new, because the engine shares the previous one. It starts at the previous one's capacity, so
	// a busy shard does not grow every block from a small size.
	capacity := max(smallBlockBytes, min(cap(b.record), historyBlockBytes), head+2*binary.MaxVarintLen64+payloadBytes)
	b.record = make([]byte, head, capacity)
	copy(b.record, layout.HistoryKey(shard, first))
	binary.BigEndian.PutUint64(b.record[layout.HistoryKeyBytes:], before)
	b.first = first
}

// add appends a log entry to the history block in memory. [Writer.Flush] later writes the block to the batch.
func (b *historyBlock) add(index katakv.Index, payload []byte) {
	// Unlike append, this stops doubling at the size of a full block.
	if needed := len(b.record) + 2*binary.MaxVarintLen64 + len(payload); needed > cap(b.record) {
		b.record = append(make([]byte, 0, max(needed, min(2*cap(b.record), historyBlockBytes))), b.record...)
	}
	b.record = binary.AppendUvarint(b.record, uint64(index-b.first))
	b.record = binary.AppendUvarint(b.record, uint64(len(payload)))
	b.record = append(b.record, payload...)
	b.changed = true
}

// blockOf finds the history block that would contain the entry at index: the last one that begins at or before index.
// If there is one, it calls visit with the block's engine key and the size of all payloads that precede the block.
func blockOf(r engine.Reader, shard katakv.ShardID, index katakv.Index, visit func(key []byte, before uint64)) error {
	span := engine.Span{Start: layout.HistoryKey(shard, 0), End: layout.HistoryKey(shard, index+1)}
	return r.ScanDown(span, func(key, value []byte) bool {
		visit(bytes.Clone(key), binary.BigEndian.Uint64(value))
		return false
	})
}

// scanHistory calls visit for each entry of a shard's change log from the index from on, until visit returns false.
// before is the size of all earlier payloads since the history was enabled.
func scanHistory(
	r engine.Reader, shard katakv.ShardID, from katakv.Index,
	visit func(index katakv.Index, before uint64, payload []byte) bool,
) error {
	span := engine.Span{Start: layout.HistoryKey(shard, from), End: layout.HistorySpan(shard).End}
	// A block is keyed by its first index, so the wanted entry may be inside a block with a lower key. The scan starts
	// at that block and skips its earlier entries.
	if err := blockOf(r, shard, from, func(key []byte, _ uint64) { span.Start = key }); err != nil {
		return err
	}
	var failed error
	err := r.Scan(span, func(key, value []byte) bool {
		more := true
		failed = VisitBlock(key, value, func(index katakv.Index, before uint64, payload []byte) bool {
			more = index < from || visit(index, before, payload)
			return more
		})
		return more && failed == nil
	})
	return errors.Join(err, failed)
}

// VisitBlock decodes a stored block of the change log, and calls visit for each of its entries until visit returns
// false. before is the size of all earlier payloads in the history, so the size of any range of entries is a
// difference. The payloads alias value.
func VisitBlock(key, value []byte, visit func(index katakv.Index, before uint64, payload []byte) bool) error {
	if len(key) != layout.HistoryKeyBytes || len(value) <= beforeBytes {
		return fmt.Errorf("malformed history block %x of %d bytes", key, len(value))
	}
	first, before := katakv.Index(binary.BigEndian.Uint64(key[9:])), binary.BigEndian.Uint64(value)
	r := codec.Decoder{Data: value[beforeBytes:]}
	for len(r.Data) > 0 {
		index := first + katakv.Index(r.Uvarint(1<<64-1))
		payload := r.Bytes()
		if r.Failed {
			return fmt.Errorf("corrupt history block %x: truncated entry", key)
		}
		if !visit(index, before, payload) {
			return nil
		}
		before += uint64(len(payload))
	}
	return nil
}
