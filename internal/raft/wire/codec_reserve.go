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

func (d *decoder) reserve() space.Reserve {
	return space.Reserve{
		Bytes:        int64(min(max(d.uvarint(), 1), math.MaxInt64)),
		EvictPercent: int(min(d.uvarint(), space.MaxEvictPercent)),
		Low:          d.bool(),
	}
}

// Disk returns the status of the sender's disk.
func (m *Gossip) Disk() space.Status {
	return space.Status{NearlyFull: m.DiskNearlyFull, Reserve: m.DiskReserve}
}
