package rdb

import (
	"io"
	"slices"
)

// blockBytes is how much of a file is read at a time.
const blockBytes = 64 << 10

// source reads a file for a [decoder], in blocks that are never written again: a value that was decoded stays as it is.
type source struct {
	in io.Reader
	// block is the latest one. The decoder's data is its unread suffix.
	block []byte
	// summed is how much of the block the checksum covers.
	summed   int
	checksum uint64
	// before is how many bytes of the file precede the block.
	before int64
	err    error
}

// fill reads from the RDB file until d.data has at least n unread bytes. It reports false if the file ends or fails
// earlier. n may come from a damaged length, so the buffer grows in steps, with the bytes that actually arrive.
func (d *decoder) fill(n uint64) bool {
	s := d.source
	for s.err == nil && uint64(len(d.data)) < n {
		// The consumed bytes enter the checksum before their block is dropped. The unread ones move to a new block,
		// because decoded values still point into the old one.
		d.updateChecksum()
		s.before += int64(len(s.block) - len(d.data))
		block := slices.Grow(append([]byte(nil), d.data...), max(blockBytes, len(d.data)))
		missing := int(min(n-uint64(len(block)), uint64(cap(block)-len(block))))
		var read int
		read, s.err = io.ReadAtLeast(s.in, block[len(block):cap(block)], missing)
		s.block, s.summed = block[:len(block)+read], 0
		d.data = s.block
	}
	return uint64(len(d.data)) >= n
}

// updateChecksum adds the bytes that were consumed since its last call to the file's running checksum, and returns
// that.
func (d *decoder) updateChecksum() uint64 {
	s := d.source
	taken := len(s.block) - len(d.data)
	s.checksum = extendChecksum(s.checksum, s.block[s.summed:taken])
	s.summed = taken
	return s.checksum
}

// position returns how many bytes of the file the decoder has consumed.
func (d *decoder) position() int64 { return d.source.before + int64(len(d.source.block)-len(d.data)) }
