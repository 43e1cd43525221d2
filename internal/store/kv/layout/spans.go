package layout

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/engine"
)

// SlotSpan returns the span of all keys with a prefix in the slots of r. Slots end below 16384, so Last+1 never
// overflows.
func SlotSpan(prefix byte, r slot.Range) engine.Span {
	start := binary.BigEndian.AppendUint16([]byte{prefix}, uint16(r.First))
	end := binary.BigEndian.AppendUint16([]byte{prefix}, uint16(r.Last)+1)
	return engine.Span{Start: start, End: end}
}

// DatabaseSpan returns the span of all keys with a prefix in a database other than 0. prefix is that of database 0.
func DatabaseSpan(prefix, database byte, home katakv.Slot) engine.Span {
	return engine.Span{
		Start: AppendSlotKey(nil, prefix, database, home), End: AppendSlotKey(nil, prefix, database+1, home),
	}
}

// DatabaseIn returns the span of all keys with a prefix in a database, within the slots of a shard.
func DatabaseIn(slots slot.Range, prefix, database byte) engine.Span {
	if database == 0 {
		return SlotSpan(prefix, slots)
	}
	return DatabaseSpan(prefix, database, slot.In(database, nil))
}

// RecordSpans returns the spans of the records of all databases in some slots, ascending.
func RecordSpans(slots slot.Range) [2]engine.Span {
	return [2]engine.Span{SlotSpan(PrefixRecord-Capital, slots), SlotSpan(PrefixRecord, slots)}
}

func metaSpan(shard katakv.ShardID) engine.Span {
	return engine.Span{Start: MetaKey(shard, 0), End: append(MetaKey(shard, 0xff), 0)}
}

// HistorySpan returns the span of the whole history of a shard. No index is as large as its end.
func HistorySpan(shard katakv.ShardID) engine.Span {
	return engine.Span{Start: HistoryKey(shard, 0), End: HistoryKey(shard, 1<<64-1)}
}

// ShardSpans returns the spans, ascending, of everything that a replica of shard stores. slots is nil for the meta shard.
func ShardSpans(shard katakv.ShardID, slots *slot.Range) []engine.Span {
	if slots == nil {
		return []engine.Span{metaSpan(shard)}
	}
	all := append(SlotSpans(*slots), HistorySpan(shard), metaSpan(shard))
	slices.SortFunc(all, func(a, b engine.Span) int { return bytes.Compare(a.Start, b.Start) })
	return all
}

func WithoutHistory(spans []engine.Span) []engine.Span {
	return slices.DeleteFunc(spans, func(s engine.Span) bool { return s.Start[0] == PrefixHistory })
}

// SlotSpans returns the spans of everything that is stored for some slots, ascending.
func SlotSpans(slots slot.Range) []engine.Span {
	all := make([]engine.Span, 0, len(slotPrefixes)+1)
	for _, prefix := range slotPrefixes {
		all = append(all, SlotSpan(prefix, slots))
	}
	return all
}

// DeleteShard adds to b the deletion of everything that a replica of shard stores, including its Meta. slots is nil for
// the meta shard.
func DeleteShard(b engine.Batch, shard katakv.ShardID, slots *slot.Range) {
	for _, span := range ShardSpans(shard, slots) {
		b.DeleteRange(span)
	}
}

func DeleteSlots(b engine.Batch, slots slot.Range) {
	for _, span := range SlotSpans(slots) {
		b.DeleteRange(span)
	}
}

// ScanAll calls visit for each key in a span, and stops at the first error.
func ScanAll(r engine.Reader, span engine.Span, visit func(key, value []byte) error) error {
	var failure error
	err := r.Scan(span, func(key, value []byte) bool {
		failure = visit(key, value)
		return failure == nil
	})
	return errors.Join(err, failure)
}
