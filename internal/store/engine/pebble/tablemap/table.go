package tablemap

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"
	"sort"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/katakv/katakv/internal/store/engine/memtable"
)

// table is an open SSTable of Pebble, with its Bloom filter, index and range deletions in memory. It is immutable.
type table struct {
	file     vfs.File
	checksum block.ChecksumType
	schema   *colblk.KeySchema
	filter   []byte // nil: the table has none
	// blocks are the data blocks in order. separators has a key for each, one after the other: it is not below any key
	// of its block, and below the new keys of the next.
	blocks     []dataBlock
	separators []byte
	deletions  []deletion // in order, without overlap
}

type dataBlock struct{ offset, length, separatorEnd uint32 }

// deletion deletes the keys from start up to end that are older than it, or in an older table.
type deletion struct {
	start, end []byte
	number     pebble.SeqNum
}

// dataBlockBytes and deletionBytes are the sizes of these structs in memory.
const dataBlockBytes, deletionBytes = 12, 56

// filters reads the engine's Bloom filters. The argument, bits per key, is unused for reading: each filter stores its
// own parameters.
const filters = bloom.FilterPolicy(0)

var errForm = errors.New("the table has a form that only Pebble reads")

// openTable reads what a table keeps in memory. It closes the file after an error.
func openTable(file vfs.File, options *pebble.Options) (*table, error) {
	t := &table{file: file, schema: options.KeySchemas[options.KeySchema]}
	if err := t.load(options); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return t, nil
}

// borrowed is a file that its reader does not close.
type borrowed struct{ vfs.File }

func (borrowed) Close() error { return nil }

// load reads the table's Bloom filter, index and range deletions into memory, with a temporary Pebble reader that
// leaves the file open. It returns errForm for a table that this package cannot read.
func (t *table) load(options *pebble.Options) (err error) {
	ctx := context.Background()
	readable, err := sstable.NewSimpleReadable(borrowed{t.file})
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
	return errors.Join(t.loadFilter(layout), t.loadIndex(layout), t.loadDeletions(ctx, reader))
}

// loadFilter reads the table's Bloom filter into memory, if the table has one.
func (t *table) loadFilter(layout *sstable.Layout) error {
	at, found := layout.FilterByName("fullfilter." + filters.Name())
	if !found {
		return nil
	}
	var r blockReader // not from the pool, because the filter keeps its buffer
	var err error
	t.filter, err = r.read(t.file, t.checksum, at)
	return err
}

// loadIndex flattens the table's index blocks into one compact in-memory index, with the position and the separator key
// of each data block. A lookup then finds its block by binary search, without reading the file.
func (t *table) loadIndex(layout *sstable.Layout) error {
	var r blockReader
	t.blocks = make([]dataBlock, 0, len(layout.Data))
	for _, at := range layout.Index {
		data, err := r.read(t.file, t.checksum, at)
		if err != nil {
			return err
		}
		var index colblk.IndexIter
		if err := index.Init(pebble.DefaultComparer, data, sstable.NoTransforms); err != nil {
			return err
		}
		for more := index.First(); more; more = index.Next() {
			// Index entries and data blocks are in the same order.
			at := layout.Data[len(t.blocks)]
			t.separators = append(t.separators, index.Separator()...)
			t.blocks = append(t.blocks, dataBlock{uint32(at.Offset), uint32(at.Length), uint32(len(t.separators))})
		}
	}
	t.separators = slices.Clone(t.separators) // without spare capacity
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
	size := cap(t.filter) + dataBlockBytes*len(t.blocks) + len(t.separators)
	for _, d := range t.deletions {
		size += deletionBytes + len(d.start) + len(d.end)
	}
	return int64(size)
}

// get returns the newest state of a key in this table, and reads at most one block. Unknown without an error means that
// the table has nothing on the key, so older tables must be searched. The value lies in r's buffers.
func (t *table) get(key []byte, r *blockReader) ([]byte, memtable.State, error) {
	// A range deletion hides the key in older tables. In this table it hides only records with lower sequence numbers.
	state, deletedBefore := memtable.Unknown, pebble.SeqNum(0)
	if d := t.deletionOf(key); d != nil {
		state, deletedBefore = memtable.Deleted, d.number
	}
	at, found := t.blockOf(key)
	if !found {
		return nil, state, nil
	}
	data, err := r.read(t.file, t.checksum, at)
	if err != nil {
		return nil, memtable.Unknown, err
	}
	r.decoder.Init(t.schema, data)
	// The nil argument is the fetcher of values that are stored outside the block. Only older versions of a key have
	// such values, and the seek finds the newest version.
	r.records.InitOnce(t.schema, pebble.DefaultComparer, nil)
	if err := r.records.Init(&r.decoder, sstable.NoTransforms); err != nil {
		return nil, memtable.Unknown, err
	}
	record := r.records.SeekGE(key, 0)
	if record == nil || !bytes.Equal(record.K.UserKey, key) || record.SeqNum() < deletedBefore {
		return nil, state, nil
	}
	switch record.Kind() {
	case pebble.InternalKeyKindSet, pebble.InternalKeyKindSetWithDelete:
		return record.InPlaceValue(), memtable.Present, nil
	case pebble.InternalKeyKindDelete:
		return nil, memtable.Deleted, nil
	default:
		return nil, memtable.Unknown, errForm
	}
}

// deletionOf returns the range deletion that covers a key, or nil.
func (t *table) deletionOf(key []byte) *deletion {
	i := sort.Search(len(t.deletions), func(i int) bool { return string(key) < string(t.deletions[i].end) })
	if i == len(t.deletions) || string(key) < string(t.deletions[i].start) {
		return nil
	}
	return &t.deletions[i]
}

// blockOf returns the block that may have the newest version of a key. It returns false if the table lacks the key.
func (t *table) blockOf(key []byte) (block.Handle, bool) {
	if t.filter != nil && !filters.MayContain(pebble.TableFilter, t.filter, key) {
		return block.Handle{}, false
	}
	i := sort.Search(len(t.blocks), func(i int) bool { return string(key) <= string(t.separator(i)) })
	if i == len(t.blocks) {
		return block.Handle{}, false
	}
	return block.Handle{Offset: uint64(t.blocks[i].offset), Length: uint64(t.blocks[i].length)}, true
}

func (t *table) separator(i int) []byte {
	start := uint32(0)
	if i > 0 {
		start = t.blocks[i-1].separatorEnd
	}
	return t.separators[start:t.blocks[i].separatorEnd]
}
