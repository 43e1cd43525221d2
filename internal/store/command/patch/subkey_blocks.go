package patch

import (
	"bytes"
	"io"
	"slices"
	"sort"

	"github.com/katakv/katakv/internal/store/command"
)

const (
	// blockBytes is the size at which a block ends. A lookup reads one block, and each takes some 100 bytes of memory.
	blockBytes = 32 << 10
	// memoryBytes is how much of a collection stays in memory, so that most collections need no spool.
	memoryBytes = 1 << 20
)

// Spool is a temporary file.
type Spool interface {
	io.ReaderAt
	io.WriterAt
}

// subkeyBlocks holds the subkeys of one collection, which are added in the order of their names. The blocks after the
// first memoryBytes are in the spool, except for the last one. After an error it visits nothing.
type subkeyBlocks struct {
	spool    Spool
	blocks   []subkeyBlock
	lastName []byte
	added    int
	spooled  int64
	err      error
}

type subkeyBlock struct {
	// from is above all names of earlier blocks, and not above those of this one.
	from []byte
	// data has subkeys as in a [Chunk]. If it is nil, they are in the spool.
	data   []byte
	offset int64
	length int
}

func (b *subkeyBlocks) reset() {
	clear(b.blocks)
	b.blocks, b.lastName, b.added, b.spooled = b.blocks[:0], b.lastName[:0], 0, 0
}

func (b *subkeyBlocks) add(name, value []byte) {
	if n := len(b.blocks); n == 0 {
		b.blocks = append(b.blocks, subkeyBlock{})
	} else if full := &b.blocks[n-1]; len(full.data) >= blockBytes {
		next := subkeyBlock{from: separator(b.lastName, name)}
		if b.added > memoryBytes && b.err == nil {
			_, b.err = b.spool.WriteAt(full.data, b.spooled)
			full.offset, full.length, b.spooled = b.spooled, len(full.data), b.spooled+int64(len(full.data))
			full.data, next.data = nil, full.data[:0]
		}
		b.blocks = append(b.blocks, next)
	}
	last := &b.blocks[len(b.blocks)-1]
	last.data = command.AppendBytes(command.AppendBytes(last.data, name), value)
	b.lastName, b.added = append(b.lastName[:0], name...), b.added+len(name)+len(value)
}

// separator returns the shortest prefix of after that is above before. Whole names can be long.
func separator(before, after []byte) []byte {
	n := 0
	for n < min(len(before), len(after)) && before[n] == after[n] {
		n++
	}
	return bytes.Clone(after[:min(n+1, len(after))])
}

// find returns the index of the block in which a name belongs; -1 if there are no blocks.
func (b *subkeyBlocks) find(name []byte) int {
	return sort.Search(len(b.blocks), func(i int) bool { return bytes.Compare(b.blocks[i].from, name) > 0 }) - 1
}

// each visits the subkeys of a block whose names lie in [from, to), and reports whether visit has always returned true.
// A spooled block is read into new memory, because the callers may keep subkeys, and may read others meanwhile.
func (b *subkeyBlocks) each(i int, from, to []byte, visit func(name, value []byte) bool) bool {
	block := &b.blocks[i]
	data := block.data
	if data == nil && b.err == nil {
		data = make([]byte, block.length)
		_, b.err = b.spool.ReadAt(data, block.offset)
	}
	more := b.err == nil
	if more {
		(&Chunk{Subkeys: data}).Each(func(name, value []byte) {
			if more && bytes.Compare(name, from) >= 0 && (to == nil || bytes.Compare(name, to) < 0) {
				more = visit(name, value)
			}
		})
	}
	return more
}

func (b *subkeyBlocks) ascend(from, to []byte, visit func(name, value []byte) bool) {
	for i := max(b.find(from), 0); i < len(b.blocks); i++ {
		if to != nil && bytes.Compare(b.blocks[i].from, to) >= 0 || !b.each(i, from, to, visit) {
			return
		}
	}
}

func (b *subkeyBlocks) descend(from, to []byte, visit func(name, value []byte) bool) {
	last := len(b.blocks) - 1
	if to != nil {
		last = b.find(to)
	}
	var subkeys [][2][]byte
	for i, first := last, max(b.find(from), 0); i >= first; i-- {
		subkeys = subkeys[:0]
		b.each(i, from, to, func(name, value []byte) bool {
			subkeys = append(subkeys, [2][]byte{name, value})
			return true
		})
		for _, subkey := range slices.Backward(subkeys) {
			if !visit(subkey[0], subkey[1]) {
				return
			}
		}
	}
}
