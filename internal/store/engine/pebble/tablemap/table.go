package tablemap

import (
	"bytes"
	"context"
	"errors"
	"math"
	"sort"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine"
)

// table is an open SSTable of Pebble, with its Bloom filter, index and range deletions in memory. It is immutable.
type table struct {
	number    pebble.TableNum
	file      vfs.File
	checksum  block.ChecksumType
	schema    *colblk.KeySchema
	filter    filter
	index     index
	deletions []deletion // in order, without overlap
	// largeBlocks has the numbers of the blocks over maxBlockBytes, in order.
	largeBlocks []int
}

// maxBlockBytes is the size of the largest stored block that the map reads. A cursor has two copies of its block, and
// keeps them for the next read, whereas Pebble's readers share one.
const maxBlockBytes = 128 << 10

// deletion deletes the keys from start up to end that are older than it, or in an older table.
type deletion struct {
	start, end []byte
	number     pebble.SeqNum
}

// deletionBytes is the size of that struct in memory.
const deletionBytes = 56

var errForm = errors.New("the table has a form that only Pebble reads")

// openTable opens an SSTable, and reads what the map keeps in memory.
func openTable(name string, number pebble.TableNum, options *pebble.Options) (*table, error) {
	t := &table{number: number, schema: options.KeySchemas[options.KeySchema]}
	// The filter and the index lie in a row, and the kernel reads ahead in a file that is opened without options.
	sequential, err := options.FS.Open(name)
	if err != nil {
		return nil, err
	}
	err = errors.Join(t.load(sequential, options), sequential.Close())
	if err != nil {
		return nil, err
	}
	t.file, err = options.FS.Open(name, vfs.RandomReadsOption)
	if err != nil {
		return nil, err
	}
	return t, nil
}

// borrowed is a file that its reader does not close.
type borrowed struct{ vfs.File }

func (borrowed) Close() error { return nil }

// load reads the table's Bloom filter, index and range deletions into memory, with a temporary Pebble reader that
// leaves the file open. It returns errForm for a table that this package cannot read.
func (t *table) load(file vfs.File, options *pebble.Options) (err error) {
	ctx := context.Background()
	readable, err := sstable.NewSimpleReadable(borrowed{file})
	if err != nil {
		return err
	}
	reader, err := sstable.NewReader(ctx, readable, options.MakeReaderOptions())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	layout, err := reader.Layout()
	if err != nil {
		return err
	}
	// Lookups decode only columnar blocks, cannot fetch values from blob files, and keep block offsets in 32 bits.
	if !layout.Format.BlockColumnar() || layout.BlobReferenceIndex.Length > 0 || readable.Size() > math.MaxUint32 {
		return errForm
	}
	t.checksum = reader.BlockReader().ChecksumType()
	_, extended := reader.UserProperties[extendedProperty]
	return errors.Join(t.loadFilter(file, layout, extended), t.loadIndex(file, layout), t.loadDeletions(ctx, reader))
}

// loadFilter reads the table's Bloom filter into memory, if the table has one.
func (t *table) loadFilter(file vfs.File, layout *sstable.Layout, extended bool) error {
	at, found := layout.FilterByName("fullfilter." + bloomFilters.Name())
	if !found {
		return nil
	}
	data, err := readBlock(file, t.checksum, at)
	t.filter = newFilter(data, extended)
	return err
}

// loadIndex flattens the table's index blocks into one compact in-memory index, with the position and the separator key
// of each data block. A lookup then finds its block by binary search, without reading the file.
func (t *table) loadIndex(file vfs.File, layout *sstable.Layout) error {
	var builder indexBuilder
	for _, at := range layout.Index {
		data, err := readBlock(file, t.checksum, at)
		if err != nil {
			return err
		}
		var index colblk.IndexIter
		if err := index.Init(pebble.DefaultComparer, data, sstable.NoTransforms); err != nil {
			return err
		}
		for more := index.First(); more; more = index.Next() {
			// Index entries and data blocks are in the same order.
			at := layout.Data[builder.index.blocks()]
			if at.Length > maxBlockBytes {
				t.largeBlocks = append(t.largeBlocks, builder.index.blocks())
			}
			if !builder.add(index.Separator(), uint32(at.Offset), uint32(at.Offset+at.Length+block.TrailerLen)) {
				return errForm
			}
		}
	}
	t.index = builder.finish()
	return nil
}

// loadDeletions copies the table's range deletions into memory. Of the deletions of one span it keeps the highest
// sequence number, because lookups read only the latest state.
func (t *table) loadDeletions(ctx context.Context, reader *sstable.Reader) error {
	spans, err := reader.NewRawRangeDelIter(ctx, sstable.NoFragmentTransforms, sstable.NoReadEnv)
	if spans == nil || err != nil {
		return err
	}
	defer spans.Close()
	s, err := spans.First()
	for ; s != nil && err == nil; s, err = spans.Next() {
		t.deletions = append(t.deletions, deletion{bytes.Clone(s.Start), bytes.Clone(s.End), s.LargestSeqNum()})
	}
	return err
}

// bytes returns the memory that the table's filter, index and range deletions take, or zero if t is nil.
func (t *table) bytes() int64 {
	if t == nil {
		return 0
	}
	size := cap(t.filter.data) + t.index.bytes()
	for _, d := range t.deletions {
		size += deletionBytes + len(d.start) + len(d.end)
	}
	return int64(size)
}

// withoutFilter returns a copy that shares the table's file.
func (t *table) withoutFilter() *table {
	lean := *t
	lean.filter = filter{}
	return &lean
}

// deletionOf returns the range deletion that covers a key, or nil.
func (t *table) deletionOf(key []byte) *deletion {
	d := t.deletionAfter(key)
	if d == nil || string(key) < string(d.start) {
		return nil
	}
	return d
}

// deletesIn reports whether a range deletion overlaps a span.
func (t *table) deletesIn(span engine.Span) bool {
	d := t.deletionAfter(span.Start)
	return d != nil && string(d.start) < string(span.End)
}

// deletionAfter returns the first range deletion that ends after a key, or nil.
func (t *table) deletionAfter(key []byte) *deletion {
	i := sort.Search(len(t.deletions), func(i int) bool { return string(key) < string(t.deletions[i].end) })
	if i == len(t.deletions) {
		return nil
	}
	return &t.deletions[i]
}

// blockOf returns the block that may have the newest version of a key. It returns false if the table lacks the key.
func (t *table) blockOf(key []byte) (int, bool) {
	if !t.filter.mayHaveKey(key) {
		return 0, false
	}
	block := t.index.search(key)
	return block, block < t.index.blocks()
}

// blocksOf returns the blocks that may have keys of a span.
func (t *table) blocksOf(span engine.Span) blockRange {
	return blockRange{t.index.search(span.Start), min(t.index.search(span.End), t.index.blocks()-1)}
}

// hasLargeBlock reports whether one of some blocks exceeds maxBlockBytes.
func (t *table) hasLargeBlock(blocks blockRange) bool {
	next := sort.SearchInts(t.largeBlocks, blocks.first)
	return next < len(t.largeBlocks) && t.largeBlocks[next] <= blocks.last
}

// storedBytes returns the size of some blocks in the file.
func (t *table) storedBytes(blocks blockRange) int {
	return int(t.index.offsets[blocks.last+1] - t.index.offsets[blocks.first])
}

func (t *table) blockID(block int) blockID { return blockID(t.number)<<32 | blockID(block) }
