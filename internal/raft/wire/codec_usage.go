package wire

import (
	"github.com/katakv/katakv"
	"github.com/katakv/katakv/internal/base/slot"
	"github.com/katakv/katakv/internal/store/quota"
)

// maxUsageBytes is more than any disk holds, and so small that the sum over all shards cannot overflow.
const maxUsageBytes = 1 << 48

// appendUsages encodes, for gossip, the database sizes of the shards that a node leads. Leaders need them to enforce a
// memory limit that all databases share.
//
//	count, then for each: first-slot last-slot count (uvarints), then for each database: number bytes pinned(1 B)
func appendUsages(dst []byte, usages []quota.Usage) []byte {
	dst = appendUvarints(dst, uint64(len(usages)))
	for _, u := range usages {
		dst = appendUvarints(dst, uint64(u.Slots.First), uint64(u.Slots.Last), uint64(len(u.Databases)))
		for _, d := range u.Databases {
			dst = appendBool(appendUvarints(dst, uint64(d.Number), uint64(d.Bytes)), d.Pinned)
		}
	}
	return dst
}

// usages decodes the database sizes of shards from a node's gossip. Numbers out of range are clamped, not rejected, so
// that slots and databases are valid and sums over all shards cannot overflow.
func (d *decoder) usages() []quota.Usage {
	return decodeList(d, katakv.MaxShards, func() (u quota.Usage) {
		u.Slots.First = katakv.Slot(min(d.uvarint(), katakv.SlotCount-1))
		u.Slots.Last = max(katakv.Slot(min(d.uvarint(), katakv.SlotCount-1)), u.Slots.First)
		u.Databases = decodeList(d, slot.Single+1, func() quota.Database {
			number, bytes := min(d.uvarint(), slot.Single), min(d.uvarint(), maxUsageBytes)
			return quota.Database{Number: uint8(number), Bytes: int64(bytes), Pinned: d.bool()}
		})
		return u
	})
}
