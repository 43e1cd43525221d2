package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc64"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/command"
	"github.com/katakv/katakv/internal/store/engine"
	"github.com/katakv/katakv/internal/store/kv/layout"
)

// Digest describes a shard's state at an applied index.
type Digest struct {
	Applied katakv.Index
	// Sum is a checksum of everything, equal on all replicas at equal applied index: the replica's own id is left out.
	Sum uint64
	// Bytes is the size of the snapshot stream, without its version and end.
	Bytes int64
}

// NewDigest computes the checksum by which the replicas of a shard are compared. It reads the shard's whole state from
// r, which should be a snapshot. The replica id is zeroed, because it is the only field in which replicas differ at the
// same applied index.
func NewDigest(r engine.Reader, shard katakv.ShardID) (Digest, error) {
	meta, err := layout.ReadMeta(r, shard)
	if err != nil {
		return Digest{}, fmt.Errorf("checksum: %w", err)
	}
	meta.Replica = 0
	return Digest{Applied: meta.Applied}.add(r, shard, &meta, layout.ShardSpans(shard, meta.Slots))
}

// Checksum returns the Sum and the applied index of a shard's Digest.
func Checksum(r engine.Reader, shard katakv.ShardID) (sum uint64, applied katakv.Index, err error) {
	d, err := NewDigest(r, shard)
	return d.Sum, d.Applied, err
}

// ContentDigest is like [NewDigest], but leaves out what only replicas need: their ids, the Raft term and
// configuration, the feature level, and the stored history. An archived copy onto which the later changes were replayed
// thus has the same digest as a later copy, which is how restores are verified.
func ContentDigest(r engine.Reader, shard katakv.ShardID) (Digest, error) {
	meta, err := layout.ReadMeta(r, shard)
	if err != nil {
		return Digest{}, fmt.Errorf("checksum: %w", err)
	}
	if meta.Slots == nil {
		return Digest{}, errors.New("checksum: the meta shard has no keys")
	}
	content := layout.EncodeMeta(&layout.Meta{
		Applied: meta.Applied, Slots: meta.Slots, Clock: meta.Clock, Time: meta.Time,
		Remembered: meta.Remembered, SweepAt: meta.SweepAt, SweepSlot: meta.SweepSlot,
		Transactions: meta.Transactions, Step: meta.Step,
	})
	d := Digest{Applied: meta.Applied, Sum: crc64.Update(0, layout.CRCTable, content), Bytes: int64(len(content))}
	return d.add(r, shard, &meta, layout.SlotSpans(*meta.Slots))
}

// add returns d with its checksum and size extended by all engine keys and values in some spans. It hashes meta in
// place of the shard's stored Meta, so that the caller can blank the fields that differ between replicas.
func (d Digest) add(r engine.Reader, shard katakv.ShardID, meta *layout.Meta, spans []engine.Span) (Digest, error) {
	own := layout.MetaKey(shard, layout.SubMeta)
	var buf []byte
	for _, span := range spans {
		err := r.Scan(span, func(key, value []byte) bool {
			if bytes.Equal(key, own) {
				value = layout.EncodeMeta(meta)
			}
			buf = command.AppendBytes(command.AppendBytes(buf[:0], key), value)
			d.Sum = crc64.Update(d.Sum, layout.CRCTable, buf)
			d.Bytes += int64(len(buf))
			return true
		})
		if err != nil {
			return Digest{}, fmt.Errorf("checksum of %v: %w", shard, err)
		}
	}
	return d, nil
}
