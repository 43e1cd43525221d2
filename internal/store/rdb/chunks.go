package rdb

import (
	"errors"
	"io"
	"math"
)

// ChunkOptions configure [NewChunkReader].
type ChunkOptions struct {
	// MaxBytes is as for [NewReader].
	MaxBytes int
	// ChunkBytes is about how much of the file one record covers, counting compressed strings by their full size.
	ChunkBytes int64
	// IgnoreChecksum is Redis's "rdbchecksum no".
	IgnoreChecksum bool
}

// NewChunkReader is [NewReader], but returns a large collection in chunks, one record each, so that memory does not
// grow with its size: see [Record.More]. The bitmaps of a [Filter] stay in the file. Like Redis, it ignores what
// follows the end of the RDB data, such as the commands of an AOF.
func NewChunkReader(file *io.SectionReader, options ChunkOptions) (*Reader, error) {
	r, err := NewReader(file, options.MaxBytes)
	if err == nil {
		r.chunks, r.d.file, r.d.maxUnpacked = &chunkReader{ChunkOptions: options}, file, math.MaxInt64
	}
	return r, err
}

// Offset returns how many bytes of the file the records so far have covered.
func (r *Reader) Offset() int64 { return r.d.position() }

// chunkReader is the state of a [Reader] that divides large values.
type chunkReader struct {
	ChunkOptions
	// key is the record of the current key without its value, and start the offset of its current chunk.
	key   Record
	form  byte
	start int64
}

// items is a decoder's position in the counted items of a collection: elements, pairs or listpacks.
type items struct {
	// left is how many have not been read. Between two records it is zero, unless the collection continues.
	left uint64
	// limit is the offset in the file at which the current chunk ends; zero: values are read whole.
	limit int64
	// firstExpiry is the time from which the expiries of a hash's fields are counted.
	firstExpiry uint64
	// dropped counts the entries of a long stream that were checked and not kept.
	dropped uint64
}

// beginItems reads the number of items, of so many elements each, unless a collection continues.
func (d *decoder) beginItems(elements uint64) {
	if d.items.left == 0 {
		d.items.left = d.countOf(elements)
	}
}

// nextItem reports whether the caller should read another item of a collection, and counts it as read. It returns false
// at the end of the collection, after an error, and when the current chunk is full. The next record then continues with
// the remaining items.
func (d *decoder) nextItem() bool {
	if d.failed || d.items.left == 0 || d.chunkIsFull() && !d.tooLong { // a value that is skipped is skipped to its end
		return false
	}
	d.items.left--
	return true
}

func (d *decoder) chunkIsFull() bool {
	return d.items.limit > 0 && d.position()+int64(min(d.unpacked, math.MaxInt32)) >= d.items.limit
}

// countBytes exceeds the size of the counts that precede the first item, so that every chunk has at least one item.
const countBytes = 32

// beginChunk prepares to read the next chunk of a value, so that a large collection is never in memory as a whole. It
// sets the file offset at which the decoder ends that chunk (0 means no limit), restarts the counts of decompressed
// bytes and dropped stream entries, and remembers the key for the chunks after it. It does nothing for a reader of
// whole values.
func (r *Reader) beginChunk(form byte, record *Record) {
	p, d := r.chunks, &r.d
	if p == nil {
		return
	}
	p.key, p.form, p.start = *record, form, d.position()
	d.unpacked, d.items.dropped, d.items.limit = 0, 0, p.start+max(p.ChunkBytes, countBytes)
	if form == formInlineTemplateListpack || form == formInlineTemplateValues { // their items are only the names
		d.items.limit = 0
	}
}

// endChunk records whether more chunks of the value follow. If the decoder has dropped entries of a long stream to save
// memory, it gives the record a [LongStream] that reads them all from the file again.
func (r *Reader) endChunk(record *Record, v *Value) {
	record.More = r.d.items.left > 0
	if dropped := r.d.items.dropped; dropped > 0 {
		nodes := io.NewSectionReader(r.d.file, r.chunks.start, r.d.position()-r.chunks.start)
		record.LongStream = &LongStream{Len: dropped + uint64(len(v.Stream.Entries)), nodes: nodes}
		v.Stream.Entries = nil
	}
}

// LongStream has the entries of a stream that are read from the file when they are needed. They precede the groups
// there, but a stream must get its groups first.
type LongStream struct {
	// Len is the number of entries.
	Len   uint64
	nodes *io.SectionReader
}

var errStreamChanged = errors.New("the entries of a stream could not be read a second time")

// Each reads the stream's entries from the RDB file again, one listpack at a time, and calls visit for each in order,
// until it returns false. So a large stream is never in memory as a whole. Each may be called repeatedly.
func (l *LongStream) Each(visit func(Entry) bool) error {
	in := &source{in: io.NewSectionReader(l.nodes, 0, l.nodes.Size())}
	d := decoder{source: in, maxBytes: math.MaxInt32, maxUnpacked: maxUnpackedBytes}
	var node Stream
	for range d.count() {
		node.Entries, d.unpacked = node.Entries[:0], 0
		if d.streamNode(&node); d.failed {
			break
		}
		for _, e := range node.Entries {
			if !visit(e) {
				return nil
			}
		}
	}
	if d.failed {
		return errors.Join(errStreamChanged, in.err)
	}
	return nil
}
