package wire

import "github.com/katakv/katakv"

// appendMeasured encodes the metrics in a node's gossip: the size and load of its replicas (usages), and the progress
// of the replicas that it is copying to other nodes (copies).
//
//	count (uvarint), then shard bytes reads writes half-bytes half-load (uvarints) for each usage
//	count (uvarint), then shard sent left behind (uvarints) for each copy
//	copy rate (uvarint)
func appendMeasured(dst []byte, m *Measured) []byte {
	dst = appendUvarints(dst, uint64(len(m.Usages)))
	for _, u := range m.Usages {
		dst = appendUvarints(dst, uint64(u.Shard), u.Bytes, u.Reads, u.Writes, uint64(u.HalfBytes), uint64(u.HalfLoad))
	}
	dst = appendUvarints(dst, uint64(len(m.Copies)))
	for _, c := range m.Copies {
		dst = appendUvarints(dst, uint64(c.Shard), c.Sent, c.Left, c.Behind)
	}
	return appendUvarints(dst, m.CopyRate)
}

// measured decodes the metrics in a node's gossip, as appendMeasured writes them. Each list has at most one row for
// each shard, including the meta shard.
func (d *decoder) measured() Measured {
	var m Measured
	m.Usages = decodeList(d, katakv.MaxShards+1, func() Usage {
		return Usage{
			Shard: katakv.ShardID(d.uvarint()), Bytes: d.uvarint(), Reads: d.uvarint(), Writes: d.uvarint(),
			HalfBytes: d.slot(), HalfLoad: d.slot(),
		}
	})
	m.Copies = decodeList(d, katakv.MaxShards+1, func() Copy {
		return Copy{
			Shard: katakv.ShardID(d.uvarint()), Sent: d.uvarint(), Left: d.uvarint(), Behind: d.uvarint(),
		}
	})
	m.CopyRate = d.uvarint()
	return m
}

// maxDiskBytes is an exabyte: more than any disk, and little enough for placement to add up several.
const maxDiskBytes = 1 << 60

// A Disk is
//
//	data-bytes free-bytes reserve-bytes capacity-bytes (uvarints)
func appendDisk(dst []byte, d Disk) []byte {
	return appendUvarints(dst,
		uint64(d.DataBytes), uint64(d.FreeBytes), uint64(d.ReserveBytes), uint64(d.CapacityBytes))
}

func (d *decoder) disk() Disk {
	size := func() int64 { return int64(min(d.uvarint(), maxDiskBytes)) }
	return Disk{DataBytes: size(), FreeBytes: size(), ReserveBytes: size(), CapacityBytes: size()}
}

// slot decodes a hash slot, such as a split point in gossip. A number out of range makes the message malformed.
func (d *decoder) slot() katakv.Slot {
	n := d.uvarint()
	if n >= katakv.SlotCount {
		d.fail("slot %d", n)
		return 0
	}
	return katakv.Slot(n)
}
