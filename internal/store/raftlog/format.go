package raftlog

// The format. All integers are little-endian; a checksum is CRC32C (Castagnoli) of everything after itself.
//
//	directory
//	    0000000000000001.raftlog ...   segments, named by their id in hexadecimal, without a hole
//	    0000000000000003.spare ...     dead segments kept to be written again; number 0 is a new file
//
//	segment
//	+--------+---------+---------+-- - - --+---------+------------------+
//	| header | batch   | batch   |         | seal    | unused           |
//	| 64     | 40+8n   | 40+8n   |         | 40      | zeroes or stale  |
//	+--------+---------+---------+-- - - --+---------+------------------+
//
//	segment header, 64 bytes
//	 0        8         12        14        16        24        32                    64
//	+---------+---------+---------+---------+---------+---------+---------------------+
//	| KATARLOG| checksum| version | 0       | segment | oldest  | 0                   |
//	+---------+---------+---------+---------+---------+---------+---------------------+
//
//	batch: what one write added, and so all or nothing
//	 0        4         8         12   13   14   16        24        32        36        40
//	+---------+---------+---------+----+----+----+---------+---------+---------+---------+-- - - --+
//	| KRLB    | checksum| length  | ver| flg| 0  | segment | offset  | oldest  | unsynced| records |
//	+---------+---------+---------+----+----+----+---------+---------+---------+---------+-- - - --+
//
//	length   of the records in bytes, a multiple of 8: zeroes pad it
//	flags    1: seal. The segment ends here and its successor exists.
//	         2: unsynced is not 0. Programs that do not know that field refuse the flag.
//	segment  the id of this segment: a batch of a recycled segment's earlier use never validates
//	offset   of this batch in its segment
//	oldest   the oldest segment that is still needed; older ones may be missing
//	unsynced how many bytes directly before this batch were not known to be synced when it was written: 0 unless
//	         syncs are deferred. (segment, offset - unsynced) is the synced position that Open trusts.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

const (
	formatVersion = 1

	segmentMagic       = "KATARLOG"
	segmentHeaderBytes = 64

	batchMagic       = "KRLB"
	batchHeaderBytes = 40
	batchAlign       = 8

	// sealBytes is kept free at the end of every segment for its seal, a batch without records.
	sealBytes = batchHeaderBytes

	flagSeal     = 1
	flagUnsynced = 2
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// segmentHeader has the fields of a segment's header.
type segmentHeader struct {
	segment uint64
	oldest  uint64
}

// appendSegmentHeader appends the 64 bytes that begin a segment file: the magic, a checksum of the rest, the format
// version, the segment's id, and the id of the oldest segment that the log still needs. Recovery detects recycled and
// missing files by those ids.
func appendSegmentHeader(b []byte, h segmentHeader) []byte {
	start := len(b)
	b = append(b, make([]byte, segmentHeaderBytes)...)
	head := b[start:]
	copy(head, segmentMagic)
	binary.LittleEndian.PutUint16(head[12:], formatVersion)
	binary.LittleEndian.PutUint64(head[16:], h.segment)
	binary.LittleEndian.PutUint64(head[24:], h.oldest)
	binary.LittleEndian.PutUint32(head[8:], crc32.Checksum(head[12:], castagnoli))
	return b
}

// parseSegmentHeader decodes and verifies the header at the start of a segment file. segment is the id in the file's
// name. A recycled file can still have the valid header of its earlier use, and only the id reveals that.
func parseSegmentHeader(data []byte, segment uint64) (segmentHeader, error) {
	if len(data) < segmentHeaderBytes {
		return segmentHeader{}, errShort
	}
	head := data[:segmentHeaderBytes]
	if string(head[:8]) != segmentMagic {
		return segmentHeader{}, errMagic
	}
	if crc32.Checksum(head[12:], castagnoli) != binary.LittleEndian.Uint32(head[8:]) {
		return segmentHeader{}, errChecksum
	}
	h := segmentHeader{segment: binary.LittleEndian.Uint64(head[16:]), oldest: binary.LittleEndian.Uint64(head[24:])}
	if h.segment != segment {
		return segmentHeader{}, errSegment
	}
	if v := binary.LittleEndian.Uint16(head[12:]); v != formatVersion {
		return segmentHeader{}, fmt.Errorf("segment of version %d, this program knows %d: %w",
			v, formatVersion, ErrVersion)
	}
	return h, nil
}

// batch is a batch whose checksum was verified. records points into the segment's bytes.
type batch struct {
	offset  int
	end     int
	synced  int // the offset below which the segment was synced when the batch was written
	oldest  uint64
	sealed  bool
	records []byte
}

// beginBatch returns b emptied, with a zeroed batch header.
func beginBatch(b []byte) []byte {
	var head [batchHeaderBytes]byte
	return append(b[:0], head[:]...)
}

// finishBatch pads the batch b, which beginBatch started, and fills in its header and checksum. segment and offset say
// where the batch will be written, so that recovery never accepts stale bytes of a recycled file as a batch. oldest is
// the id of the oldest segment that the log still needs, and unsynced the number of unsynced bytes before offset.
func finishBatch(b []byte, segment uint64, offset int64, oldest uint64, unsynced int64, flags byte) []byte {
	if unsynced > 0 {
		flags |= flagUnsynced
	}
	for len(b)%batchAlign != 0 {
		b = append(b, 0)
	}
	copy(b, batchMagic)
	binary.LittleEndian.PutUint32(b[8:], uint32(len(b)-batchHeaderBytes))
	b[12], b[13] = formatVersion, flags
	binary.LittleEndian.PutUint64(b[16:], segment)
	binary.LittleEndian.PutUint64(b[24:], uint64(offset))
	binary.LittleEndian.PutUint32(b[32:], uint32(oldest))
	binary.LittleEndian.PutUint32(b[36:], uint32(unsynced))
	binary.LittleEndian.PutUint32(b[4:], crc32.Checksum(b[8:], castagnoli))
	return b
}

// parseBatch reads and checks the batch of segment at offset. An error other than ErrVersion says why there is no valid
// batch.
func parseBatch(data []byte, offset int, segment uint64) (batch, error) {
	return parseFirstBatch(data[offset:], offset, segment)
}

// parseFirstBatch decodes and verifies the batch (the records of one disk write) at the start of b, which holds a
// segment's bytes from offset on. An error other than ErrVersion says why there is no valid batch.
func parseFirstBatch(b []byte, offset int, segment uint64) (batch, error) {
	if len(b) < batchHeaderBytes {
		return batch{}, errShort
	}
	// A recycled file still holds batches of its earlier use, with correct checksums. The segment id rejects those.
	switch {
	case string(b[:4]) != batchMagic:
		return batch{}, errMagic
	case binary.LittleEndian.Uint64(b[16:]) != segment:
		return batch{}, errSegment
	case binary.LittleEndian.Uint64(b[24:]) != uint64(offset):
		return batch{}, errOffset
	}
	length := int64(binary.LittleEndian.Uint32(b[8:]))
	if length%batchAlign != 0 || length > int64(len(b)-batchHeaderBytes) {
		return batch{}, errLength
	}
	end := batchHeaderBytes + int(length)
	if crc32.Checksum(b[8:end], castagnoli) != binary.LittleEndian.Uint32(b[4:]) {
		return batch{}, errChecksum
	}
	// The version is checked after the checksum, so that damage is never reported as a newer format.
	if b[12] != formatVersion || b[13]&^(flagSeal|flagUnsynced) != 0 {
		return batch{}, fmt.Errorf("batch at offset %d of version %d, flags %#x, this program knows version %d: %w",
			offset, b[12], b[13], formatVersion, ErrVersion)
	}
	return batch{
		offset: offset, end: offset + end, oldest: uint64(binary.LittleEndian.Uint32(b[32:])),
		synced: offset - int(binary.LittleEndian.Uint32(b[36:])),
		sealed: b[13]&flagSeal != 0, records: b[batchHeaderBytes:end],
	}, nil
}

// looksTorn reports whether a batch of this segment was begun at offset. Stale bytes from an earlier use of the file
// have another segment id.
func looksTorn(data []byte, offset int, segment uint64) bool {
	b := data[offset:]
	return len(b) >= batchHeaderBytes && string(b[:4]) == batchMagic && binary.LittleEndian.Uint64(b[16:]) == segment
}

// findBatch returns the offset of the first valid batch of segment that was written after the byte at offset had been
// synced. Recovery searches past invalid bytes with it: such a batch proves that they are damage and not a torn write.
// Other batches prove nothing, because the page cache writes unsynced pages in any order.
func findBatch(data []byte, offset int, segment uint64) (int, bool) {
	// Every batch contains its own offset, so random bytes or a client's value cannot make this loop compute many long
	// checksums.
	for at := offset; at < len(data); at++ {
		skipped := bytes.Index(data[at:], []byte(batchMagic)) // most of a segment may be zeros
		if skipped < 0 {
			break
		}
		at += skipped
		b, err := parseBatch(data, at, segment)
		if err == nil && at%batchAlign == 0 && b.synced > offset {
			return at, true
		}
	}
	return 0, false
}
