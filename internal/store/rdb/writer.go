package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
)

const (
	// oldestFileVersion is that of Redis 5.0, the first version with streams.
	oldestFileVersion = 9
	// writeBytes is how much a [Writer] collects before it writes.
	writeBytes = 256 << 10

	// As in Redis, a string is compressed if it has minCompressedBytes, and that saves minSavedBytes.
	minCompressedBytes, minSavedBytes = 21, 4
	// maxCompressedBytes bounds the buffer, since the compressed length precedes the data. Longer strings stay as they
	// are, so that a small container needs no second copy of one.
	maxCompressedBytes = 8 << 20
)

// Writer writes an RDB file; file.go has its format. It holds little more than writeBytes and one compressed string,
// whatever the size of a value. After an error it writes nothing more.
type Writer struct {
	out io.Writer
	// Valkey selects Valkey's encoding for hashes with expiring fields. Redis and Valkey cannot read each other's.
	Valkey bool
	// Compress is Redis's rdbcompression. It does not apply to the payloads of [Writer.Add].
	Compress bool

	lzf      lzfCompressor
	buffer   Encoder
	key      []byte // of the value that is being encoded
	database int
	version  uint16 // the oldest that has all forms so far
	written  int64
	sum      uint64
	err      error
}

// NewWriter begins a file at offset 0 of out.
func NewWriter(out io.Writer) *Writer {
	w := &Writer{out: out, database: -1, version: oldestFileVersion}
	w.buffer = Encoder{data: fileHead(oldestFileVersion), file: w}
	return w
}

func fileHead(version uint16) []byte {
	if version >= valkeyVersion {
		return fmt.Appendf(nil, "VALKEY%03d", version)
	}
	return fmt.Appendf(nil, "REDIS%04d", version)
}

// AddInfo writes a property of the file. Servers ignore those that they do not know.
func (w *Writer) AddInfo(name string, value []byte) {
	w.buffer.data = append(w.buffer.data, recordInfo)
	w.buffer.Text([]byte(name))
	w.buffer.Text(value)
}

// Key begins a key, and returns the encoder into which the caller must then write one whole value. expireAt is in
// milliseconds since 1970; 0 means never. The caller must add each key only once, or Redis rejects the file.
func (w *Writer) Key(database int, key []byte, expireAt int64) *Encoder {
	e := &w.buffer
	if database != w.database {
		w.database = database
		e.data = appendLength(append(e.data, recordDatabase), uint64(database))
	}
	if expireAt != 0 {
		e.data = binary.LittleEndian.AppendUint64(append(e.data, recordMilliseconds), uint64(expireAt))
	}
	w.key = key
	return e
}

// beginValue follows the form of a value. In a file, the key stands between the two.
func (w *Writer) beginValue(form byte) {
	if form == valkeyExpiringHash {
		w.version = valkeyVersion
	}
	w.version = max(w.version, laterVersions[form])
	w.buffer.Text(w.key)
}

// compressed returns a string in the form of LZF, or nil if it should stay as it is. w is nil for a DUMP payload.
func (w *Writer) compressed(text []byte) []byte {
	if w == nil || !w.Compress || len(text) < minCompressedBytes || len(text) > maxCompressedBytes {
		return nil
	}
	return w.lzf.compress(text, len(text)-minSavedBytes)
}

// Add is [Writer.Key] for a value that DUMP has returned.
func (w *Writer) Add(database int, key, payload []byte, expireAt int64) error {
	if len(payload) <= trailerBytes {
		return errors.New("the DUMP payload is too short")
	}
	if payload[0] == formStream3 { // see Encoder.Stream
		v, err := Parse(payload, math.MaxInt32)
		if err != nil {
			return err
		}
		w.Key(database, key, expireAt).Stream(v.Stream, v.Stream)
		return w.err
	}
	e := w.Key(database, key, expireAt)
	e.begin(payload[0])
	e.raw(payload[1 : len(payload)-trailerBytes])
	return w.err
}

// AddFunctions writes the function libraries that FUNCTION DUMP returned.
func (w *Writer) AddFunctions(payload []byte) error {
	records, _, err := unseal(payload)
	if err != nil {
		return err
	}
	if len(records) > 0 {
		w.version = max(w.version, functionsVersion)
		w.buffer.raw(records)
	}
	return w.err
}

// Err returns the first error of the output.
func (w *Writer) Err() error { return w.err }

// Size returns the length of the file so far.
func (w *Writer) Size() int64 { return w.written + int64(len(w.buffer.data)) }

// Close writes the end of the file. It does not close out.
//
// If out is an [io.WriterAt], the head gets the oldest version that has all forms in the file, so that an older server
// rejects the file with a clear message. Otherwise it keeps oldestFileVersion, which only Valkey's forms contradict.
func (w *Writer) Close() error {
	w.buffer.data = append(w.buffer.data, recordEnd)
	w.flush()
	if file, ok := w.out.(io.WriterAt); ok && w.err == nil && w.version != oldestFileVersion {
		before, after := fileHead(oldestFileVersion), fileHead(w.version)
		_, w.err = file.WriteAt(after, 0)
		// The checksum is linear, so it changes by that of the difference: the changed bits, and then only zeros.
		w.sum ^= checksumWithZeros(checksum(before)^checksum(after), w.written-int64(len(after)))
	}
	w.write(binary.LittleEndian.AppendUint64(nil, w.sum))
	return w.err
}

func (w *Writer) flush() {
	w.write(w.buffer.data)
	w.buffer.data = w.buffer.data[:0]
}

func (w *Writer) write(data []byte) {
	if w.err == nil {
		w.sum, w.written = extendChecksum(w.sum, data), w.written+int64(len(data))
		_, w.err = w.out.Write(data)
	}
}

// checksumWithZeros returns the checksum that data with the checksum sum has after a number of zero bytes. Each of them
// multiplies the checksum by x^8, modulo the polynomial. The highest bit is the coefficient of x^0.
func checksumWithZeros(sum uint64, zeros int64) uint64 {
	multiply := func(a, b uint64) (product uint64) {
		for ; a != 0; a <<= 1 {
			product ^= b & -(a >> 63)
			b = b>>1 ^ crcPolynomial&-(b&1)
		}
		return product
	}
	for power := uint64(1) << (63 - 8); zeros > 0; zeros, power = zeros>>1, multiply(power, power) {
		if zeros&1 == 1 {
			sum = multiply(sum, power)
		}
	}
	return sum
}
