package wire

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/lrustats"
)

// AccessStatsRequest asks for a page of a shard's access statistics for eviction. A node that has none does not answer.
type AccessStatsRequest struct {
	Shard  katakv.ShardID
	Cursor uint64
}

// Class returns ClassBulk.
func (*AccessStatsRequest) Class() Class { return ClassBulk }

// AccessStatsPage answers an AccessStatsRequest with the results of [lrustats.Table.Page].
type AccessStatsPage struct {
	Shard katakv.ShardID
	Next  uint64
	Page  []byte
}

// Class returns ClassBulk.
func (*AccessStatsPage) Class() Class { return ClassBulk }

// appendTo encodes: shard cursor (uvarints).
func (m *AccessStatsRequest) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindAccessStatsRequest)), uint64(m.Shard))
	return binary.AppendUvarint(dst, m.Cursor)
}

func decodeAccessStatsRequest(d *decoder) Message {
	return &AccessStatsRequest{Shard: katakv.ShardID(d.uvarint()), Cursor: d.uvarint()}
}

// appendTo encodes: shard next (uvarints) page(uvarint + bytes).
func (m *AccessStatsPage) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindAccessStatsPage)), uint64(m.Shard))
	return appendBytes(binary.AppendUvarint(dst, m.Next), m.Page)
}

func decodeAccessStatsPage(d *decoder) Message {
	return &AccessStatsPage{Shard: katakv.ShardID(d.uvarint()), Next: d.uvarint(), Page: d.bytes(lrustats.MaxPageBytes)}
}

// MaxAccesses bounds [AccessReport.Hashes].
const MaxAccesses = 1 << 16

// AccessReport tells a shard's leader which of its keys were accessed on another node.
type AccessReport struct {
	Shard katakv.ShardID
	// Hashes has a [lrustats.Hash] for each access.
	Hashes []uint32
}

// Class returns ClassBulk.
func (*AccessReport) Class() Class { return ClassBulk }

// appendTo encodes: shard count hash* (uvarints).
func (m *AccessReport) appendTo(dst []byte) []byte {
	dst = appendUvarints(append(dst, byte(kindAccessReport)), uint64(m.Shard), uint64(len(m.Hashes)))
	for _, hash := range m.Hashes {
		dst = binary.AppendUvarint(dst, uint64(hash))
	}
	return dst
}

func decodeAccessReport(d *decoder) Message {
	m := &AccessReport{Shard: katakv.ShardID(d.uvarint())}
	m.Hashes = decodeList(d, MaxAccesses, func() uint32 { return uint32(d.uvarint()) })
	return m
}
