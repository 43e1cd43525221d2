package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"

	"github.com/katakv/katakv/internal/store/search/block"
)

// A segment is a sequence of sections. Fixed-width integers are little-endian.
//
//	section ... | end of each section u64 ... | sections u32 | "KSEG" | version u32 | CRC-32C of all before u32
//
// The sections are, in order:
//
//	summary       total length u64 | first slot u16 | last slot u16 | type of each field u8 ...
//	tables        one section each, with an entry per document (table.go)
//	sorted lists  one section each (sorted.go)
//	dictionaries  two tables each: posting lists (postings.go), then their terms in ascending order
//	vectors       three sections per VECTOR field: the document of each row u32 ..., padding, a vector.Column
//
// The constants below number the tables, lists and dictionaries. Those that a field's type does not use are empty.
const (
	magic           = "KSEG"
	version         = 1
	footerBytes     = 16
	summaryBytes    = 12
	recordBytes     = 14
	vectorAlignment = 64 // a cache line
)

const (
	recordTable = iota // score f32 | length u32 | highest term frequency u32 | slot u16
	keyTable
	reasonTable // why a key could not be indexed
	sourceTable // fingerprint u64 | expiry u64, unless there is none
	fieldTables
)

// sortKeyTable has nothing for a missing value, and otherwise the byte 1 followed by an f64 or a text.
func sortKeyTable(field int) int { return fieldTables + 2*field }

// codeTable has the codes of a document's numbers or points, a u64 each.
func codeTable(field int) int { return sortKeyTable(field) + 1 }

const (
	hashList   = iota // XXH3 of the key
	expiryList        // Unix milliseconds
	fieldLists        // codes of numbers or points
)

const (
	wordDictionary    = iota // the terms of all TEXT fields
	flagDictionary           // failedFlag, and the name of each INDEXMISSING field after missingFlag
	fieldDictionaries        // tags
)

const (
	failedFlag  = "f"
	missingFlag = "m"
)

// None is greater than all document numbers. It stands for a deleted document, or for the end of a list.
const None = math.MaxUint32

var (
	// ErrDamaged means that bytes are not a segment of the index.
	ErrDamaged = errors.New("damaged search segment")
	// ErrStopped means that goOn returned false.
	ErrStopped = errors.New("segment merge stopped")

	errTooLarge = errors.New("search segment too large")

	le         = binary.LittleEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// These many bytes are written or verified between two calls of goOn.
const (
	flushBytes  = 128 << 10
	verifyBytes = 1 << 20
)

// bufferBytes includes space for the entry that crosses flushBytes.
const bufferBytes = flushBytes + flushBytes/8

// output writes sections. Callers append to buf and then call spill. After an error, everything is discarded.
type output struct {
	w    io.Writer // if nil, the whole segment stays in buf
	goOn func() bool

	buf         []byte
	flushed     uint64
	checksum    uint32
	sectionEnds []byte
	start       uint64   // of the current section
	entryEnds   []uint64 // in the current table
	err         error
}

func (o *output) offset() uint64 { return o.flushed + uint64(len(o.buf)) }

func (o *output) fail(err error) {
	if o.err == nil {
		o.err = err
	}
}

// Write implements io.Writer for the vector columns of a segment. It splits large writes, so that the buffer stays
// small and cancellation is checked regularly.
func (o *output) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		n := min(len(rest), flushBytes)
		o.buf, rest = append(o.buf, rest[:n]...), rest[n:]
		o.spill()
	}
	return len(p), o.err
}

func (o *output) spill() {
	if len(o.buf) >= flushBytes {
		o.flush()
	}
}

// flush writes the buffered bytes of a segment to o.w, adds them to the running checksum, and checks for cancellation.
// After an error it discards them, so that callers need to check o.err only at the end. Without a writer, the whole
// segment stays in the buffer.
func (o *output) flush() {
	if o.w == nil {
		return
	}
	if !o.goOn() {
		o.fail(ErrStopped)
	}
	if o.err == nil {
		o.checksum = crc32.Update(o.checksum, castagnoli, o.buf)
		_, o.err = o.w.Write(o.buf)
	}
	o.flushed, o.buf = o.offset(), o.buf[:0]
}

func (o *output) endSection() {
	o.start = o.offset()
	o.sectionEnds = le.AppendUint64(o.sectionEnds, o.start)
}

func (o *output) section(data []byte) {
	o.buf = append(o.buf, data...)
	o.endSection()
}

// vectors writes the three sections of a VECTOR field: the document number of each row, padding that aligns the column
// to a cache line, and the column, which writeColumn produces. A field without rows has an empty column.
func (o *output) vectors(documents []byte, writeColumn func() error) {
	o.section(documents)
	o.section(make([]byte, -o.offset()%vectorAlignment))
	if len(documents) > 0 && o.err == nil {
		o.fail(writeColumn())
	}
	o.endSection()
}

func (o *output) finish() error {
	o.buf = le.AppendUint32(append(o.buf, o.sectionEnds...), uint32(len(o.sectionEnds)/8))
	o.buf = le.AppendUint32(append(o.buf, magic...), version)
	o.buf = le.AppendUint32(o.buf, crc32.Update(o.checksum, castagnoli, o.buf))
	o.flush()
	return o.err
}

// input reads sections in order, and remembers whether any was malformed.
type input struct {
	data, ends []byte
	blocks     *block.Checker
	start      uint64
	malformed  bool
}

// checksummed returns the part of a segment that its checksum covers.
func checksummed(data []byte) []byte { return data[:max(len(data)-crc32.Size, 0)] }

// checkFooter validates the magic, checksum and format version in a segment's footer. checksum is the one that the
// caller has computed from the data. The version is checked last, so that a damaged version field is reported as
// damage.
func checkFooter(data []byte, checksum uint32) error {
	end := len(data) - footerBytes
	switch {
	case end < 0 || string(data[end+4:end+8]) != magic:
		return fmt.Errorf("%w: no footer", ErrDamaged)
	case checksum != le.Uint32(data[end+12:]):
		return fmt.Errorf("%w: wrong checksum", ErrDamaged)
	}
	if v := le.Uint32(data[end+8:]); v != version {
		return fmt.Errorf("search segment has version %d, but this release reads version %d", v, version)
	}
	return nil
}

// newInput validates a segment's footer, and returns a reader of its sections. The footer begins with the number of
// sections, and is preceded by their end offsets, 8 bytes each.
func newInput(data []byte, checksum uint32, blocks *block.Checker) (*input, error) {
	if err := checkFooter(data, checksum); err != nil {
		return nil, err
	}
	end := len(data) - footerBytes
	body := int64(end) - 8*int64(le.Uint32(data[end:]))
	if body < 0 {
		return nil, fmt.Errorf("%w: too many sections", ErrDamaged)
	}
	return &input{data: data[:body], ends: data[body:end], blocks: blocks}, nil
}

func (in *input) check(ok bool) bool {
	in.malformed = in.malformed || !ok
	return ok
}

// section returns the next section of a segment that is being opened. If there is none, or its bounds are invalid, it
// marks the input as malformed and returns nil.
func (in *input) section() []byte {
	if !in.check(len(in.ends) > 0) {
		return nil
	}
	start, end := in.start, le.Uint64(in.ends)
	if !in.check(start <= end && end <= uint64(len(in.data))) {
		return nil
	}
	in.start, in.ends = end, in.ends[8:]
	// The capacity is not clipped, because a block.Checker derives a slice's offset in the segment from it.
	return in.data[start:end]
}
