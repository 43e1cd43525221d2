package block

import (
	"fmt"
	"hash/crc32"
	"math"
	"sync/atomic"
)

const (
	// Bytes is the size of a block: usually one page. A Checker keeps 8 bytes for each block.
	Bytes = 4 << 10
	// pollBlocks is the number of blocks between two calls of poll.
	pollBlocks = 256
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Epoch is a period in which mapped memory is assumed not to change.
type Epoch struct{ number atomic.Uint32 }

// Advance makes all checkers verify each block again before its next use.
func (e *Epoch) Advance() { e.number.Add(1) }

// Mismatch is the value with which [Checker.Check] panics.
type Mismatch struct {
	Offset int // of the block
}

// Error implements error.
func (m Mismatch) Error() string {
	return fmt.Sprintf("wrong checksum of the block at offset %d", m.Offset)
}

// Checker detects changes of some data. A nil Checker accepts everything.
type Checker struct {
	data  []byte
	epoch *Epoch
	// sums[i] is the CRC-32C of all blocks before block i.
	sums []uint32
	// verified has the epoch in which each block last matched. Its last element is for the end of the data.
	verified []atomic.Uint32
}

// NewChecker returns a Checker for the contents of a mapped index file. It reads all data once to record a running
// CRC-32C at each block, against which later reads are verified. It calls poll after each MiB and at the end. The
// caller must compare [Checker.Checksum] with the stored checksum, which validates the recorded ones.
func NewChecker(data []byte, epoch *Epoch, poll func()) *Checker {
	blocks := (len(data) + Bytes - 1) / Bytes
	c := &Checker{data: data, epoch: epoch, sums: make([]uint32, blocks+1), verified: make([]atomic.Uint32, blocks+1)}
	for i := range blocks {
		c.verified[i].Store(epoch.number.Load())
		if c.sums[i+1] = c.sumAfter(i); (i+1)%pollBlocks == 0 || i+1 == blocks {
			poll()
		}
	}
	return c
}

// Checksum returns the CRC-32C of the data as NewChecker has read it.
func (c *Checker) Checksum() uint32 { return c.sums[len(c.sums)-1] }

// Check verifies the blocks that a subslice of the data overlaps, unless that was done in the current epoch. It returns
// the distance from the start of the subslice to the end of those blocks. The subslice is located by its capacity, so
// it must not have been cut with a capacity limit.
//
// Check panics with a [Mismatch], as reading a mapped file can fault: readers have no error path for either.
func (c *Checker) Check(subslice []byte) (verifiedBytes int) {
	if c == nil {
		return math.MaxInt32
	}
	return c.check(cap(c.data)-cap(subslice), len(subslice))
}

// Verified reports whether a short subslice of the mapped data lies in blocks that were verified in the current epoch.
// It is a shortcut for hot paths, which unlike [Checker.Check] is inlined completely. If it returns false, the caller
// must call Check. The subslice is located by its capacity.
func (c *Checker) Verified(subslice []byte) bool {
	if c == nil {
		return true
	}
	// A subslice of up to one block lies in the blocks of its start and its end. Both are always tested, because a
	// branch on whether they differ would often be mispredicted.
	start, epoch := uint(cap(c.data)-cap(subslice)), c.epoch.number.Load()
	return len(subslice) <= Bytes && c.verified[start/Bytes].Load() == epoch &&
		c.verified[(start+uint(len(subslice)))/Bytes].Load() == epoch
}

// check verifies the checksums of the blocks of a mapped file that overlap size bytes at start, and panics with a
// [Mismatch] if one is wrong. The kernel may read a page from the disk again without notice, so a block is verified
// once in each [Epoch]. check returns the distance from start to the end of those blocks.
func (c *Checker) check(start, size int) (verifiedBytes int) {
	i, epoch := start/Bytes, c.epoch.number.Load()
	for ; i*Bytes < start+size; i++ {
		if c.verified[i].Load() == epoch {
			continue
		}
		if c.sumAfter(i) != c.sums[i+1] {
			panic(Mismatch{i * Bytes})
		}
		c.verified[i].Store(epoch)
	}
	return i*Bytes - start
}

func (c *Checker) sumAfter(block int) uint32 {
	start := block * Bytes
	return crc32.Update(c.sums[block], castagnoli, c.data[start:min(start+Bytes, len(c.data))])
}
