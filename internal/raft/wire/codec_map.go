package wire

import (
	"encoding/binary"

	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/placement"
)

// MaxDifferences bounds the differences of one MapReply.
const MaxDifferences = 1 << 10

// appendTo encodes a request for a newer cluster map. A MapRequest is
//
//	kind epoch (uvarint) differences(1 B)
//
// and a MapReply
//
//	kind map (bytes) count (uvarint), then each difference (bytes)
func (m *MapRequest) appendTo(dst []byte) []byte {
	return appendBool(binary.AppendUvarint(append(dst, byte(kindMapRequest)), uint64(m.Epoch)), m.Differences)
}

func decodeMapRequest(d *decoder) Message {
	return &MapRequest{Epoch: katakv.Epoch(d.uvarint()), Differences: d.bool()}
}

// appendTo encodes the answer to a MapRequest: a whole cluster map, or the deltas that lead to it.
func (m *MapReply) appendTo(dst []byte) []byte {
	dst = appendBytes(append(dst, byte(kindMapReply)), m.Map)
	dst = binary.AppendUvarint(dst, uint64(len(m.Differences)))
	for _, difference := range m.Differences {
		dst = appendBytes(dst, difference)
	}
	return dst
}

// decodeMapReply decodes a cluster map, or the deltas that lead to it.
func decodeMapReply(d *decoder) Message {
	m := &MapReply{Map: d.bytes(placement.MaxMapBytes)}
	m.Differences = decodeList(d, MaxDifferences, func() []byte { return d.bytes(placement.MaxMapBytes) })
	return m
}
