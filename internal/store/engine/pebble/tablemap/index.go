package tablemap

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"
)

// runBlocks is how many separators form a run: a search compares them one by one, and only the first is stored whole.
const runBlocks = 16

// index finds the data blocks of a table, in about ten bytes for each. Each block has a separator: a key that is not
// below any key of the block, and below the new keys of the next one.
type index struct {
	// offsets has the start of each block, and then the end of the last one. Blocks follow each other without gaps.
	offsets []uint32
	// separators has for each block how many bytes its separator shares with the previous one in the run (uvarint),
	// the number of further bytes (uvarint), and those bytes.
	separators []byte
	// runs has the position in separators of every runBlocks-th block.
	runs []uint32
}

func (x *index) blocks() int { return max(len(x.offsets)-1, 0) }

// bytes returns the memory of the index.
func (x *index) bytes() int {
	const numberBytes = 4
	return numberBytes*(len(x.offsets)+len(x.runs)) + len(x.separators)
}

// search returns the first block whose separator is not below key, or the number of blocks. That block has the newest
// version of the key, if the table has any.
func (x *index) search(key []byte) int {
	run := sort.Search(len(x.runs), func(i int) bool {
		_, first, _ := decodeSeparator(x.separators[x.runs[i]:])
		return bytes.Compare(key, first) <= 0
	})
	if run == 0 {
		return 0
	}
	end := min(run*runBlocks, x.blocks())
	rest := x.separators[x.runs[run-1]:]
	matched := 0 // how many bytes the previous separator, which is below key, shares with key
	for block := (run - 1) * runBlocks; block < end; block++ {
		var shared int
		var suffix []byte
		shared, suffix, rest = decodeSeparator(rest)
		switch {
		case shared > matched: // it has the byte that made the previous one lower than key
		case shared < matched, bytes.Compare(suffix, key[matched:]) >= 0:
			return block
		default:
			matched += sharedBytes(suffix, key[matched:])
		}
	}
	return end
}

func decodeSeparator(data []byte) (shared int, suffix, rest []byte) {
	prefixBytes, n := binary.Uvarint(data)
	suffixBytes, m := binary.Uvarint(data[n:])
	data = data[n+m:]
	return int(prefixBytes), data[:suffixBytes], data[suffixBytes:]
}

func sharedBytes(a, b []byte) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// indexBuilder takes the blocks of a table in order.
type indexBuilder struct {
	index    index
	previous []byte
}

// add appends the block that takes the bytes from start up to end. It returns false if that leaves a gap.
func (b *indexBuilder) add(separator []byte, start, end uint32) bool {
	x := &b.index
	if len(x.offsets) == 0 {
		x.offsets = append(x.offsets, start)
	}
	if x.offsets[x.blocks()] != start {
		return false
	}
	if x.blocks()%runBlocks == 0 {
		x.runs = append(x.runs, uint32(len(x.separators)))
		b.previous = b.previous[:0]
	}
	shared := sharedBytes(b.previous, separator)
	x.separators = binary.AppendUvarint(x.separators, uint64(shared))
	x.separators = binary.AppendUvarint(x.separators, uint64(len(separator)-shared))
	x.separators = append(x.separators, separator[shared:]...)
	x.offsets = append(x.offsets, end)
	b.previous = append(b.previous[:0], separator...)
	return true
}

// finish returns the index, without spare capacity.
func (b *indexBuilder) finish() index {
	x := &b.index
	return index{offsets: slices.Clone(x.offsets), separators: slices.Clone(x.separators), runs: slices.Clone(x.runs)}
}
