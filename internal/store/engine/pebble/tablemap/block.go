package tablemap

import (
	"encoding/binary"
	"io"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/sstable/block"

	"github.com/katakv/katakv/internal/store/engine/valuecache"
)

// readBlock returns the contents of one block of an SSTable, in new memory.
func readBlock(file io.ReaderAt, checksum block.ChecksumType, at block.Handle) ([]byte, error) {
	stored := make([]byte, at.Length+block.TrailerLen)
	_, err := file.ReadAt(stored, int64(at.Offset))
	if err != nil {
		return nil, err
	}
	return unpack(nil, stored, checksum, at.Offset)
}

// unpack verifies a block with its trailer, which was read at an offset, and decompresses or copies it into buffer.
func unpack(buffer, stored []byte, checksum block.ChecksumType, offset uint64) ([]byte, error) {
	at := block.Handle{Offset: offset, Length: uint64(len(stored) - block.TrailerLen)}
	err := block.ValidateChecksum(checksum, stored, at)
	if err != nil {
		return nil, err
	}
	// The first byte of the trailer names the compression algorithm.
	data, compression := stored[:at.Length], block.CompressionIndicator(stored[at.Length])
	if compression == block.NoCompressionIndicator {
		return copyAligned(buffer, data), nil
	}
	size, err := block.DecompressedLen(compression, data)
	if err != nil {
		return nil, err
	}
	buffer = resize(buffer, size)
	return buffer, block.DecompressInto(compression, data, buffer)
}

// leastBufferBytes is enough for Go to align a buffer to eight bytes, as the decoders demand.
const leastBufferBytes = 16

func resize(buffer []byte, size int) []byte {
	return slices.Grow(buffer[:0], max(size, leastBufferBytes))[:size]
}

func copyAligned(buffer, data []byte) []byte { return append(resize(buffer, len(data))[:0], data...) }

const (
	// blockKind is the first byte of a block's key in the cache of values. No record or derived data begins with it.
	blockKind = 0xff

	// recentBlocks is for how many reads of other blocks a read is remembered: about as many as the cache holds.
	recentBlocks = 1 << 13
)

// blockID is the number of a table in the high half, and that of one of its blocks in the low half.
type blockID uint64

func (id blockID) appendKey(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(append(dst, blockKind), uint64(id))
}

// blockCache keeps the blocks of collections that are read often, in the cache of values. Tables never change, so
// their blocks need no invalidation.
type blockCache struct {
	values *valuecache.Cache
	recent [recentBlocks]atomic.Uint32
}

// readAgain records that a block was read from its file, and reports whether that has happened lately before. Only
// such a block is cached, so that cold collections do not displace the records.
func (c *blockCache) readAgain(id blockID) bool {
	const spread = 0x9e3779b97f4a7c15 // 2^64 divided by the golden ratio
	hash := uint64(id) * spread
	slot := hash >> 48 % recentBlocks
	fingerprint := uint32(hash >> 16)
	return c.recent[slot].Swap(fingerprint) == fingerprint
}
