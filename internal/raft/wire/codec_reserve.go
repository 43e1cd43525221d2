package wire

import (
	"math"

	"github.com/katakv/katakv/internal/store/space"
)

// A space.Reserve is
//
//	bytes evict-percent (uvarints) low(1 B)
func appendReserve(dst []byte, r space.Reserve) []byte {
	return appendBool(appendUvarints(dst, uint64(r.Bytes), uint64(r.EvictPercent)), r.Low)
}

// reserve decodes the part of a node's gossip that says what is left on its nearly full disk. Values out of range are
// clamped.
func (d *decoder) reserve() space.Reserve {
	r := space.Reserve{
		Bytes:        int64(min(d.uvarint(), math.MaxInt64)),
		EvictPercent: int(min(d.uvarint(), space.MaxEvictPercent)),
		Low:          d.bool(),
	}
	if r.Bytes == 0 { // a placeholder before later fields
		return space.Reserve{}
	}
	return r
}

// Disk returns the status of the sender's disk.
func (m *Gossip) Disk() space.Status {
	return space.Status{NearlyFull: m.DiskNearlyFull, Reserve: m.DiskReserve, HistoryBudget: m.HistoryBudget}
}
