package tablemap

import (
	"io"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
)

// blockReader has the memory to read and decode one block at a time.
type blockReader struct {
	stored, unpacked []byte
	decoder          colblk.DataBlockDecoder
	records          colblk.DataBlockIter
}

var blockReaders = sync.Pool{New: func() any { return new(blockReader) }}

// read reads one block of an SSTable from its file, verifies the checksum and decompresses the block. The result lies
// in r's buffers, and is valid until the next call.
func (r *blockReader) read(file io.ReaderAt, checksum block.ChecksumType, at block.Handle) ([]byte, error) {
	r.stored = resize(r.stored, int(at.Length)+block.TrailerLen)
	if _, err := file.ReadAt(r.stored, int64(at.Offset)); err != nil {
		return nil, err
	}
	if err := block.ValidateChecksum(checksum, r.stored, at); err != nil {
		return nil, err
	}
	// The first byte of the trailer that follows the block names the compression algorithm.
	data, compression := r.stored[:at.Length], block.CompressionIndicator(r.stored[at.Length])
	if compression == block.NoCompressionIndicator {
		return data, nil
	}
	size, err := block.DecompressedLen(compression, data)
	if err != nil {
		return nil, err
	}
	r.unpacked = resize(r.unpacked, size)
	return r.unpacked, block.DecompressInto(compression, data, r.unpacked)
}

// leastBufferBytes is enough for Go to align a buffer to eight bytes, as the decoders demand.
const leastBufferBytes = 16

func resize(buffer []byte, size int) []byte {
	return slices.Grow(buffer[:0], max(size, leastBufferBytes))[:size]
}
