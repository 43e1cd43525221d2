package spool

import (
	"errors"
	"os"
	"sync"

	"github.com/katakv/katakv/internal/store/disk"
)

// blockBytes is the unit in which memory and disk space are taken.
const blockBytes = 64 << 10

var errNoSpace = errors.New("the disk is nearly full")

// block is in memory, or else at an offset of a file.
type block struct {
	memory *[blockBytes]byte
	file   *os.File
	offset int64
}

var memoryBlocks = sync.Pool{New: func() any { return new([blockBytes]byte) }}

// blocks allocates blocks. All those on the disk share one file, so that slow clients use up no file descriptors. The
// file is deleted whenever it is unused.
type blocks struct {
	cfg *Config
	mu  struct {
		sync.Mutex
		memoryBytes int
		file        *os.File
		fileBytes   int64
		free        []int64 // offsets in the file
	}
}

// take returns a block in memory if the budget allows, and otherwise one on the disk.
func (a *blocks) take() (block, error) {
	if b, ok := a.takeFree(); ok {
		return b, nil
	}
	if !a.hasSpace(blockBytes) {
		return block{}, errNoSpace
	}
	if b := a.extend(nil); b.file != nil {
		return b, nil
	}
	file, err := disk.CreateUnnamed(a.cfg.Dir)
	if err != nil {
		return block{}, err
	}
	b := a.extend(file)
	if b.file != file {
		_ = file.Close() // it is empty: another goroutine was faster
	}
	return b, nil
}

// takeFree returns a block for which the file need not grow.
func (a *blocks) takeFree() (b block, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.memoryBytes+blockBytes <= a.cfg.MemoryBytes {
		a.mu.memoryBytes += blockBytes
		return block{memory: memoryBlocks.Get().(*[blockBytes]byte)}, true
	}
	last := len(a.mu.free) - 1
	if last >= 0 {
		b, a.mu.free = block{file: a.mu.file, offset: a.mu.free[last]}, a.mu.free[:last]
	}
	return b, last >= 0
}

// hasSpace reports whether the file may grow by n bytes. It takes at most half of the spare space, so that readers do
// not stop writes.
func (a *blocks) hasSpace(n int) bool {
	spare := a.cfg.SpareBytes()
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.mu.fileBytes+int64(n) <= spare-int64(n)
}

// extend returns a new block at the end of the file. If there is no file, it adopts created, unless that is nil.
func (a *blocks) extend(created *os.File) block {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.mu.file == nil {
		a.mu.file = created
	}
	b := block{file: a.mu.file, offset: a.mu.fileBytes}
	if b.file != nil {
		a.mu.fileBytes += blockBytes
	}
	return b
}

// release takes blocks back.
func (a *blocks) release(all []block) {
	var unused *os.File
	a.mu.Lock()
	for _, b := range all {
		if b.memory != nil {
			a.mu.memoryBytes -= blockBytes
			memoryBlocks.Put(b.memory)
		} else {
			a.mu.free = append(a.mu.free, b.offset)
		}
	}
	if int64(len(a.mu.free))*blockBytes == a.mu.fileBytes {
		unused, a.mu.file, a.mu.fileBytes, a.mu.free = a.mu.file, nil, 0, nil
	}
	a.mu.Unlock()
	if unused != nil {
		_ = unused.Close() // nobody needs its contents
	}
}

// buffer is a sequence of bytes in blocks. One goroutine at a time uses it.
type buffer struct {
	from   *blocks
	blocks []block
	size   int
	// stored, unless nil, is closed once another goroutine has finished writing. If that has failed, size is zero.
	stored <-chan struct{}
}

// write appends data. After an error the buffer has its previous contents.
func (b *buffer) write(data []byte) error {
	size := b.size
	for len(data) > 0 {
		if size == len(b.blocks)*blockBytes {
			next, err := b.from.take()
			if err != nil {
				return err
			}
			b.blocks = append(b.blocks, next)
		}
		to, at := b.blocks[size/blockBytes], size%blockBytes
		part := data[:min(len(data), blockBytes-at)]
		if to.memory != nil {
			copy(to.memory[at:], part)
		} else if _, err := to.file.WriteAt(part, to.offset+int64(at)); err != nil {
			return err
		}
		data, size = data[len(part):], size+len(part)
	}
	b.size = size
	return nil
}

// read copies the bytes from an offset on, as far as they fit, and returns that part of into.
func (b *buffer) read(into []byte, offset int) ([]byte, error) {
	into = into[:min(len(into), b.size-offset)]
	for rest := into; len(rest) > 0; {
		from, at := b.blocks[offset/blockBytes], offset%blockBytes
		part := rest[:min(len(rest), blockBytes-at)]
		if from.memory != nil {
			copy(part, from.memory[at:])
		} else if _, err := from.file.ReadAt(part, from.offset+int64(at)); err != nil {
			return nil, err
		}
		rest, offset = rest[len(part):], offset+len(part)
	}
	return into, nil
}

// release empties the buffer, which may be nil.
func (b *buffer) release() {
	if b != nil && len(b.blocks) > 0 {
		b.from.release(b.blocks)
		b.blocks, b.size = nil, 0
	}
}
