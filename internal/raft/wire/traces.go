package wire

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/store/traces"
)

// AccessStatsRequest asks for a page of a shard's access statistics for eviction. A node that has none does not answer.
type TracesRequest struct {
	Shard  katakv.ShardID
	Cursor uint64
}

// Class returns ClassBulk.
func (*TracesRequest) Class() Class { return ClassBulk }

// AccessStatsPage answers an AccessStatsRequest with the results of [lrustats.Table.Page].
type TracesPage struct {
	Shard katakv.ShardID
	Next  uint64
	Page  []byte
}

// Class returns ClassBulk.
func (*TracesPage) Class() Class { return ClassBulk }

// appendTo encodes: shard cursor (uvarints).
func (m *TracesRequest) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindTracesRequest)), uint64(m.Shard))
	return binary.AppendUvarint(dst, m.Cursor)
}

func decodeTracesRequest(d *decoder) Message {
	return &TracesRequest{Shard: katakv.ShardID(d.uvarint()), Cursor: d.uvarint()}
}

// appendTo encodes: shard next (uvarints) page(uvarint + bytes).
func (m *TracesPage) appendTo(dst []byte) []byte {
	dst = binary.AppendUvarint(append(dst, byte(kindTracesPage)), uint64(m.Shard))
	return appendBytes(binary.AppendUvarint(dst, m.Next), m.Page)
}

func decodeTracesPage(d *decoder) Message {
	return &TracesPage{Shard: katakv.ShardID(d.uvarint()), Next: d.uvarint(), Page: d.bytes(traces.MaxPageBytes)}
}
