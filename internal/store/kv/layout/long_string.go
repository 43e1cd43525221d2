package layout

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/katakv/katakv"
)

// The record of a long string holds only numbers, big endian. The value is in subkeys, whose name is a u32:
//
//	+----------+---------------+ +---------------------+---------------+
//	| size u64 | creation, u64 |+| chunked bytes, u32  | pages, 1 B    |  only if the string is paged
//	+----------+---------------+ +---------------------+---------------+
//
// Chunks hold ChunkBytes each, so that a whole value takes few reads and writes. A string that is not paged is the
// concatenation of its chunks.
//
// A string becomes paged at its first small change, or if it has a chunk of zeros. From then on its chunks never
// change. They cover only the chunked bytes, and a missing chunk stands for zeros. Changes go into pages of PageBytes,
// whose names have the highest bit set. A page replaces that part of the chunk below it, and is stored without the
// zeros at its ends:
//
//	+--------------------------------+-------+
//	| uvarint: zeros at the start    | bytes |
//	+--------------------------------+-------+
//
// The record counts the pages up to ManySubkeys.
const (
	// ChunkBytes is the length of a chunk, and the longest string that is stored in its record.
	ChunkBytes = 32 << 10
	// PageBytes is the length of a page: less than the block that a disk writes for the log entry anyway.
	PageBytes = 1 << 10

	firstPageName    = 1 << 31
	longPayloadBytes = 16
	pagingBytes      = 5
)

// LongRecord returns the record of a long string that is stored in chunks alone.
func LongRecord(revision, creation katakv.Revision, size int) Record {
	payload := binary.BigEndian.AppendUint64(make([]byte, 0, longPayloadBytes+pagingBytes), uint64(size))
	payload = binary.BigEndian.AppendUint64(payload, uint64(creation))
	return Record{Kind: KindLong, Revision: revision, Payload: payload, Size: size, Creation: creation}
}

// PagedRecord returns the record of a paged string, whose chunks cover chunkedBytes.
func PagedRecord(revision, creation katakv.Revision, size, chunkedBytes int, pages byte) Record {
	r := LongRecord(revision, creation, size)
	r.Payload = append(binary.BigEndian.AppendUint32(r.Payload, uint32(chunkedBytes)), pages)
	r.Written = pages
	return r
}

// Paging returns the part of a long string's payload that only a paged string has. It does not depend on revisions.
func (r *Record) Paging() []byte { return r.Payload[longPayloadBytes:] }

// WithPaging returns the record of a long string with the [Record.Paging] of another.
func WithPaging(revision, creation katakv.Revision, size int, paging []byte) (Record, error) {
	r := LongRecord(revision, creation, size)
	r.Payload = append(r.Payload, paging...)
	err := r.decodeLong()
	return r, err
}

// decodeLong sets the fields of a long string's record from its payload.
func (r *Record) decodeLong() error {
	if len(r.Payload) != longPayloadBytes && !r.IsPaged() {
		return fmt.Errorf("corrupt string record: invalid payload length %d", len(r.Payload))
	}
	size := binary.BigEndian.Uint64(r.Payload)
	if size > katakv.MaxValueBytes {
		return fmt.Errorf("corrupt string record: size %d exceeds the limit", size)
	}
	r.Size, r.Creation = int(size), katakv.Revision(binary.BigEndian.Uint64(r.Payload[8:]))
	if r.IsPaged() {
		r.Written = r.Payload[len(r.Payload)-1]
	}
	if r.ChunkedBytes() > r.Size || r.Written > ManySubkeys {
		return errors.New("corrupt string record: too many chunks or pages")
	}
	return nil
}

// IsPaged reports whether the record is that of a paged string.
func (r *Record) IsPaged() bool {
	return r.Kind == KindLong && len(r.Payload) == longPayloadBytes+pagingBytes
}

// ChunkedBytes returns how much of a long string its chunks cover.
func (r *Record) ChunkedBytes() int {
	if r.IsPaged() {
		return int(binary.BigEndian.Uint32(r.Paging()))
	}
	return r.Size
}

// Chunks returns the number of chunks of a long string, including those that stand for zeros.
func (r *Record) Chunks() uint32 { return uint32((r.ChunkedBytes() + ChunkBytes - 1) / ChunkBytes) }

// ChunkKey appends the engine key of a chunk of the long string.
func (of ValueID) ChunkKey(dst []byte, number int) []byte {
	return AppendChunkKey(dst, of.Database, of.Slot, of.Creation, uint32(number))
}

// PageKey appends the engine key of a page of the long string.
func (of ValueID) PageKey(dst []byte, number int) []byte {
	return AppendChunkKey(dst, of.Database, of.Slot, of.Creation, firstPageName+uint32(number))
}

// PageNumber is the inverse of [ValueID.PageKey].
func PageNumber(key []byte) int {
	return int(binary.BigEndian.Uint32(key[len(key)-4:]) - firstPageName)
}

// IsZero reports whether all bytes are zero.
func IsZero(data []byte) bool { return leadingZeros(data) == len(data) }

func leadingZeros(data []byte) int {
	n := 0
	for len(data)-n >= 8 && binary.LittleEndian.Uint64(data[n:]) == 0 {
		n += 8
	}
	for n < len(data) && data[n] == 0 {
		n++
	}
	return n
}

// EncodePage returns the stored form of a page's bytes.
func EncodePage(page []byte) []byte {
	zeros := leadingZeros(page)
	rest := bytes.TrimRight(page[zeros:], "\x00")
	return append(binary.AppendUvarint(make([]byte, 0, 2+len(rest)), uint64(zeros)), rest...)
}

// StringParts reads the subkeys of one long string. It keeps its read errors, and then reports subkeys as absent.
type StringParts interface {
	// Chunk returns a chunk, or nil. It saves a copy if it appends the chunk to space, which is empty.
	Chunk(space []byte, number int) []byte
	// Pages visits the stored pages from first up to and including last. data is valid during the call.
	Pages(first, last int, visit func(number int, data []byte))
}

// ReadLong returns the bytes [from, to) of a long string. It reads only the subkeys that overlap the range. The result
// may be a part of a chunk. An error reports corruption.
func (r *Record) ReadLong(parts StringParts, from, to int) ([]byte, error) {
	if from == to {
		return []byte{}, nil
	}
	first, last := from/PageBytes, (to-1)/PageBytes
	if r.Written == 0 {
		return r.readChunks(parts, from, to, true)
	}
	if first == last {
		page, found, err := ReadPage(parts, first)
		if found || err != nil {
			return page[from-first*PageBytes : to-first*PageBytes], err
		}
		return r.readChunks(parts, from, to, true)
	}
	value, err := r.readChunks(parts, from, to, false)
	if err != nil {
		return nil, err
	}
	parts.Pages(first, last, func(number int, data []byte) {
		err = errors.Join(err, overlayPage(value, from, number, data))
	})
	return value, err
}

// ReadPage returns the PageBytes of a page, or zeros if the page is not stored. The caller may change them.
func ReadPage(parts StringParts, number int) (page []byte, found bool, err error) {
	page = make([]byte, PageBytes)
	parts.Pages(number, number, func(_ int, data []byte) {
		found, err = true, overlayPage(page, number*PageBytes, number, data)
	})
	return page, found, err
}

// overlayPage writes a stored page over the part of a string that begins at the position from, as far as they overlap.
func overlayPage(part []byte, from, number int, data []byte) error {
	zeros, n := binary.Uvarint(data)
	if n <= 0 || zeros > uint64(PageBytes) || int(zeros)+len(data)-n > PageBytes {
		return fmt.Errorf("corrupt string: page %d is malformed", number)
	}
	start := number*PageBytes - from
	clear(part[max(start, 0):min(start+PageBytes, len(part))])
	at, data := start+int(zeros), data[n:]
	if at < len(part) && at+len(data) > 0 {
		copy(part[max(at, 0):], data[max(-at, 0):])
	}
	return nil
}

// ReadChunks is [Record.ReadLong] for a range in which no page is stored.
func (r *Record) ReadChunks(parts StringParts, from, to int) ([]byte, error) {
	return r.readChunks(parts, from, to, true)
}

// readChunks returns the bytes [from, to) as the chunks have them. If shares is set, the result may be part of a chunk.
func (r *Record) readChunks(parts StringParts, from, to int, shares bool) ([]byte, error) {
	chunked := min(to, r.ChunkedBytes())
	var value []byte
	if inOneChunk := from/ChunkBytes == (to-1)/ChunkBytes && chunked == to; !shares || !inOneChunk {
		value = make([]byte, 0, to-from)
	}
	for at := from; at < chunked; {
		number, begin := at/ChunkBytes, at%ChunkBytes
		end := min(begin+chunked-at, ChunkBytes)
		var space []byte
		if begin == 0 && end == ChunkBytes { // nothing of the chunk spills over into the zeros that may follow
			space = value[len(value):]
		}
		switch chunk := parts.Chunk(space, number); {
		case chunk == nil && r.IsPaged():
			value = append(value, make([]byte, end-begin)...)
		case len(chunk) < end:
			return nil, ShortChunkError(number, len(chunk), end)
		case value == nil:
			return chunk[begin:end:end], nil
		default:
			value = append(value, chunk[begin:end]...)
		}
		at += end - begin
	}
	return value[:to-from], nil
}

// ShortChunkError describes a truncated chunk of a long string.
func ShortChunkError(number, size, want int) error {
	return fmt.Errorf("corrupt string: chunk %d has %d bytes, not %d", number, size, want)
}
