package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// A file has a header, records and an end. Records begin with a byte that says what follows:
//
//	+----------------------------+         +------+-----+---------------+       +------+----------------+
//	| "REDIS", version, 4 digits |   then  | form | key | value         |  ...  | 0xff | CRC-64 of all  |
//	| "VALKEY", version, 3 digits|         | 1 B  |     |               |       |      | before, or 0   |
//	+----------------------------+         +------+-----+---------------+       +------+----------------+
//
// The records below come between the keys, each before any key that it describes. Sources: rdb.h and rdb.c of Valkey;
// for what Redis has added since 8.0, other programs that read its files.
const (
	// Valkey has other records with the first three numbers.
	recordKeep         = 241 // the next key is never evicted
	recordTemplate     = 242 // names of fields that hashes share
	recordKeyMeta      = 243 // of modules, about the next key
	recordSlot         = 244 // how many keys a slot has
	recordFunctions    = 245 // a library of functions
	recordModule       = 247 // what a module keeps besides keys
	recordIdle         = 248 // when the next key was last used, in seconds
	recordFrequency    = 249 // how often the next key is used
	recordInfo         = 250 // a name and a value about the file
	recordSizes        = 251 // how many keys the database has, and how many of them expire
	recordMilliseconds = 252 // when the next key expires
	recordSeconds      = 253 // the same, up to Redis 2.4
	recordDatabase     = 254 // which database the next keys are of
	recordEnd          = 255

	// firstSummed is the first version with a checksum.
	firstSummed = 5
)

const (
	// maxUnpackedBytes bounds the memory that one compressed collection of a damaged file can take. Redis's largest
	// collections in practice are smaller.
	maxUnpackedBytes = 4 << 30
	// maxInfo and maxInfoBytes bound what is kept about a file: Redis writes about ten short texts.
	maxInfo      = 64
	maxInfoBytes = 1 << 10
)

// ErrAOF is returned for the commands or the manifest of an append-only file.
var ErrAOF = errors.New("this is part of an append-only file (AOF), not an RDB file")

// Record is a key of a file, or something else that the file holds.
type Record struct {
	Database int
	// Key is nil if the record is no key, but functions, data of a module, or a part of the value before it, which are
	// skipped.
	Key   []byte
	Value Value
	// ExpireAt is when the key expires, in milliseconds since 1970; 0 means never. It may have expired already.
	ExpireAt int64
	// Skipped says why the record has no Value; otherwise it is empty.
	Skipped string
	// SkippedType is set if that reason is the key's type: [ArrayType], or the name of a module's type.
	SkippedType string
	// Library is the source of a function library, for readers that take it instead of skipping it.
	Library string
	// Indexes are search indexes of Database, likewise.
	Indexes []SearchIndex
	// More is set if the next record has further elements of this key, and LongStream if the stream in Value lacks its
	// entries. Only [NewChunkReader] makes such records.
	More       bool
	LongStream *LongStream
}

// SkippedEmpty is the [Record.Skipped] of a key that Redis skips, too.
const SkippedEmpty = "a collection without elements"

// Reader reads the keys of an RDB file, in their order there. It holds one value in memory at a time.
type Reader struct {
	d        decoder
	version  uint16
	database int
	info     map[string]string
	// lost describes what was dropped from the latest value. Next returns it as a record of its own.
	lost string
	err  error
	// leftover is set if the file goes on after a correct checksum, but not with commands.
	leftover bool
	// chunks is nil unless the reader divides large values.
	chunks *chunkReader
}

// compressedMagic begins an RDB file that Valkey has compressed as a whole.
const compressedMagic = "VCS\x01"

var errCompressed = errors.New("the file is compressed with LZ4 or zstd, which KataKV cannot read: " +
	"in Valkey, run CONFIG SET rdbcompression yes, then SAVE, and BGREWRITEAOF if it has an AOF")

// HasMagic reports whether the first six bytes of a file are those of an RDB file.
func HasMagic(head string) bool {
	return strings.HasPrefix(head, "REDIS") || head == "VALKEY" || strings.HasPrefix(head, compressedMagic)
}

// NewReader reads the header of an RDB file of Redis or Valkey from in, and returns a reader of its keys. Values with a
// string of more than maxBytes are skipped. It returns [ErrAOF] if the input looks like part of an append-only file
// instead.
func NewReader(in io.Reader, maxBytes int) (*Reader, error) {
	r := &Reader{info: map[string]string{}}
	r.d = decoder{source: &source{in: in}, maxBytes: maxBytes, maxUnpacked: maxUnpackedBytes}
	head := string(r.d.take(9))
	digits, isRedis := strings.CutPrefix(head, "REDIS")
	if !isRedis {
		digits, _ = strings.CutPrefix(head, "VALKEY")
	}
	version, err := strconv.ParseUint(digits, 10, 16)
	if err != nil || version == 0 {
		if err := r.d.source.err; err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, fmt.Errorf("read the head of the RDB file: %w", err)
		}
		if strings.HasPrefix(head, compressedMagic) {
			return nil, errCompressed
		}
		// An AOF starts with SELECT or a timestamp, and its manifest with the name of a file.
		if strings.HasPrefix(head, "*2\r\n") || strings.HasPrefix(head, "#TS:") || strings.HasPrefix(head, "file ") {
			return nil, ErrAOF
		}
		return nil, fmt.Errorf("this is no RDB file: it begins with %.9q, not with REDIS or VALKEY and a version", head)
	}
	r.version = uint16(version)
	return r, nil
}

// Info returns what the file says about itself before its first key, such as redis-ver, once Next was called.
func (r *Reader) Info(name string) string { return r.info[name] }

// Next returns the next record. After the last one it checks the checksum, and returns io.EOF. Any other error means
// that the rest of the file cannot be read.
func (r *Reader) Next() (*Record, error) {
	if r.err != nil {
		return nil, r.err
	}
	record, err := r.next()
	if err != nil {
		r.err = err
		return nil, err
	}
	return record, nil
}

// next decodes the next record of an RDB file for [Reader.Next]: a key, a function library or a module's data. Metadata
// on the way, such as the database number or the key's expiry, is applied and not returned. It returns io.EOF at the
// end of the file.
func (r *Reader) next() (*Record, error) {
	d, record := &r.d, &Record{Skipped: r.lost}
	// A part of the previous value was dropped. A record without a key reports that.
	if r.lost != "" {
		r.lost = ""
		return record, nil
	}
	// The previous record was one chunk of a large collection, and the file continues with its next item.
	if d.items.left > 0 {
		d.tooLong, d.unpacked = false, 0
		*record = r.chunks.key
		return r.value(r.chunks.form, record)
	}
	for {
		d.tooLong, d.unpacked = false, 0
		switch kind := d.byte(); {
		case d.failed:
			return nil, r.decodeError("a record")
		case kind == recordEnd:
			return nil, r.end()
		case kind == recordFunctions:
			code := d.text()
			record.Library = string(code)
			record.Skipped = d.unsupported("library of functions" + libraryName(code)).Message
			return record, r.decodeError("a library of functions")
		case kind == recordModule:
			name, version := d.moduleID()
			if name == searchModule || name == valkeySearchModule {
				if record.Indexes = d.searchIndexes(name, version); len(record.Indexes) == 0 {
					record.Indexes = nil
					continue
				}
			} else if d.skipModuleValue(); name == DocumentModule {
				continue // documents do not depend on it
			}
			record.Skipped = d.unsupported(fmt.Sprintf("module's data: %s %d", name, version)).Message
			return record, r.decodeError("the data of a module")
		case kind >= recordKeep:
			if err := r.readMetadata(kind, record); err != nil {
				return nil, err
			} else if record.Indexes != nil {
				return record, nil
			}
		default:
			return r.key(kind, record)
		}
	}
}

// readMetadata reads a metadata record of an RDB file, which describes the file, the database or the next key. It keeps
// the database number, the next key's expiry or an index (in record), hash templates and the file's properties. It
// skips the others, such as size hints and LRU data. An unknown kind is an error, because its length is unknown.
func (r *Reader) readMetadata(kind byte, record *Record) error {
	d := &r.d
	switch {
	case kind < recordSlot && r.version >= valkeyVersion:
		return r.unknown(kind)
	case kind == recordKeep:
	case kind == recordTemplate:
		d.template()
	case kind == recordKeyMeta:
		for range d.integer() {
			if d.take(4); d.failed {
				break
			}
			d.skipModuleValue()
		}
	case kind == recordSlot:
		_, _, _ = d.integer(), d.integer(), d.integer()
	case kind == recordIdle:
		d.integer()
	case kind == recordFrequency:
		d.byte()
	case kind == recordSizes:
		_, _ = d.integer(), d.integer()
	case kind == recordDatabase:
		r.database = int(min(d.integer(), math.MaxInt32))
	case kind == recordSeconds:
		record.ExpireAt = int64(int32(d.number(4, binary.LittleEndian))) * 1000
	case kind == recordMilliseconds:
		record.ExpireAt = int64(d.number(8, binary.LittleEndian))
	case kind == recordInfo:
		name := d.textUpTo(maxInfoBytes)
		if string(name) == indexInfo {
			d.ownIndex(record)
		} else if value := d.textUpTo(maxInfoBytes); !d.tooLong && len(r.info) < maxInfo {
			r.info[string(name)] = string(value)
		}
		d.tooLong = false
	default:
		return r.unknown(kind)
	}
	return r.decodeError("a record")
}

func (r *Reader) unknown(kind byte) error {
	what := fmt.Sprintf("record of kind %d of RDB version %d", kind, r.version)
	return fmt.Errorf("byte %d of the RDB file: %s", r.d.position(), r.d.unsupported(what).Message)
}

// key reads a key and its value into record. form is the RDB type byte that preceded the key.
func (r *Reader) key(form byte, record *Record) (*Record, error) {
	d := &r.d
	record.Database, record.Key = r.database, d.textUpTo(math.MaxInt32)
	if err := r.decodeError("a key"); err != nil {
		return nil, err
	}
	return r.value(form, record)
}

// value reads the value of a key from an RDB file into record, or the value's next chunk. form is its RDB type byte. A
// value that is too long, empty or unsupported only sets [Record.Skipped], if the decoder could read past it. Otherwise
// the position of the next key is unknown, and value returns an error.
func (r *Reader) value(form byte, record *Record) (*Record, error) {
	d := &r.d
	r.beginChunk(form, record)
	if form == formArray && r.version < valkeyVersion {
		d.skipArray()
		record.Skipped, record.SkippedType = d.unsupported(unreadForms[form]).Message, ArrayType
		return record, r.decodeError(fmt.Sprintf("the value of key %.100q", record.Key))
	}
	value, err := d.value(form, r.version)
	switch {
	case err == nil:
		r.endChunk(record, &value)
		if record.Value = value; value.Lost != "" {
			r.lost = fmt.Sprintf("%s: key %.100q of database %d is kept without them",
				d.unsupported("stream with "+value.Lost).Message, record.Key, record.Database)
		}
	case d.failed:
		return nil, r.decodeError(fmt.Sprintf("the value of key %.100q", record.Key))
	case d.tooLong:
		record.Skipped = err.Message
	case form == formModule:
		record.Skipped, record.SkippedType = err.Message, value.Module
	case value.Type != String && len(value.Elements) == 0:
		record.Skipped = SkippedEmpty
	default:
		return nil, fmt.Errorf("key %.100q before byte %d of the RDB file: %s", record.Key, d.position(), err.Message)
	}
	return record, nil
}

// decodeError returns nil unless the decoder has failed. Its error then distinguishes a truncated file, a read error
// and malformed data. what names the part of the RDB file that was being read.
func (r *Reader) decodeError(what string) error {
	s := r.d.source
	switch {
	case !r.d.failed:
		return nil
	case errors.Is(s.err, io.EOF) || errors.Is(s.err, io.ErrUnexpectedEOF):
		return fmt.Errorf("the RDB file ends within %s: copy it again", what)
	case s.err != nil:
		return fmt.Errorf("read %s of the RDB file: %w", what, s.err)
	}
	return fmt.Errorf("the RDB file is damaged: %s before byte %d is malformed", what, r.d.position())
}

// end verifies the checksum at the end of an RDB file, and returns io.EOF if all is well. A stored checksum of zero
// means that Redis had checksums switched off.
func (r *Reader) end() error {
	d, verified := &r.d, false
	if r.version >= firstSummed {
		// Computed first, because the checksum does not cover its own bytes.
		want := d.updateChecksum()
		got := d.number(8, binary.LittleEndian)
		if err := r.decodeError("its checksum"); err != nil {
			return err
		}
		if got != 0 && got != want && (r.chunks == nil || !r.chunks.IgnoreChecksum) {
			return fmt.Errorf("the RDB file is damaged: checksum mismatch: stored %x, computed %x", got, want)
		}
		verified = got == want
	}
	d.fill(commandHeadBytes) // the file may end earlier
	r.leftover = verified && len(d.data) > 0 && !beginsWithCommand(d.data)
	// More data may be the commands of an AOF, which would be lost silently. A chunk reader leaves them to its caller.
	if r.chunks == nil && len(d.data) > 0 && !r.leftover {
		return fmt.Errorf("the RDB file goes on after its end, at byte %d: if it is an AOF, "+
			"give it a name that ends in .aof", d.position())
	}
	return io.EOF
}

// commandHeadBytes is more than the first line of a command, or of a timestamp, in an AOF.
const commandHeadBytes = 16

// beginsWithCommand reports whether data begins as the commands of an AOF do: with a timestamp, or with the number of
// arguments.
func beginsWithCommand(data []byte) bool {
	count, isArray := bytes.CutPrefix(data, []byte("*"))
	rest := bytes.TrimLeft(count, "0123456789")
	endsLine := len(rest) == 0 || rest[0] == '\r'
	return isArray && endsLine || bytes.HasPrefix(data, []byte("#TS:"))
}

// Leftover returns a warning if Next has returned io.EOF for complete RDB data that is followed by something else than
// commands, and otherwise "". redis-cli --rdb leaves its end mark in a pipe. Without such a mark, it leaves the end of
// a longer file that it overwrites.
func (r *Reader) Leftover() string {
	if !r.leftover {
		return ""
	}
	return fmt.Sprintf("the RDB data ends at byte %d with a correct checksum, so the rest of the file is ignored: "+
		"redis-cli --rdb can leave such bytes", r.d.position())
}
